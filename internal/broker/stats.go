package broker

import (
	"reflect"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/util/histogram"
)

// Stats holds the broker's counters since its start. Each kind of refusal listed in
// docs/reference/semantics.md, "Bad input", has a counter.
type Stats statsOf[int64, uint64, histogram.Histogram]

// counters holds the live values of Stats, except for QueuedBytes and TurnsAwaited, which are
// counted elsewhere.
type counters statsOf[atomic.Int64, atomic.Uint64, histogram.Recorder]

type statsOf[Gauge, Counter, Histogram any] struct {
	Clients     Gauge // clients that are connected now
	Connections Gauge // connections that are open now, including those without an accepted CONNECT

	QueuedBytes Gauge // queued for all clients, as MaxQueuedBytesTotal counts it

	Received  Counter // PUBLISH packets from clients
	Delivered Counter // PUBLISH packets to clients

	DeliveryLatency Histogram // from applying a message to writing it to a client that was connected at the time

	BytesReceived Counter
	BytesSent     Counter

	RefusedConnections Counter // connections closed at once because of MaxConnections
	RefusedConnects    Counter // CONNECTs that were refused, with or without an answer
	BadLogins          Counter // CONNECTs refused for missing or wrong credentials
	CrowdedUsers       Counter // CONNECTs refused because the user has too many connections
	ConnectTimeouts    Counter // CONNECTs refused because they were not ordered in time
	BannedConnects     Counter // CONNECTs refused because of a ban
	BannedConnections  Counter // connections closed because of a ban, when they were accepted or when the ban was made
	Protocol           Counter // connections closed for malformed packets and other protocol errors
	KeepAlive          Counter // connections closed because the client was silent
	Superseded         Counter // connections closed because the client connected again

	// Holders of claims that were closed because this node's commands were not ordered in time.
	Unproven Counter

	BacklogsUnserved Counter // connections closed because the node lacks the history with their backlog
	BacklogsStalled  Gauge   // connected clients whose backlog in the history has not moved for a minute

	SlowReaders Counter // connections closed because the client did not read: full queue or write time-out
	TooFast     Counter // connections closed because the client published too fast for a minute
	Expelled    Counter // clients closed or refused because their login, or their right to a claim, has ended
	Redirected  Counter // clients that were told to use another server, at CONNECT or later

	// Times that a client's packets had to wait because Config.Readers clients were being served.
	TurnsAwaited Counter

	HeldUp              Counter // times that reading from a client was delayed because it published too fast
	DeniedPublishes     Counter // publishes that permissions or a hook denied
	DeniedSubscriptions Counter // subscriptions that permissions or a hook denied
	DeniedDeliveries    Counter // messages not delivered because the subscriber may not read their topic
	RefusedFilters      Counter // filters refused for other reasons: invalid, too long, too many

	// Publishes refused for lack of room in the stream or the state machine, or by Config.Admit.
	RefusedPublishes Counter

	RefusedTopics   Counter // publishes and wills whose topic exceeds a limit, or misuses $to/ or $queue/
	InvalidPayloads Counter // publishes and wills whose payload is declared as UTF-8, but is not
	QueueDropped    Counter // messages at QoS 0 for which a client's queue had no room
	Oversized       Counter // messages and answers larger than a client's Maximum Packet Size
	QueueTotalFull  Counter // messages refused because of the limit on all queues together
	Expired         Counter // messages that expired in a client's queue, or before they were ordered
	UnknownAcks     Counter // acknowledgements for packet identifiers that are not in use

	UnsafeTexts    Counter // messages from or for clients that had a control character or non-character
	LastUnsafeText string  `json:",omitempty"` // the topic and client of the last one

	UnreadUploads    Counter // times that a slowed client had sent more at QoS 0 than is read ahead
	LastUnreadUpload string  `json:",omitempty"` // the client of the last one

	Bugs    Counter // panics in the work for a client, which have closed only that client
	LastBug string  `json:",omitempty"` // the client and the place of the last one
}

// Stats returns the counters. They are read one by one, not at one moment.
func (b *Broker) Stats() Stats {
	c := &b.counters
	s := Stats{Clients: c.Clients.Load(), Connections: c.Connections.Load(), DeliveryLatency: c.DeliveryLatency.Read()}
	from, to := reflect.ValueOf(c).Elem(), reflect.ValueOf(&s).Elem()
	for i := range from.NumField() {
		if counter, ok := reflect.TypeAssert[*atomic.Uint64](from.Field(i).Addr()); ok {
			to.Field(i).SetUint(counter.Load())
		}
	}
	s.QueuedBytes, s.TurnsAwaited = max(0, b.queued.taken.Load()), b.turns.Waits()
	s.BacklogsStalled = max(0, c.BacklogsStalled.Load())
	if last := b.lastUnsafe.Load(); last != nil {
		s.LastUnsafeText = *last
	}
	if last := b.lastUnread.Load(); last != nil {
		s.LastUnreadUpload = *last
	}
	if last := b.lastBug.Load(); last != nil {
		s.LastBug = *last
	}
	return s
}

// rateWindow is the length of a measuring interval (window) in ns: 4.3 s. A rate is the average
// over the previous and current window.
const rateWindow = 1 << 32

// traffic counts the messages and bytes of one client in one direction. One goroutine at a time
// adds to it, and any may read it.
type traffic struct {
	messages, bytes atomic.Uint64
	window          atomic.Int64 // number of the window with the last message

	// The message count at the start of that window (before) and of the previous one (earlier).
	before, earlier atomic.Uint64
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

// CountRead counts bytes from the client. It also advances the rate window, so that counting each
// message needs no clock reading.
func (c *client) CountRead(bytes int) {
	c.broker.counters.BytesReceived.Add(uint64(bytes))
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
