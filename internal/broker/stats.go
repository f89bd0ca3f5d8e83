package broker

import (
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/histogram"
)

// Stats holds the broker's counters since its start. Each kind of refusal listed in docs/reference/semantics.md, "Bad input", has a
// counter.
type Stats struct {
	Clients     int64 // clients that are connected now
	Connections int64 // connections that are open now, including those without an accepted CONNECT

	QueuedBytes int64 // queued for all clients, as MaxQueuedBytesTotal counts it

	Received  uint64 // PUBLISH packets from clients
	Delivered uint64 // PUBLISH packets to clients

	DeliveryLatency histogram.Histogram // from applying a message to writing it to a client that was connected at the time

	BytesReceived uint64
	BytesSent     uint64

	RefusedConnections uint64 // connections closed at once because of MaxConnections
	RefusedConnects    uint64 // CONNECTs that were refused, with or without an answer
	BadLogins          uint64 // CONNECTs refused for a wrong user name or password
	CrowdedUsers       uint64 // CONNECTs refused because the user has too many connections
	ConnectTimeouts    uint64 // CONNECTs refused because they were not ordered in time
	BannedConnects     uint64 // CONNECTs refused because of a ban
	BannedConnections  uint64 // connections closed because of a ban, when they were accepted or when the ban was made
	Protocol           uint64 // connections closed for malformed packets and other protocol errors
	KeepAlive          uint64 // connections closed because the client was silent
	Superseded         uint64 // connections closed because the client connected again
	Unproven           uint64 // holders of claims that were closed because this node's commands were not ordered in time
	SlowReaders        uint64 // connections closed because the client did not read: full queue or write time-out
	TooFast            uint64 // connections closed because the client published too fast for a minute
	Expelled           uint64 // clients closed or refused because their login, or their right to a claim, has ended
	Redirected         uint64 // clients that were told to use another server, at CONNECT or later

	TurnsAwaited        uint64 // times that a client's packets had to wait because Config.Readers clients were being served
	HeldUp              uint64 // times that reading from a client was delayed because it published too fast
	DeniedPublishes     uint64 // publishes that permissions or a hook denied
	DeniedSubscriptions uint64 // subscriptions that permissions or a hook denied
	DeniedDeliveries    uint64 // messages not delivered because the subscriber may not read their topic
	RefusedFilters      uint64 // filters refused for other reasons: invalid, too long, too many
	RefusedPublishes    uint64 // publishes refused for lack of room in the stream or the state machine, or by Config.Admit
	RefusedTopics       uint64 // publishes and wills whose topic exceeds a limit, or misuses $to/ or $queue/
	InvalidPayloads     uint64 // publishes and wills whose payload is declared as UTF-8, but is not
	QueueDropped        uint64 // messages at QoS 0 for which a client's queue had no room
	Oversized           uint64 // messages and answers larger than a client's Maximum Packet Size
	QueueTotalFull      uint64 // messages refused because of the limit on all queues together
	Expired             uint64 // messages that expired in a client's queue
	UnknownAcks         uint64 // acknowledgements for packet identifiers that are not in use
}

// counters holds the live values of Stats.
type counters struct {
	clients, connections atomic.Int64
	deliveryLatency      histogram.Recorder
	losses               loss.Ledger

	received, delivered, bytesReceived, bytesSent          atomic.Uint64
	refusedConnections, refusedConnects                    atomic.Uint64
	badLogins, connectTimeouts                             atomic.Uint64
	bannedConnects, bannedConnections                      atomic.Uint64
	protocol, keepAlive, superseded, slowReaders, unproven atomic.Uint64
	deniedPublishes, deniedSubscriptions, refusedFilters   atomic.Uint64
	refusedPublishes, queueDropped, oversized, expired     atomic.Uint64
	invalidPayloads, unknownAcks, redirected               atomic.Uint64
	expelled, deniedDeliveries, refusedTopics              atomic.Uint64
	crowdedUsers, tooFast, heldUp, queueTotalFull          atomic.Uint64
}

// Stats returns the counters. They are read one by one, not at one moment.
func (b *Broker) Stats() Stats {
	c := &b.counters
	return Stats{
		Clients:             c.clients.Load(),
		Connections:         c.connections.Load(),
		QueuedBytes:         max(0, b.queued.taken.Load()),
		Received:            c.received.Load(),
		Delivered:           c.delivered.Load(),
		DeliveryLatency:     c.deliveryLatency.Read(),
		BytesReceived:       c.bytesReceived.Load(),
		BytesSent:           c.bytesSent.Load(),
		RefusedConnections:  c.refusedConnections.Load(),
		RefusedConnects:     c.refusedConnects.Load(),
		BadLogins:           c.badLogins.Load(),
		CrowdedUsers:        c.crowdedUsers.Load(),
		ConnectTimeouts:     c.connectTimeouts.Load(),
		BannedConnects:      c.bannedConnects.Load(),
		BannedConnections:   c.bannedConnections.Load(),
		Protocol:            c.protocol.Load(),
		KeepAlive:           c.keepAlive.Load(),
		Superseded:          c.superseded.Load(),
		Unproven:            c.unproven.Load(),
		SlowReaders:         c.slowReaders.Load(),
		TooFast:             c.tooFast.Load(),
		Expelled:            c.expelled.Load(),
		Redirected:          c.redirected.Load(),
		TurnsAwaited:        b.turns.Waits(),
		HeldUp:              c.heldUp.Load(),
		DeniedPublishes:     c.deniedPublishes.Load(),
		DeniedSubscriptions: c.deniedSubscriptions.Load(),
		DeniedDeliveries:    c.deniedDeliveries.Load(),
		RefusedFilters:      c.refusedFilters.Load(),
		RefusedPublishes:    c.refusedPublishes.Load(),
		RefusedTopics:       c.refusedTopics.Load(),
		InvalidPayloads:     c.invalidPayloads.Load(),
		QueueDropped:        c.queueDropped.Load(),
		QueueTotalFull:      c.queueTotalFull.Load(),
		Oversized:           c.oversized.Load(),
		Expired:             c.expired.Load(),
		UnknownAcks:         c.unknownAcks.Load(),
	}
}

// rateWindow is the length of a measuring interval (window) in ns: 4.3 s. A rate is the average over the previous and current window.
const rateWindow = 1 << 32

// traffic counts the messages and bytes of one client in one direction. One goroutine at a time adds to it, and any may read it.
type traffic struct {
	messages, bytes atomic.Uint64
	window          atomic.Int64  // number of the window with the last message
	before, earlier atomic.Uint64 // the message count at the start of that window (before) and of the previous one (earlier)
}

// add counts messages at a time of the broker's clock.
func (t *traffic) add(n uint64, now int64) {
	if window := now / rateWindow; window != t.window.Load() {
		t.earlier.Store(t.base(window))
		t.before.Store(t.messages.Load())
		t.window.Store(window)
	}
	t.messages.Add(n)
}

// CountRead counts bytes from the client. It also advances the rate window, so that counting each message needs no clock reading.
func (c *client) CountRead(bytes int) {
	c.broker.counters.bytesReceived.Add(uint64(bytes))
	c.received.bytes.Add(uint64(bytes))
	c.received.add(0, c.broker.elapsed())
}

// base returns the message count at the start of the window that precedes the given one.
func (t *traffic) base(window int64) uint64 {
	switch age := window - t.window.Load(); {
	case age <= 0:
		return t.earlier.Load()
	case age == 1:
		return t.before.Load()
	}
	return t.messages.Load()
}

// Traffic counts the messages and bytes that a client has sent, or that were sent to it.
type Traffic struct {
	Messages, Bytes uint64
	Rate            float64 // messages per second, over the last few seconds
}

func (t *traffic) read(since, now int64) Traffic {
	base := t.base(now / rateWindow)
	messages, span := t.messages.Load(), max(second, min(now-since, rateWindow+now%rateWindow))
	return Traffic{messages, t.bytes.Load(), float64(messages-base) * float64(second) / float64(span)}
}
