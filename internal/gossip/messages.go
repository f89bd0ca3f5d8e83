package gossip

import (
	"bufio"
	"errors"
	"sync"
	"time"

	"github.com/quic-go/quic-go"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Buffer sizes of one connection, in bytes.
const (
	readBuffer = 32 << 10
	// batchSize limits the frames that are joined in one write. A larger frame is written alone,
	// without copying.
	batchSize = 32 << 10
	// directSize limits the frames that Send writes itself. Larger ones are queued, since encoding
	// them would delay the caller.
	directSize = 2 << 10
	// directTotal limits the bytes that Send writes itself in a row. QUIC buffers them up to
	// a window that the peer chooses, whereas the next queued message waits until that buffer
	// is empty.
	directTotal = 32 << 10
)

// ending is how a connection ended. peer.dial chooses its next pause by it.
type ending int

const (
	endedEarly  ending = iota // the connection ended too soon to count as a success
	endedLate                 // the connection ended after normal use
	endedBlamed               // one side found that the other breaks the protocol
)

// steady is how long a connection must last for the dialling backoff to be reset.
const steady = time.Second

// useConnection exchanges messages on the current connection until it ends, and informs the
// handler.
func (p *peer) useConnection() {
	c, q := p.begin()
	if c == nil {
		return
	}

	p.connects.Add(1)
	p.t.bookAnswers.forget(p.number())
	p.notices.connected.info(p.log(), "peer connected", zap.Stringer("remote_addr", c.conn.RemoteAddr()),
		zap.Bool("dialled", c.dialler == 0))
	p.announce()
	stopWatching := p.t.watchLosses(c.link, &p.counters, &p.t.fullLinks)
	defer stopWatching()

	var others sync.WaitGroup
	others.Go(func() { p.send(c, q) })
	others.Go(func() { p.serveRequests(c) })
	others.Go(func() { p.serveBypasses(c.link) })
	err := p.receive(c)

	how := p.closeAfter(c, err)
	p.checkOwnDouble(c, err)
	p.end(c)
	others.Wait()

	p.notices.disconnected.info(p.log(), "peer disconnected", zap.NamedError("reason", err))
	p.announceEnd()

	select {
	case <-p.lost: // drop an older ending that nobody has read
	default:
	}
	p.lost <- how
}

// begin creates the send queue for the current connection, and returns both. It returns nil if
// there is no connection.
func (p *peer) begin() (*connection, *queue) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.connection == nil {
		return nil, nil
	}

	p.queue = newQueue(p.t.cfg.QueueMessages, int(p.t.queueBytes.Load()))
	p.changed = time.Now()
	c := p.connection
	p.queue.protocol = c.protocol
	p.queue.direct = func(o *outgoing) bool { return p.tryWrite(c, o) }
	return c, p.queue
}

// end closes the connection, and forgets it unless another has replaced it.
func (p *peer) end(c *connection) {
	c.close(codeLost, "stream ended")

	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = nil
	p.changed = time.Now()
	if p.connection == c {
		p.connection = nil
	}
}

// receive reads messages and passes them to the handler, until an error occurs.
func (p *peer) receive(c *connection) error {
	if p.t.cfg.Follows {
		return c.awaitEnd()
	}

	r := bufio.NewReaderSize(c.stream, readBuffer)
	for {
		frame, err := c.readMessage(r)
		if err != nil {
			return err
		}
		epoch, message, err := cutEpoch(frame)
		if err != nil {
			return err
		}

		// Messages of other epochs are dropped. Members learn each other's epoch from an
		// event.RecoveryReport instead.
		s := p.announce()
		if epoch != s.Epoch || !s.member() {
			continue
		}
		m, err := event.DecodeMessage(message, s.Domain)
		if err != nil {
			return err
		}

		p.messagesIn.Add(1)
		p.bytesIn.Add(uint64(frameHeader + len(frame)))
		if err := s.Handler.Message(s.index, m); err != nil {
			return &breachError{err}
		}
	}
}

// readMessage reads the frame of the next message, and records since when it has been arriving.
func (c *connection) readMessage(r *bufio.Reader) ([]byte, error) {
	if r.Buffered() == 0 {
		c.readingSince.Store(0)
	}
	if _, err := r.Peek(1); err != nil {
		return nil, err
	}

	c.readingSince.Store(int64(max(1, time.Since(c.since))))
	return readFrame(r, event.MaxMessage)
}

// breachError is the handler's reason for rejecting a message that no correct peer sends.
type breachError struct{ error }

func (e *breachError) Unwrap() error { return e.error }

// closeAfter closes the connection according to why receive ended.
func (p *peer) closeAfter(c *connection, err error) ending {
	switch {
	case errors.As(err, new(*frameError)), errors.Is(err, event.ErrMalformed):
		p.punishMalformed(err) // block before closing, so that the peer cannot reconnect at once
		c.close(codeMalformed, "malformed message")
		return endedBlamed
	case errors.As(err, new(*breachError)):
		p.breaches.Add(1)
		penalty := p.block()
		p.notices.breach.warn(p.log(), "peer misbehaves", zap.Error(err), zap.Duration("penalty", penalty))
		c.close(codeMisbehaved, "misbehaviour")
		return endedBlamed
	case errors.Is(err, &quic.ApplicationError{ErrorCode: codeMalformed}): // closed by this node
		return endedBlamed
	case blamed(err):
		p.notices.blocksUs.warn(p.log(), "peer blocks this node for a while", zap.Error(err))
		return endedBlamed
	case time.Since(c.since) >= steady:
		return endedLate
	}
	return endedEarly
}

// punishMalformed counts and logs a malformed message, and blocks the peer for a while.
func (p *peer) punishMalformed(err error) {
	p.malformedIn.Add(1)
	penalty := p.block()
	p.notices.malformed.warn(p.log(), "malformed message from peer", zap.Error(err), zap.Duration("penalty", penalty))
}

// send writes queued messages until the connection ends.
func (p *peer) send(c *connection, q *queue) {
	var pending []*outgoing
	var buffer []byte
	for pace.Await(c.conn.Context(), q.ready) {
		pending = q.take(pending[:0], batchSize)
		for len(pending) > 0 {
			if err := p.write(c, pending, &buffer); err != nil {
				c.close(codeLost, "stream broke")
				return
			}
			clear(pending)
			pending = q.take(pending[:0], batchSize)
		}
	}
}

// tryWrite writes a small message, unless that would mean waiting.
func (p *peer) tryWrite(c *connection, o *outgoing) bool {
	if o.size > directSize {
		return false
	}

	frame := o.encoded()
	if err := c.stream.TryWriteAll(frame); err != nil {
		return false
	}
	p.bytesOut.Add(uint64(len(frame)))
	p.messagesOut.Add(1)
	return true
}

// write writes the messages' frames with one call, joined in the buffer if there are several.
// Frames that are too large for the peer are dropped.
func (p *peer) write(c *connection, messages []*outgoing, buffer *[]byte) error {
	if o := messages[0]; o.long() {
		return p.writeLong(c, o)
	}

	joined := (*buffer)[:0]
	count := uint64(0)
	for _, o := range messages {
		frame := o.encoded()
		switch {
		case len(frame) > frameHeader+event.MaxMessage:
			p.dropped.Add(1)
			p.notices.oversized.warn(p.log(), "message is too large to send", zap.Int("bytes", len(frame)))
			continue
		case len(messages) == 1:
			joined = frame
		default:
			joined = append(joined, frame...)
			*buffer = joined
		}
		count++
	}

	n, err := c.write(joined)
	p.bytesOut.Add(uint64(n))
	if err == nil {
		p.messagesOut.Add(count)
	}
	return err
}
