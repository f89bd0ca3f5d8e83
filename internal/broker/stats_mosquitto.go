package broker

import (
	"encoding/binary"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// This file has the $SYS topics that Fixed.MosquittoStatistics adds. Names and formats are those of
// src/sys_tree.c in Mosquitto 2.0 and 2.1. A name that FoxMQ has without the setting keeps its
// meaning, and is not here.

// mosquittoStats holds what only these topics need. It is nil without the setting, and the methods
// that count then do nothing.
type mosquittoStats struct {
	sockets  atomic.Uint64
	connects atomic.Uint64 // CONNECT packets
	expired  atomic.Uint64 // sessions

	// The readers and the writers each have a cache line of their own.
	_        [64]byte
	received packetCounts
	_        [64]byte
	sent     packetCounts
	_        [64]byte

	// Only the goroutine that applies ordered commands uses the rest.
	mostClients int
	mostHeap    uint64

	// Counting these takes a pass over all clients or groups, so only sample does it.
	queued int // messages that wait to be written to this node's clients
	shared int // members of shared subscriptions

	sampledAt int64 // on the clock of Broker.elapsed
	loads     [len(loadNames)]loadAverage
}

// packetCounts completes Stats for one direction. Each packet adds to only one of the two.
type packetCounts struct {
	payloadBytes atomic.Uint64 // of PUBLISH packets
	others       atomic.Uint64 // all other packets
}

// newMosquittoStats also makes the observer count the sessions that expire.
func newMosquittoStats(observer *replica.Observer) *mosquittoStats {
	s := &mosquittoStats{}
	hook := observer.SessionExpired
	observer.SessionExpired = func(clientID string) {
		s.expired.Add(1)
		if hook != nil {
			hook(clientID)
		}
	}
	return s
}

func (s *mosquittoStats) countSocket() {
	if s != nil {
		s.sockets.Add(1)
	}
}

// countReceived counts a packet from a client. It is small enough to be inlined.
func (s *mosquittoStats) countReceived(packet mqtt.Packet) {
	if s != nil {
		s.addReceived(packet)
	}
}

func (s *mosquittoStats) addReceived(packet mqtt.Packet) {
	switch p := packet.(type) {
	case *mqtt.Publish:
		s.received.payloadBytes.Add(uint64(len(p.Payload)))
		return
	case *mqtt.Connect:
		s.connects.Add(1)
	}
	s.received.others.Add(1)
}

// countSent counts what a writer has sent of a batch, apart from the number of PUBLISH packets.
func (s *mosquittoStats) countSent(payloadBytes, pubrels uint64) {
	if s == nil {
		return
	}
	if payloadBytes > 0 {
		s.sent.payloadBytes.Add(payloadBytes)
	}
	if pubrels > 0 {
		s.sent.others.Add(pubrels)
	}
}

// countControl counts the encoded control packets that a writer is about to send.
func (s *mosquittoStats) countControl(packets []byte) {
	if s != nil && len(packets) > 0 {
		s.sent.others.Add(countPackets(packets))
	}
}

// countPackets returns the number of whole packets that the broker has encoded. Each has one byte
// for its type, and then its remaining length.
func countPackets(encoded []byte) (n uint64) {
	for at := 0; at < len(encoded); n++ {
		remaining, size := binary.Uvarint(encoded[at+1:])
		at += 1 + size + int(remaining)
	}
	return n
}

// loadNames are the counters that have averages below load/.
var loadNames = [...]string{
	"messages/received", "messages/sent",
	"publish/received", "publish/sent", "publish/dropped",
	"bytes/received", "bytes/sent",
	"sockets", "connections",
}

// loadCounts returns the present values of the counters in loadNames. As in Mosquitto, "messages"
// are packets of all types there.
func (s *mosquittoStats) loadCounts(b *Broker) [len(loadNames)]uint64 {
	c := &b.counters
	received, sent := c.Received.Load(), c.Delivered.Load()
	return [...]uint64{
		received + s.received.others.Load(), sent + s.sent.others.Load(),
		received, sent, b.droppedAtLimits(),
		c.BytesReceived.Load(), c.BytesSent.Load(),
		s.sockets.Load(), s.connects.Load(),
	}
}

// loadMinutes are the time constants of the averages.
var loadMinutes = [...]int{1, 5, 15}

// loadAverage has the exponential moving averages of a counter's growth per minute.
type loadAverage struct {
	count     uint64 // at the last update
	perMinute [len(loadMinutes)]float64
}

// update takes the counter's value after a further span of time.
func (l *loadAverage) update(count uint64, span time.Duration) {
	if span <= 0 {
		return
	}

	rate := float64(count-l.count) / span.Minutes()
	l.count = count
	for i, minutes := range loadMinutes {
		weight := math.Exp(-span.Minutes() / float64(minutes))
		l.perMinute[i] = rate + weight*(l.perMinute[i]-rate)
	}
}

// sample updates the values that change only once in an interval.
func (s *mosquittoStats) sample(b *Broker, m *replica.Machine, queued int) {
	s.queued = queued
	s.shared = m.SharedSubscriptions()

	now := b.elapsed()
	for i, count := range s.loadCounts(b) {
		s.loads[i].update(count, time.Duration(now-s.sampledAt))
	}
	s.sampledAt = now
}

// appendValues appends the topics. The argument heap is the value of heap/current.
func (s *mosquittoStats) appendValues(values []SystemValue, d *dispatcher, stats *Stats, heap uint64) []SystemValue {
	counts := d.machine.Counts()
	offline := d.machine.Disconnected()
	stored := counts.Retained + counts.Queued
	unshared := max(0, counts.Subscriptions-s.shared)
	s.mostClients = max(s.mostClients, counts.Connections+offline, int(stats.Clients))
	s.mostHeap = max(s.mostHeap, heap)

	values = append(values, []SystemValue{
		{"clients/active", decimal(stats.Clients)},
		{"clients/disconnected", decimal(offline)},
		{"clients/inactive", decimal(offline)},
		{"clients/expired", decimal(s.expired.Load())},
		{"clients/maximum", decimal(s.mostClients)},
		{"connections/socket/count", decimal(s.sockets.Load())},
		{"heap/maximum", decimal(s.mostHeap)},
		{"messages/stored", decimal(stored)},
		{"store/messages/count", decimal(stored)},
		{"store/messages/bytes", decimal(counts.RetainedBytes + counts.QueuedBytes)},
		{"retained messages/count", decimal(counts.Retained)},
		{"subscriptions/count", decimal(d.trie.Len() + unshared)},
		{"shared_subscriptions/count", decimal(s.shared)},
		{"packet/out/count", decimal(s.queued)},
		{"packet/out/bytes", decimal(stats.QueuedBytes)},
		{"publish/messages/received", decimal(stats.Received)},
		{"publish/messages/sent", decimal(stats.Delivered)},
		{"publish/messages/dropped", decimal(d.broker.droppedAtLimits())},
		{"publish/bytes/received", decimal(s.received.payloadBytes.Load())},
		{"publish/bytes/sent", decimal(s.sent.payloadBytes.Load())},
	}...)

	for i, name := range loadNames {
		for j, minutes := range loadMinutes {
			average := strconv.FormatFloat(s.loads[i].perMinute[j], 'f', 2, 64)
			values = append(values, SystemValue{"load/" + name + "/" + decimal(minutes) + "min", average})
		}
	}
	return values
}

// droppedAtLimits returns how many messages have found no room since the start: in the queue of one
// of this node's clients, or in a session or shared subscription of the cluster.
func (b *Broker) droppedAtLimits() uint64 {
	dropped := b.counters.QueueDropped.Load()
	totals := b.losses.Snapshot()
	for _, reason := range []loss.Reason{
		loss.SessionFull, loss.SessionEvicted, loss.GroupFull,
		loss.ClusterFull, loss.ShareFull, loss.QuotaFull, loss.MemoryFull,
	} {
		dropped += totals[reason].SinceStart
	}
	return dropped
}

// queuedMessages returns how many messages wait to be written to this node's clients.
func (b *Broker) queuedMessages() (total int) {
	for _, c := range b.conns.all() {
		queued, _ := c.outbox.load()
		total += queued
	}
	return total
}
