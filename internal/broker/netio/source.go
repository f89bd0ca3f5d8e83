// Package netio reads packets from a client's connection. It enforces the keep alive, schedules the
// goroutines that read the connections (the readers), paces crowds that leave (Departures), and
// uses sockets directly where that saves memory or system calls.
//
// Only a few readers may handle packets at a time; such a reader "has a turn". A turn ends when the
// reader has to wait, or after a certain amount of work if other readers want a turn. So TCP's flow
// control slows down clients that send more than can be handled, and a client with few packets
// waits for one or two turns only. No mutex is held while a reader waits for its turn.
//
// On Linux, the reader of a silent plain socket ends, and the connection "rests" (rest.go). One
// goroutine, the waker, watches these sockets until Arrivals.Close. When input arrives,
// Owner.Resume is called on a new goroutine, which becomes the reader.
package netio

import (
	"cmp"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// FreeBytes is the size up to which a packet is not reported to Owner.CountPacket, so small packets
// never wait for memory.
const FreeBytes = 64 << 10

// deadlineSlack is the most by which the disconnect of a silent client may be late. It saves
// setting a new deadline for most reads.
const deadlineSlack = 250 * time.Millisecond

// Source reads packets from a connection, in turns, and enforces the keep alive. Only the
// connection's reader goroutine uses it, unless a method says otherwise.
type Source struct {
	Deadlines Deadlines       // has the connection; safe for use by any goroutine
	socket    syscall.RawConn // the socket under the connection; nil if it cannot be polled
	owner     Owner
	awaited   atomic.Pointer[chan struct{}] // closed after the next packet, if another reader waits for it
	handled   atomic.Uint32                 // the number of packets handled
	parked    atomic.Bool                   // the reader waits for a packet to begin

	Turn        fair.Turn
	idleTimeout time.Duration // how long the client may be silent

	// When the keep alive runs out; the socket's read deadline is earlier if the connection
	// may rest.
	deadline time.Time

	mayRest   bool          // see rest.go
	Woken     bool          // no packet was handled since the last wait for input
	waiting   bool          // deadline has already been set for the next packet
	version   mqtt.Version  // kept for the next packet reader while the connection rests
	part      int32         // bytes of the current packet that readRest has returned so far
	late      time.Duration // an extension of deadline that was not applied yet
	buffer    *readBuffer   // nil while the connection rests
	maxPacket int32         // the limit for each new packet reader
	plain     bool          // socket is the connection itself, so it can be read and written directly; constant
}

// Owner is the broker's client whose connection a Source reads.
type Owner interface {
	CountRead(bytes int)
	CountPacket(bytes int) error // called when a long packet has grown to that size; may wait for memory
	ReleasePacket(keep int32)    // releases the memory that CountPacket has reserved, except for keep bytes

	// Wakes the writer if acknowledgements allow it to send more; called before waiting for input.
	WakeAcked()

	Flush()         // sends the answers and messages that have collected; called before any wait
	ForgetMessage() // drops references into the read buffer; called when the buffer is released
	Resume()        // goes on reading; called on a new goroutine when a rest ends

	// Calls a function on a goroutine other than the reader's, and closes the connection if it panics.
	CloseOnPanic(f func())
}

// Init prepares a Source, which must not be copied afterwards. The key identifies the client for
// the fair scheduling of turns.
func (s *Source) Init(conn net.Conn, owner Owner, maxPacket int, turns *fair.Turns, key fair.Key) {
	s.Deadlines.conn = conn
	s.owner = owner
	s.maxPacket = int32(maxPacket)
	s.Turn = turns.Turn(key)
	s.socket, s.plain = socketOf(conn)
	s.beginReading()
}

// beginReading allocates what a resting connection does without.
func (s *Source) beginReading() {
	s.buffer = &readBuffer{
		packets: *mqtt.NewReader(nil, s.version, int(s.maxPacket)).Lending(),
		fill:    s.fillBuffer,
		more:    s.readMore,
	}
}

// Read implements io.Reader for the packet reader. It fails when the client has been silent for
// too long. The silence is timed only while the broker waits for input, not while it delays
// reading (docs/reference/semantics.md, "Overload"), and only a complete packet restarts the
// timer [MQTT-3.1.2-22].
func (s *Source) Read(p []byte) (n int, err error) {
	b := s.buffer
	switch {
	case b.now:
		n, err = readNow(b.fd, p)
	case b.hasFirst:
		b.hasFirst = false
		n = copy(p, b.first[:])
	case s.hasQueue():
		return s.readQueue(p)
	default:
		if err = s.countPacket(p); err != nil {
			return 0, err
		}
		n, err = s.readRest(p)
		s.part += int32(n)
	}
	s.owner.CountRead(n)
	s.Turn.Spend(readWork + n)
	return n, err
}

// countPacket reports a long packet to the owner, given the unfilled part of the memory that has
// been allocated for it so far.
func (s *Source) countPacket(unfilled []byte) error {
	if size := int(s.part) + len(unfilled); size > FreeBytes {
		return s.owner.CountPacket(size)
	}
	return nil
}

// beginWait wakes the writer for pending answers and starts the keep-alive timer. It is called
// before each wait for input.
func (s *Source) beginWait() {
	s.owner.WakeAcked()
	s.owner.Flush()
	if !s.waiting {
		s.waiting, s.late = true, 0
		s.setDeadline(time.Now())
	}
}

// setDeadline sets the read deadline to the idle time-out from now, unless the current deadline is
// late enough.
func (s *Source) setDeadline(now time.Time) {
	if s.deadline.After(now.Add(s.idleTimeout)) {
		return
	}
	s.deadline = now.Add(s.idleTimeout + deadlineSlack)
	s.armDeadline(now)
}

// armDeadline gives the socket the keep alive's deadline, or the time at which the connection may
// rest if that is earlier.
func (s *Source) armDeadline(now time.Time) {
	at := now.Add(RestAfter + deadlineSlack)
	if !s.mayRest || s.deadline.Before(at) {
		at = s.deadline
	}
	s.Deadlines.setRead(at)
}

// ExtendDeadline extends the deadline for the packet that is awaited.
func (s *Source) ExtendDeadline(d time.Duration) {
	if !s.waiting {
		return
	}
	s.late += d
	if s.late > deadlineSlack {
		s.deadline, s.late = s.deadline.Add(s.late), 0
		s.armDeadline(time.Now())
	}
}

// SetIdleTimeout sets how long the client may be silent, from the next packet on; 0 means no limit.
func (s *Source) SetIdleTimeout(d time.Duration) {
	const century = 100 * 365 * 24 * time.Hour
	s.idleTimeout, s.deadline = cmp.Or(d, century), time.Now()
}

// Next reads a packet. It is valid until the next call.
func (s *Source) Next() (mqtt.Packet, error) {
	if s.part != 0 {
		s.part = 0
		s.owner.ReleasePacket(0)
	}
	if err := s.awaitInput(); err != nil {
		return nil, err
	}
	packet, err := s.buffer.packets.Next()
	s.waiting = false
	if s.part != 0 {
		s.owner.ReleasePacket(s.part)
	}
	s.Turn.Spend(packetWork)
	if err == nil {
		err = mqtt.FromClient(packet)
	}
	return packet, err
}

// InLongPacket reports whether the packet of the last call of Next has needed more than one read.
func (s *Source) InLongPacket() bool { return s.part != 0 }

// KeepPacket lets the last PUBLISH stay valid after Next, if it is larger than BufferSize.
func (s *Source) KeepPacket() { s.buffer.packets.Keep() }

// A reader's work is measured in bytes read, plus a fixed amount for each packet and each read.
const (
	// TurnWork is the work after which a turn ends if other readers wait. It takes tens to hundreds
	// of microseconds.
	TurnWork = 64 << 10
	// packetWork is the work that each packet adds.
	packetWork = 512
	// readWork is the work that each read adds. A read may return a single byte, such as one
	// fragment of a WebSocket message.
	readWork = 512
)

// established is the fair.Key.User of all connections whose first packet after CONNECT has been
// handled. They share the turns equally with the new connections, so neither a crowd that connects
// nor busy publishers can keep the other group waiting.
const established = 1

// yieldTurn ends the reader's turn if it has done TurnWork and other readers wait, and then waits
// for the next turn.
func (s *Source) yieldTurn() {
	if s.Turn.Due() {
		s.Pause()
		s.TakeTurn()
	}
}

// TakeTurn waits for the reader's turn, unless the reader already has it. The keep-alive deadline
// is extended by the wait.
func (s *Source) TakeTurn() {
	if s.Turn.TryTake() {
		return
	}
	begun := time.Now()
	s.Turn.Take()
	s.ExtendDeadline(time.Since(begun))
}

// Pause ends the reader's turn. Call it, with no mutex held, before the reader blocks.
func (s *Source) Pause() {
	s.owner.Flush()
	s.Turn.End()
}

// Deadlines sets the deadlines of a connection. After Finish, they no longer change.
type Deadlines struct {
	conn net.Conn

	mu    sync.Mutex
	last  bool        // Finish was called; guarded by mu
	alarm *time.Timer // starts a reader for a resting connection; guarded by mu
}

// setRead sets the read deadline, and reports whether that was still possible.
func (d *Deadlines) setRead(at time.Time) bool { return d.set(at, d.conn.SetReadDeadline) }

// SetWrite sets the write deadline.
func (d *Deadlines) SetWrite(at time.Time) { d.set(at, d.conn.SetWriteDeadline) }

func (d *Deadlines) set(at time.Time, how func(time.Time) error) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.last {
		_ = how(at) // fails only if the connection is closed, which the next read or write reports
	}
	return !d.last
}

// Finish makes all reads fail at once, and all writes after the given time.
func (d *Deadlines) Finish(writing time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last = true
	d.conn.SetReadDeadline(time.Unix(0, 1))
	d.conn.SetWriteDeadline(time.Now().Add(writing))
	d.endRest(0)
}
