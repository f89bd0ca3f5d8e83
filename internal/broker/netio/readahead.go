package netio

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"net"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// While a reader holds a packet back, it can read the following input into a queue, and scan the
// packets there. Next later returns them in their order. A WebSocket cannot be read again after a
// deadline, so the reads for the queue are never interrupted: each runs on a goroutine of its own.

// inputQueue is the input that was read ahead. Only the reader uses it.
type inputQueue struct {
	scanned []byte // the packets that Scan has kept
	packets int    // how many of these Next has not begun
	partial int    // the unread bytes of the one that it has begun
	rest    []byte // the input that follows them
	err     error  // the error that follows all input

	// While reading is set, the other fields belong to the read, until it closes that channel.
	reading chan struct{}
	chunk   []byte
	readErr error

	// These fields decode one packet for Scan.
	raw     bytes.Reader
	decoder *mqtt.Reader // nil before the first packet, and after a malformed one
}

// Verdict says what Scan does with a packet.
type Verdict uint8

// The verdicts.
const (
	Keep   Verdict = iota // Next will return the packet
	Remove                // the packet has been handled
	Stop                  // like Keep, but the packet does not count as scanned, and Scan returns
)

// queueInput moves the input that has arrived to the queue, and returns that.
func (s *Source) queueInput() *inputQueue {
	b := s.buffer
	if b.queue == nil {
		b.queue = &inputQueue{chunk: make([]byte, BufferSize)}
	}
	q := b.queue

	if buffered, _ := b.in.Peek(b.in.Buffered()); len(buffered) > 0 {
		q.rest = slices.Concat(buffered, q.rest)
		_, _ = b.in.Discard(len(buffered))
	}
	if q.reading != nil && pace.Closed(q.reading) {
		s.collect()
	}
	return q
}

// ReadAhead starts to read more after a Scan, unless the queue has reached the limit. It returns a
// channel that is closed when there is something new to scan, or nil.
func (s *Source) ReadAhead(limit int) <-chan struct{} {
	q := s.buffer.queue

	// The keep alive is suspended. The next wait for input sets a new deadline.
	if !s.deadline.IsZero() {
		s.deadline = time.Time{}
		s.Deadlines.setRead(s.deadline)
	}

	if q.reading == nil && q.err == nil && s.QueuedBytes() < limit {
		q.reading = make(chan struct{})
		q.chunk = q.chunk[:min(BufferSize, limit-s.QueuedBytes())]
		go s.readChunk(q)
	}
	return q.reading
}

// readChunk makes one read for the queue. After a panic, the input ends there.
func (s *Source) readChunk(q *inputQueue) {
	n := 0
	q.readErr = net.ErrClosed
	s.owner.CloseOnPanic(func() { n, q.readErr = s.Deadlines.conn.Read(q.chunk) })

	q.chunk = q.chunk[:n]
	close(q.reading)
}

// collect queues the result of a read that has ended.
func (s *Source) collect() {
	q := s.buffer.queue
	q.reading = nil
	q.rest = append(q.rest, q.chunk...)
	q.err = q.readErr

	s.owner.CountRead(len(q.chunk))
	s.Turn.Spend(readWork + len(q.chunk))
}

// Scan shows the complete packets that have arrived since its last call to the function judge. Each
// is valid during that call only; the one that Next returned last stays valid. Scan returns false if
// it has stopped at a packet, because of the verdict or because the packet is invalid.
func (s *Source) Scan(judge func(mqtt.Packet) Verdict) bool {
	q := s.queueInput()
	for size := packetSize(q.rest); size > 0; size = packetSize(q.rest) {
		s.yieldTurn()
		s.Turn.Spend(packetWork)

		if q.decoder == nil {
			q.decoder = mqtt.NewReader(bufio.NewReader(&q.raw), s.buffer.packets.Version(), int(s.maxPacket)).Lending()
		}
		q.raw.Reset(q.rest[:size])
		packet, err := q.decoder.Next()
		if err != nil || mqtt.FromClient(packet) != nil {
			q.decoder = nil
			return false
		}
		if size > BufferSize {
			q.decoder = nil // it holds a copy of the packet
		}
		q.raw.Reset(nil)

		switch judge(packet) {
		case Stop:
			return false
		case Keep:
			q.scanned = append(q.scanned, q.rest[:size]...)
			q.packets++
		}
		q.rest = skip(q.rest, size)
	}
	return true
}

// packetSize returns the size of the first packet in the input, or 0 if that is incomplete.
func packetSize(input []byte) int {
	if len(input) == 0 {
		return 0
	}
	length, n := binary.Uvarint(input[1:])
	if n <= 0 || length > uint64(len(input)-1-n) {
		return 0
	}
	return 1 + n + int(length)
}

// skip returns b[n:], or nil if that is empty, so that its memory is freed.
func skip(b []byte, n int) []byte {
	if n == len(b) {
		return nil
	}
	return b[n:]
}

// Scanned returns how many packets Scan has kept that Next has not returned yet.
func (s *Source) Scanned() int {
	if q := s.buffer.queue; q != nil {
		return q.packets
	}
	return 0
}

// QueuedBytes returns the size of the input that was read ahead.
func (s *Source) QueuedBytes() int {
	if q := s.buffer.queue; q != nil {
		return len(q.scanned) + len(q.rest)
	}
	return 0
}

// hasQueue reports whether the next input comes from the queue. It frees a queue that is used up.
func (s *Source) hasQueue() bool {
	b := s.buffer
	if q := b.queue; q != nil && q.reading == nil && q.err == nil && s.QueuedBytes() == 0 {
		b.queue = nil
	}
	return b.queue != nil
}

// awaitQueue waits for the read in progress if the queue is empty, and returns its error.
func (s *Source) awaitQueue() error {
	q := s.buffer.queue
	if s.QueuedBytes() == 0 && q.reading != nil {
		s.Turn.End()
		<-q.reading
		s.collect()
	}
	s.TakeTurn()

	if s.QueuedBytes() > 0 {
		return nil
	}
	s.buffer.queue = nil
	return q.err
}

// awaitQueuedPacket is awaitByte for a connection with a queue.
func (s *Source) awaitQueuedPacket() error {
	s.park()
	err := s.awaitQueue()
	s.parked.Store(false)
	s.takeBuffer()
	return err
}

// readScanned reads up to the end of a scanned packet. Since none is left in the read buffer, none
// is scanned twice.
func (q *inputQueue) readScanned(p []byte) int {
	if q.partial == 0 {
		q.partial = packetSize(q.scanned)
		q.packets--
	}

	n := copy(p, q.scanned[:q.partial])
	q.partial -= n
	q.scanned = skip(q.scanned, n)
	return n
}

// readQueue is Read for a connection with a queue.
func (s *Source) readQueue(p []byte) (int, error) {
	q := s.buffer.queue
	if len(q.scanned) > 0 {
		n := q.readScanned(p)
		s.Turn.Spend(n)
		return n, nil
	}

	if err := s.countPacket(p); err != nil {
		return 0, err
	}
	if len(q.rest) == 0 {
		s.beginWait()
	}
	if err := s.awaitQueue(); err != nil && !s.timedOutEarly(err) {
		return 0, err
	}
	if len(q.rest) == 0 {
		return s.Read(p)
	}

	n := copy(p, q.rest)
	q.rest = skip(q.rest, n)
	s.part += int32(n)
	return n, nil
}

// dropQueue ends the read in progress, and frees the queue.
func (s *Source) dropQueue() {
	if q := s.buffer.queue; q != nil && q.reading != nil {
		s.Deadlines.setRead(time.Unix(0, 1))
		<-q.reading
	}
	s.buffer.queue = nil
}
