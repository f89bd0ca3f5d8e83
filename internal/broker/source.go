package broker

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// deadlineSlack is how much later than due a silent client may be disconnected. It saves setting a new deadline for
// most reads.
const deadlineSlack = 250 * time.Millisecond

// source reads packets from a connection, in turns, and enforces the keep alive. Only the connection's reader goroutine uses it,
// unless a method says otherwise.
type source struct {
	conn      net.Conn
	deadlines *deadlines
	client    waiter
	parked    atomic.Bool // the reader waits for a packet to begin

	reader   *mqtt.Reader
	turn     fair.Turn
	patience time.Duration // how long the client may be silent; 0 means no limit
	deadline time.Time     // the socket's read deadline; zero means none
	woken    bool          // no packet was handled since the last wait
	waiting  bool          // deadline has been set for the packet that is awaited
	part     int32         // bytes of that packet that Read has waited for
	late     time.Duration // an extension of deadline that was not applied yet
	buffer   readBuffer
}

// waiter is the client that a Source reads for.
type waiter interface {
	countRead(bytes int)
	countPacket(bytes int) error
	releasePacket(keep int32)
	wakeAcked()     // called before waiting for input
	wakeReplied()   // called before any wait
	forgetMessage() // called when the read buffer is released
}

// Read implements io.Reader for the packet reader. It fails when the client has been silent for too long. That time
// only runs while the broker waits for input, not while it delays reading (docs/semantics.md, "Publishing"), and only
// a complete packet restarts it [MQTT-3.1.2-22].
func (s *source) Read(p []byte) (n int, err error) {
	b := &s.buffer
	switch {
	case b.now:
		n, err = readNow(b.fd, p)
	case b.hasFirst:
		b.hasFirst = false
		n = copy(p, b.first[:])
	default:
		if size := int(s.part) + len(p); size > freeIncoming { // p is the unfilled part of the memory allocated for the packet so far
			if err = s.client.countPacket(size); err != nil {
				return 0, err
			}
		}
		n, err = s.readOn(p)
		s.part += int32(n)
	}
	s.client.countRead(n)
	s.turn.Spend(readWork + n)
	return n, err
}

// beginWait wakes the writer for pending answers and starts the keep alive. It is called before each wait for input.
func (s *source) beginWait() {
	s.client.wakeAcked()
	s.client.wakeReplied()
	if !s.waiting {
		s.waiting, s.late = true, 0
		s.setDeadline(time.Now())
	}
}

// setDeadline sets the read deadline to the idle time-out from now, unless the current deadline is late enough.
func (s *source) setDeadline(now time.Time) {
	in := s
	switch {
	case in.patience == 0 && in.deadline.IsZero(), in.patience > 0 && in.deadline.After(now.Add(in.patience)):
		return
	case in.patience == 0:
		in.deadline = time.Time{}
	default:
		in.deadline = now.Add(in.patience + deadlineSlack)
	}
	s.applyDeadline()
}

// putOff extends the deadline for the packet that is awaited.
func (s *source) putOff(d time.Duration) {
	in := s
	if !in.waiting || in.deadline.IsZero() {
		return
	}
	if in.late += d; in.late > deadlineSlack {
		in.deadline, in.late = in.deadline.Add(in.late), 0
		s.applyDeadline()
	}
}

func (s *source) applyDeadline() { s.deadlines.read(s.deadline) }

// setPatience sets how long the client may be silent, from the next packet on.
func (s *source) setPatience(d time.Duration) {
	s.patience, s.deadline = d, time.Now()
}

// next reads a packet. It is valid until the next call.
func (s *source) next() (mqtt.Packet, error) {
	if s.part != 0 {
		s.part = 0
		s.client.releasePacket(0)
	}
	if err := s.awaitInput(); err != nil {
		return nil, err
	}
	packet, err := s.reader.Next()
	if s.waiting = false; s.part != 0 {
		s.client.releasePacket(s.part)
	}
	s.turn.Spend(packetWork)
	if err == nil {
		err = mqtt.FromClient(packet)
	}
	return packet, err
}
