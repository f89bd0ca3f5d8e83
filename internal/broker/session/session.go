// Package session holds the quality-of-service state of one connected client: the queue of messages
// for it, the packet identifiers in flight in both directions, and how to treat a repeated PUBLISH
// at QoS 2.
//
// A session is local or persistent (docs/reference/semantics.md, "Sessions"). A local session
// assigns packet identifiers itself, and a message is done as soon as the client acknowledges it.
// In a persistent session the state machine gives each message at QoS 1 and 2 a delivery number,
// which determines its packet identifier, and acknowledgements take effect only when the cluster
// has ordered them. Messages from shared subscriptions have delivery numbers in local sessions too,
// so that the state machine can be told when they are done.
//
// The package is pure: it has no sockets, clocks or encodings, and messages are an opaque type
// parameter. The broker passes received packets to it and sends what it returns.
//
// # Concurrency
//
// A Session has no lock. The broker guards it with the mutex of its connection.
package session

import "github.com/foxmq/foxmq/internal/util/container"

// Limits has the limits of a session. Every field must be at least 1, except Receive, where 0 means
// no limit.
type Limits struct {
	// Send is how many messages at QoS 1 and 2 may be in flight to the client: its Receive Maximum
	// [MQTT-3.3.4-9], or the server's own limit if that is lower. At most 65,535.
	Send int
	// Receive is the Receive Maximum that the server announced. 0 in MQTT 3.1.1, which has none.
	Receive int
	// QueueMessages and QueueBytes limit the queue.
	QueueMessages int
	QueueBytes    int
}

// Session is one client's state. M is the broker's type of a message.
type Session[M any] struct {
	limits Limits

	queue  container.FIFO[Entry[M]]
	queued int // entries in queue that count towards the limits
	bytes  int // total size of the entries that count towards the limits
	extra  int // entries in queue that are Free and not Numbered

	front  []Entry[M] // entries from Prepend, which are sent before those in queue
	credit credit

	out      window
	unsent   uint64 // in a persistent session, no delivery from this number on has been sent
	report   Report
	holds    int32 // calls of Hold less calls of EndHold
	paused   bool  // Pop returns nothing; set by Pause, cleared by Prepend
	halted   bool  // Pop returns nothing any more
	urgent   bool  // the next Report lists skipped messages, which block the queue until it is ordered
	isWorker bool  // the client takes jobs from work queues; set by Work
	in       inbound

	withholdsNoJobs bool // set by WithholdNoJobs
}

// New returns the state of a new local session.
func New[M any](limits Limits) *Session[M] { return &Session[M]{limits: limits} }

// NewPersistent returns the state of a persistent session on a new connection. The argument unsent
// is the first delivery number that earlier connections have not sent. The caller must first Push
// the deliveries that those connections left unfinished.
func NewPersistent[M any](limits Limits, unsent uint64) *Session[M] {
	return &Session[M]{limits: limits, out: window{flights: &flights{}}, unsent: unsent}
}

// Unsent returns the number from which no delivery of a persistent session has been sent, on this
// connection or earlier.
func (s *Session[M]) Unsent() uint64 { return s.unsent }

// SetUnsent replaces the argument of NewPersistent. No numbered message may have been pushed yet.
func (s *Session[M]) SetUnsent(unsent uint64) { s.unsent = unsent }

// Entry is a message in the outbound queue.
type Entry[M any] struct {
	Message M
	Size    int // counts towards QueueBytes
	// Expires is the time, on the caller's clock, from which the message must not be sent; 0
	// means never.
	Expires int64
	// Number is the ascending delivery number; it is valid only if Numbered is set. In a persistent
	// session all messages at QoS 1 and 2 have such a number. In a local session only the messages
	// of shared subscriptions do.
	Number   uint64
	Numbered bool
	QoS      byte
	// Retain says that the message is sent with the RETAIN flag [MQTT-3.3.1-8].
	Retain bool
	// Again says that an earlier connection may have sent the message. It is sent with DUP
	// [MQTT-3.3.1-1], and does not expire.
	Again bool
	// Received says that the client already has the message, so PUBREL is sent instead of PUBLISH.
	Received bool
	// Free says that the entry does not count towards Limits. If it is also Numbered, the state
	// machine limits how many there are. Other Free entries are retained or past messages that the
	// client has asked for, and MaxExtra limits their number.
	Free bool
	// Withheld says that the message is not sent, for example because it is too large. Its number
	// is still reported as done.
	Withheld bool
	// Mark says that the entry is a placeholder of the broker, not a message. It gets no packet
	// identifier and is never dropped.
	Mark bool
}

// Fence returns a placeholder that blocks the queue until PUBREL is sent for every earlier message
// at QoS 2.
func Fence[M any](message M, size int) Entry[M] {
	return Entry[M]{Message: message, Size: size, QoS: 2, Mark: true}
}

// MaxExtra limits the entries that are Free and not Numbered. It is twice the number of retained or
// past messages that one command of the state machine may send.
const MaxExtra = 1 << 17

// Sending is an entry taken from the queue.
type Sending[M any] struct {
	Entry[M]
	PacketID uint16 // 0 at QoS 0 and for entries that are not sent
	Expired  bool   // the message has expired: the caller counts it and does not send it
}

// Verdict is the result of Push.
type Verdict uint8

// Results of Push.
const (
	Queued   Verdict = iota + 1 // the entry was added
	Dropped                     // the queue is full, and the message was at QoS 0
	Overflow                    // the queue is full, and the entry must not be dropped: close the connection with 0x97
)

// Push appends an entry to the queue.
func (s *Session[M]) Push(e Entry[M]) Verdict {
	switch {
	case e.Free && e.Numbered:
	case e.Free:
		if s.extra >= MaxExtra {
			return e.Refusal()
		}
		s.extra++
	default:
		if !s.fits(e.Size) {
			return e.Refusal()
		}
		s.queued++
		s.bytes += e.Size
	}

	s.queue.Push(e)
	return Queued
}

// Refusal returns the verdict for an entry that does not fit.
func (e *Entry[M]) Refusal() Verdict {
	if e.QoS == 0 && !e.Mark {
		return Dropped
	}
	return Overflow
}

// Pause stops Pop from returning entries until the next call of Prepend.
func (s *Session[M]) Pause() { s.paused = true }

// Halt stops Pop from returning entries for good, however long the queue grows.
func (s *Session[M]) Halt() { s.halted = true }

// Hold stops Pop from returning entries until a matching call of EndHold; but see outgrowsHold.
func (s *Session[M]) Hold() { s.holds++ }

// EndHold undoes one call of Hold.
func (s *Session[M]) EndHold() { s.holds-- }

// Held reports whether a call of Hold is in effect.
func (s *Session[M]) Held() bool { return s.holds > 0 }

// mostHeld is the size in bytes up to which Hold keeps all of a queue back.
const mostHeld = 1 << 20

// outgrowsHold reports whether the next entry is sent in spite of Hold, because even a quick client's
// queue would otherwise overflow. Retained messages and placeholders always wait.
func (s *Session[M]) outgrowsHold() bool {
	return s.bytes > mostHeld && !s.Head().Mark && !s.Head().Retain
}

// Prepend puts entries at the front of the queue, without counting them towards its limits. The
// broker uses it for the retained messages of a new subscription, which it fetches a few at a time.
func (s *Session[M]) Prepend(entries []Entry[M]) {
	s.paused = false

	front := make([]Entry[M], 0, len(entries)+len(s.front))
	front = append(front, entries...)
	front = append(front, s.front...)
	s.front = front
	for i := range entries {
		s.front[i].Free = true
	}
	s.endCreditIfEmpty()
}

// Empty reports whether nothing is queued.
func (s *Session[M]) Empty() bool { return len(s.front)+s.queue.Len() == 0 }

// Bytes returns how much of QueueBytes is used.
func (s *Session[M]) Bytes() int { return s.bytes }

// HalfFull reports whether the queue has reached half of a limit. Free entries count by number.
func (s *Session[M]) HalfFull() bool {
	return s.queue.Len() >= s.limits.QueueMessages/2 || s.bytes >= s.limits.QueueBytes/2
}

// Pop sets sending to the next entry that may be sent at the time now, and reports whether there is
// one. A message that must wait because too many are in flight blocks everything behind it, so that
// the order is kept across QoS levels. In a persistent session an expired message also blocks the
// queue, until the cluster has ordered the report that it was skipped: otherwise the client's next
// connection might send it after later messages.
func (s *Session[M]) Pop(now int64, sending *Sending[M]) bool {
	if !s.Ready(now) {
		return false
	}

	head := s.Head()
	sending.Entry = *head
	sending.PacketID = 0
	sending.Expired = head.expired(now)

	switch {
	case head.QoS == 0 || head.Mark:
	case !head.unsendable(now):
		sending.PacketID = s.out.open(head.Number, head.Numbered, begin(head))
		if head.Numbered {
			s.unsent = max(s.unsent, head.Number+1)
		}
		if head.Again && head.QoS == 1 && s.out.persistent() {
			s.out.flights.reserveFormerIDs(head.Number, sending.PacketID)
		}
	case head.Numbered:
		s.out.skip(head.Number)
		s.report.Done = append(s.report.Done, head.Number)
		s.urgent = s.out.persistent()
	}

	if s.isWorker && head.Numbered {
		s.popped(head)
	}
	s.dropHead()
	if !sending.Mark { // a mark may stand for more retained messages
		s.endCreditIfEmpty()
	}
	return true
}

// Ready reports whether Pop would find an entry.
func (s *Session[M]) Ready(now int64) bool {
	if s.paused || s.halted || s.holds > 0 && !s.outgrowsHold() {
		return false
	}

	head := s.Head()
	switch {
	case head == nil:
		return false
	case head.unsendable(now): // Pop only discards it
		return true
	case s.out.skipped != 0: // the report of a skipped message must be ordered first
		return false
	default:
		return head.QoS == 0 || s.hasRoomFor(head)
	}
}

func (e *Entry[M]) unsendable(now int64) bool { return e.Withheld || e.expired(now) }

func (e *Entry[M]) expired(now int64) bool { return e.Expires != 0 && e.Expires <= now && !e.Again }

// Head returns the next entry, or nil. The caller may change its Expires.
func (s *Session[M]) Head() *Entry[M] {
	if len(s.front) > 0 {
		return &s.front[0]
	}
	return s.queue.First()
}

func (s *Session[M]) dropHead() {
	if len(s.front) > 0 {
		if s.front[0].Retain {
			s.credit.add(s.front[0].Size)
		}
		s.front[0] = Entry[M]{}
		s.front = s.front[1:]
		if len(s.front) == 0 {
			s.front = nil
		}
		return
	}

	switch head := s.queue.First(); {
	case head.Free && head.Numbered:
	case head.Free:
		s.extra--
	default:
		s.queued--
		s.bytes -= head.Size
	}
	s.queue.Pop()
}
