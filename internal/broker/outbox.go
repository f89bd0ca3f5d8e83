package broker

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/broker/alias"
	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/trace"
)

// outbox is the sending side of a client: its queue and session state, and the phase of its
// connection. A writer goroutine runs while there is something to send.
//
// Concurrency: safe for use by many goroutines. Only its methods, all in outbox*.go, use mu and
// what it guards. That includes some fields of claiming, resumption, endedClaims and
// unorderedClient, which are kept there because few clients need them.
type outbox struct {
	client  *client
	crowded atomic.Bool // effect.Delivery.Crowded of the latest delivery
	gone    atomic.Bool // see client.checkHangUp

	mu     sync.Mutex
	change sync.Cond // uses mu; signals any change that the client's other goroutines may wait for

	// These fields are guarded by mu.
	phase      phase
	closedFor  mqtt.ReasonCode            // the reason code with which the broker closed the connection, if any
	slow       bool                       // the connection is closed because the client does not read
	unjudged   bool                       // see recordLateTakeover; constant once phase is closing
	writing    bool                       // a writer goroutine runs
	delayed    bool                       // a report of acknowledgements is scheduled
	watched    bool                       // the timer of watchAcks runs
	progressed bool                       // the client has acknowledged something since that timer was started
	session    *session.Session[outgoing] // set before phase becomes connected
	control    []byte                     // packets other than PUBLISH that wait to be sent
	leaving    int                        // bytes that the writer has taken from the queue and is writing
	unacked    bool                       // messages were in flight at the close; constant from then on
	sparesJobs bool                       // the end counts against no job; constant once phase is closing
	blocked    bool                       // see noteBlocked
	early      bool                       // see expectSession; constant once phase is closing
	releasing  int32                      // PUBRELs that the cluster is ordering
	lastReport int64                      // when acknowledgements were last reported to the stream
	reports    int32                      // how many reports are being ordered
	reporting  int32                      // how many deliveries these mark as done
	traced     map[uint16]*trace.Delivery // traced deliveries in flight, by packet identifier

	unsent  uint64       // the number of the first delivery never sent; constant once phase is closing
	aliases *alias.Table // nil if the client accepts none; owned by the writer
}

// whileConnected calls f with mu held if the client is connected.
func (o *outbox) whileConnected(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.phase == connected {
		f()
	}
}

func (o *outbox) isConnecting() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.phase == connecting
}

func (o *outbox) isConnected() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.phase == connected
}

// releaseControl shrinks the buffer for control packets to its contents, which frees it if it
// is empty.
func (o *outbox) releaseControl() {
	o.whileConnected(func() { o.control = append([]byte(nil), o.control...) })
}

// awaitWriter waits until everything has been sent.
func (o *outbox) awaitWriter() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.writing {
		o.change.Wait()
	}
}

// reason returns the reason code with which the broker has closed the connection, 0 if there
// is none.
func (o *outbox) reason() mqtt.ReasonCode {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.closedFor
}

// awaitChange waits until the outbox changes. Only a few clients' packets are handled at a time, so
// it first lets another client run. Only the goroutine that reads the client's packets calls it,
// with mu held.
func (o *outbox) awaitChange() {
	o.wakeWriter()
	o.client.source.Turn.End()
	o.change.Wait()
}

// sendControl queues a packet other than PUBLISH if the client is connected, and wakes the writer.
func (o *outbox) sendControl(p mqtt.Packet) { o.sendOrClose(p, true) }

// sendOrClose queues a packet. If it exceeds the client's Maximum Packet Size, the client is
// disconnected, since it waits for an answer [MQTT-3.1.2-24].
func (o *outbox) sendOrClose(p mqtt.Packet, now bool) {
	fits := o.queueControl(p, now)
	if !fits {
		o.client.broker.counters.Oversized.Add(1)
		o.client.close(cause.AnswerTooLarge)
	}
}

// queueControl queues a packet and, if the argument now is true, wakes the writer. It reports
// whether the client accepts packets of this size.
func (o *outbox) queueControl(p mqtt.Packet, now bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.phase == closing || o.phase == connecting && p.Type() != mqtt.TypeAuth {
		return true
	}

	before := len(o.control)
	o.control = p.Append(o.control, o.client.version)
	if !o.fits(len(o.control) - before) {
		o.control = o.control[:before]
		return false
	}

	if now {
		o.wakeWriter()
	}
	return true
}

// awaitControl blocks while too many control packets are queued for the client, so that no more of
// its requests are read.
func (o *outbox) awaitControl() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.phase == connected && len(o.control)+o.delayedBytes() > controlLimit {
		o.awaitChange()
	}
	if o.phase != connected {
		return errClosing
	}
	return nil
}

// awaitEmpty waits until the writer has taken everything from the queue, and reports whether that
// happened within the given time. If the argument written is true, the writer must also have
// finished writing.
func (o *outbox) awaitEmpty(within time.Duration, written bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()

	late := false
	timer := time.AfterFunc(within, func() {
		o.whileConnected(func() {
			late = true
			o.change.Broadcast()
		})
	})
	defer timer.Stop()

	empty := func() bool { return o.drained() && (!written || !o.writesOrdered()) }
	for o.phase == connected && !empty() && !late {
		o.change.Wait()
	}
	return o.phase == connected && empty()
}

// drained reports whether nothing waits for the writer. The caller holds mu.
func (o *outbox) drained() bool { return o.session.Empty() && o.unread() == 0 }

// isEmpty reports whether the client is connected and the writer has taken all messages from
// the queue.
func (o *outbox) isEmpty() (empty bool) {
	o.whileConnected(func() { empty = o.drained() })
	return empty
}

// submit adds a command to the client's backlog if the client is connected, and reports whether it is.
// The lock keeps the command ahead of the connection's End.
func (o *outbox) submit(cmd command.Command, token effect.Token) (submitted bool) {
	o.whileConnected(func() {
		o.client.backlog.add(postponed{cmd: cmd, token: token})
		submitted = true
	})
	return submitted
}

// startHelper runs f on a goroutine of the client, if the client is connected. The lock makes sure
// that the connection's end waits for it.
func (o *outbox) startHelper(f func()) {
	o.whileConnected(func() { o.client.goHelper(f) })
}
