package broker

import (
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/util/panics"
)

const (
	// writeBuffer is the size of one write.
	writeBuffer = 64 << 10
	// writeBatch is the number of messages taken from the queue at once.
	writeBatch = 256
	// keptControl is the largest buffer for control packets that an idle client keeps.
	keptControl = 4 << 10
)

// output is a writer goroutine's working memory.
type output struct {
	buf    []byte
	batch  []session.Sending[outgoing]
	replay *replay
	packet mqtt.Publish
	now    int64     // when batch was taken
	cost   queueCost // the bytes to release from the queue limits once batch is written

	// For the handling of a bug.
	position int  // of the message in batch that send is at
	encoding bool // that message is being encoded, so buf has only whole packets, and none is half sent

	// noSession means that the client is not connected, so there are only control packets. While an
	// AUTH is written, the handshake may be setting the client's quota and observer, so the writer
	// must not read them.
	noSession bool
}

var outputs = sync.Pool{New: func() any { return &output{} }}

// release returns an output to the pool, without large buffers and references to messages.
func (o *output) release() {
	if cap(o.buf) > 2*writeBuffer {
		o.buf = nil
	}
	o.packet = mqtt.Publish{}
	o.replay = nil
	o.encoding = false
	outputs.Put(o)
}

// wake locks mu and starts the writer if there is something to write.
func (o *outbox) wake() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.wakeWriter()
}

// wakeWriter starts the writer if there is something to write. The caller holds mu.
func (o *outbox) wakeWriter() {
	switch {
	case o.writing:
	case o.hasOutput():
		o.writing = true
		o.client.goAwaited(o.write)
	default:
		o.watchAcks()
	}
}

// hasOutput reports whether there is something to send. The caller holds mu.
func (o *outbox) hasOutput() bool {
	if len(o.control) > 0 || o.hasUnordered() {
		return true
	}
	now := o.client.broker.elapsed()
	return o.phase == connected && !o.awaitsClock(now) && o.session.Ready(now)
}

// write is the writer goroutine. It ends when there is nothing left to send.
func (o *outbox) write() {
	out := outputs.Get().(*output)
	if bug := o.client.contain(func() { o.writeBatches(out) }); bug != nil {
		o.closeAfterBug(bug, out)
		return // the output may be in any state, so it is not used again
	}
	out.release()
}

func (o *outbox) writeBatches(out *output) {
	for o.gather(out) {
		err := o.send(out)
		if err != nil {
			traceUnsent(out.batch)
		}
		clear(out.batch)
		if !out.noSession {
			o.client.broker.queued.release(o.client.userQuota, &out.cost)
		}
		if err != nil {
			o.closeAfterError(err)
		}
	}
}

// gather takes the next packets: control packets first, then messages. If there are none it ends
// the writer and returns false.
func (o *outbox) gather(out *output) bool {
	out.now = o.client.broker.elapsed()
	o.mu.Lock()
	defer o.mu.Unlock()

	o.blocked = false
	out.noSession = o.session == nil
	out.buf = append(out.buf[:0], o.control...)
	o.control = o.control[:0]
	if cap(o.control) > keptControl {
		o.control = nil
	}

	out.batch = out.batch[:0]
	out.position = 0
	out.replay = nil
	for o.phase == connected && len(out.batch) < writeBatch && out.replay == nil {
		// Pop writes straight into the next element, which joins the batch unless it is a mark.
		out.batch = slices.Grow(out.batch, 1)
		sending := &out.batch[:len(out.batch)+1][len(out.batch)]
		if o.awaitsClock(out.now) || !o.session.Pop(out.now, sending) {
			break
		}

		out.cost.add(&sending.Entry)
		if sending.Message.trace() != nil {
			o.traceSending(sending)
		}
		if sending.Mark {
			out.replay = sending.Message.extras.replay
			sending.Message = outgoing{}
		} else {
			out.batch = out.batch[:len(out.batch)+1]
		}
	}
	o.gatherUnordered(out)

	if o.phase == connected {
		o.noteActive()
		o.reportDue() // tells the state machine about messages that have expired
	}

	o.leaving = out.cost.bytes
	o.writing = len(out.buf) > 0 || len(out.batch) > 0 || out.replay != nil
	if !o.writing {
		o.watchAcks()
	}
	o.change.Broadcast()
	return o.writing
}

// send writes what was gathered in as few system calls as possible.
func (o *outbox) send(out *output) error {
	o.client.broker.mosquitto.countControl(out.buf)
	if out.noSession {
		return o.flush(out, nil)
	}

	// The client may have lost a claim while this node was frozen; even a PINGRESP would tell it
	// that all is well.
	c := o.client
	if c.closeUnproven() {
		return nil
	}

	var sent, payloadBytes, pubrels uint64
	for i := range out.batch {
		s := &out.batch[i]
		out.position = i
		switch {
		case s.Expired:
			c.broker.counters.Expired.Add(1)
			if !s.Withheld {
				c.recordLostEntry(loss.MessageExpired, &s.Entry)
			}
			continue
		case s.Withheld || s.Message.withdrawn():
			s.Withheld = true // so that the Delivered hook skips it
			continue
		case s.Received:
			out.buf = (&mqtt.Pubrel{PacketID: s.PacketID}).Append(out.buf, c.version)
			pubrels++
			continue
		}

		out.encoding = true
		o.packet(&out.packet, s, out.now)
		if len(out.packet.Forward) > 0 {
			c.broker.unordered.removeForgedMark(&out.packet, s.Message.extras)
		}
		o.aliases.Apply(&out.packet, o.fits)

		// Large properties and payloads are written straight from the message. Otherwise each slow
		// client would hold a copy of a message that the limit on all queues counts only once.
		out.buf = out.packet.AppendHead(out.buf, c.version)
		out.encoding = false

		// The properties are the last bytes that AppendHead added.
		if properties := out.packet.Forward; len(properties) > writeBuffer {
			out.buf = slices.Clone(out.buf[:len(out.buf)-len(properties)])
			if err := o.flush(out, properties); err != nil {
				return err
			}
		}

		payload := out.packet.Payload
		copied := min(len(payload), writeBuffer)
		out.buf = append(out.buf, payload[:copied]...)
		sent++
		payloadBytes += uint64(len(payload))
		if len(out.buf) >= writeBuffer {
			if err := o.flush(out, payload[copied:]); err != nil {
				return err
			}
		}
	}

	c.broker.counters.Delivered.Add(sent)
	c.broker.mosquitto.countSent(payloadBytes, pubrels)
	c.sent.add(sent, out.now)
	if err := o.flush(out, nil); err != nil {
		return err
	}

	o.written(out.batch)
	if out.replay != nil || c.broker.config.Hooks.Delivered != nil {
		o.noteBlocked()
	}
	c.observer.delivered(c.ctx, out)
	if out.replay == nil {
		return nil
	}
	return o.continueReplay(out.replay)
}

// written records that a batch was written, and how long its messages have waited.
func (o *outbox) written(batch []session.Sending[outgoing]) {
	if len(batch) == 0 {
		return
	}

	b := o.client.broker
	now := b.elapsed()
	waits := b.counters.DeliveryLatency.Batch()
	for i := range batch {
		s := &batch[i]
		s.Message.trace().Mark(trace.Written, "")
		if s.Message.applied != 0 && !s.Expired && !s.Withheld {
			waits.Observe(time.Duration(now - s.Message.applied))
		}
	}
	waits.Flush()
}

// flush writes the buffer and then the rest of its last packet, and empties the buffer.
func (o *outbox) flush(out *output, rest []byte) error {
	if err := o.writeAll(out.buf); err != nil {
		return err
	}
	out.buf = out.buf[:0]
	return o.writeAll(rest)
}

// writeAll writes in pieces. Each piece that the network accepts restarts the write time-out.
func (o *outbox) writeAll(rest []byte) error {
	for len(rest) > 0 {
		piece := rest[:min(len(rest), 4*writeBuffer)]
		n, err := o.writePiece(piece)
		o.client.broker.counters.BytesSent.Add(uint64(n))
		o.client.sent.bytes.Add(uint64(n))
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) && o.client.outlastsWrites() {
			return nil // the reader will reach the end of the input
		}
		if err != nil {
			return err
		}
		rest = rest[len(piece):]
	}
	return nil
}

// writePiece writes to the connection. A plain socket usually accepts everything at once, and then
// needs no deadline.
func (o *outbox) writePiece(piece []byte) (int, error) {
	c := o.client
	n, err := c.source.WriteNow(piece)
	if n == len(piece) || err != nil {
		return n, err
	}

	o.noteBlocked()
	more, err := c.source.WriteWhileRead(piece[n:], c.broker.config.WriteTimeout)
	return n + more, err
}

// closeAfterError closes a connection after a failed write. No DISCONNECT is sent: the write may
// have ended within a packet.
func (o *outbox) closeAfterError(err error) {
	o.client.noteEnd(err)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		o.client.closeSlow(cause.WriteTimeout)
	} else {
		o.client.close(cause.Left)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.control = nil
}

// closeAfterBug closes the connection and ends the writer after a panic. If a message could not be
// encoded, the client still gets the packets before it, and a DISCONNECT.
func (o *outbox) closeAfterBug(bug *panics.Error, out *output) {
	c := o.client
	defer c.exitOnPanic()

	c.reportBug(bug, out.topic())
	c.close(cause.Bug)
	traceUnsent(out.batch[min(out.position, len(out.batch)):])
	if !out.noSession {
		c.broker.queued.release(c.userQuota, &out.cost)
	}

	if out.encoding {
		out.buf = append(out.buf, o.takeControl()...)
		_ = c.contain(func() { _ = o.flush(out, nil) }) // the connection ends, whatever the outcome
	}
	o.abandonWriter()
}

// topic returns the topic of the message that send is at, or "".
func (o *output) topic() string {
	if o.position >= len(o.batch) || o.batch[o.position].Message.message == nil {
		return ""
	}
	return o.batch[o.position].Message.message.Topic
}

func (o *outbox) takeControl() (control []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	control, o.control = o.control, nil
	return control
}

// abandonWriter ends the writer of a closing connection, and drops what is unsent.
func (o *outbox) abandonWriter() {
	o.mu.Lock()
	defer o.mu.Unlock()

	if u := o.client.unordered.Load(); u != nil {
		o.releaseWritten(&u.queue)
	}
	o.control = nil
	o.leaving = 0
	o.writing = false
	o.change.Broadcast()
}
