package effect

import (
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// Token lets a node recognise its own transactions in the results. It is never sent to other nodes.
type Token struct {
	Owner    any    // a pointer set by the submitter
	PacketID uint16 // the packet to acknowledge, if any
	Kind     uint8  // set by the submitter
}

// Result is the result of applying one transaction. The broker receives results in stream order.
type Result struct {
	Index   uint64         // index in the stream, from 1
	Time    int64          // steady time minus long pauses of the cluster ("gaps", replica/clock.go), ns since 1970
	Gaps    int64          // consensus time − Time: the total length of the gaps, plus Shift
	Shift   int64          // consensus time − steady time; see package corrections
	Node    int            // the member or follower that submitted the transaction
	Header  command.Header // zero if it cannot be decoded, and for a CaughtUp or a StartFollower
	Outcome Outcome

	// Whether a Publish has set or cancelled a delayed message; if not 0, its own message is not
	// delivered now.
	Timer TimerChange

	// TooManyRecipients says why an atomic publish is Full. It is advice, and no part of the digest.
	TooManyRecipients bool

	// DroppedJob says whether a work queue had no room for the message of a Publish, or for one of the
	// messages of an atomic publish. It is no part of the digest either.
	DroppedJob JobDrop

	// KeptID is set if a Publish waits for PUBREL from now on. It is no part of the digest either.
	KeptID command.KeptID

	Effects []Effect
	packed  *packedEffects // nil unless there are very many

	// Acknowledged messages that the transaction or its timers have dropped, in no
	// particular order.
	Drops []loss.Drop

	Claims []ClaimEvent // changes of claims, which take effect after the Effects
	Queues *QueueNews   // nil for most commands

	// For a Publish with Instructions that is Applied, Unmet, or Repeated because of its ID, and for
	// an atomic publish with a message that finds no room; otherwise nil.
	Answer *Answer

	// Collected is above 0 after a Part other than the last: so many bytes of its transaction
	// have arrived.
	Collected int
	// Own is true if this node submitted the transaction since it started. Token is then the token
	// that it was submitted with. Own results arrive once each, in the order of submission, and
	// never with the outcome Ignored. The state machine leaves both fields zero; package node sets
	// them. Of a command in pieces, fragments or parts, only the last result has the token.
	Own bool
	// NoParts is true after a Part that is Ignored because no earlier one is there, or no longer.
	NoParts bool
	Token   Token
	// Submitted is when the node submitted an Own command. It is set together with Token.
	Submitted time.Time

	Event  [8]byte // start of the ID of the event that carried the transaction
	InTree bool    // the transaction has a leaf in the stream's Merkle tree; always true from level.Receipts on
	Salt   leaf.Salt
}

// SteadyTime returns the transaction's consensus time without its corrections.
func (r *Result) SteadyTime() int64 { return r.Time + r.Gaps - r.Shift }

// EnsureQueueNews returns Queues, and creates it if it is nil.
func (r *Result) EnsureQueueNews() *QueueNews {
	if r.Queues == nil {
		r.Queues = &QueueNews{}
	}
	return r.Queues
}

// JobDrop says whether a work queue has dropped a new message, and why.
type JobDrop struct {
	Happened bool
	Reason   loss.Reason
}

// Answer is the result of a Publish with Instructions.
type Answer struct {
	// Position and Time describe a message that depends on the outcome. Applied: this message, or
	// with a Timer the Publish that set or cancelled the timer. Repeated: the first message with
	// the same ID, or the winning bid. Unmet: the retained message that the failed condition found;
	// they are zero if it found none.
	command.Position
	Time int64 // like Result.Time: consensus time minus the cluster's long pauses

	// Failed is the index in Instructions.If of the first condition that does not hold, if the
	// outcome is Unmet. If it is Full or Refused, Failed counts the messages of an atomic publish.
	Failed int

	// Timer is TimerCancelled or TimerAbsent if the outcome is Repeated and the first message had
	// that Result.Timer, from level.RepeatedCancels on.
	Timer TimerChange
}

// TimerChange says what a Publish with a Timer has done.
type TimerChange uint8

// The changes. Zero means that the transaction has followed no Timer.
const (
	TimerSet       TimerChange = iota + 1
	TimerCancelled             // a waiting timer was removed
	TimerAbsent                // no timer of that name was waiting to be cancelled
)

// QueueNews is what nodes need to know of a command that has changed work queues.
type QueueNews struct {
	// Awaited names the new queues that suspended workers wait for, with topic.DeadSuffix for the
	// workers of dead letters.
	Awaited []string

	Timed  string // the queue whose deadline was turned on, if any
	Repair Repair // for a RepairQueue
}

// Repair is the result of a RepairQueue.
type Repair struct {
	Done    int    // messages that were purged or resent
	Left    int    // dead letters that still wait, if the queue had no room for the next one
	More    bool   // another batch is needed
	Through uint64 // the queue's serial at the first batch
}
