// Package connector is the interface between a bridge and its other side: Kafka, a webhook, another broker or Redis. The bridge
// decides what is sent and when, and repeats what fails. A side speaks a protocol, and never reconnects or backs off.
package connector

import (
	"context"
	"errors"
	"time"
)

// Settings are the keys that one kind of side has in bridges.toml. Errors begin with the key that is wrong.
type Settings interface {
	// Check validates the settings without I/O, so that it gives the same answer on every node.
	Check(b Bridge) (Traits, error)
	// Load reads this node's secrets and certificates, after Check. It does not use the network.
	Load(b Bridge) (Dial, error)
}

// Bridge is what a side knows about its bridge.
type Bridge struct {
	Name string
	Out  bool   // the bridge sends
	In   []From // what it receives
	// Rules differs if the bridge would send a message to another target.
	Rules string

	// Check does not need these.
	Cluster string // the same on all nodes and for ever; hexadecimal
	Dir     string // has this node's secrets and certificates
	Note    Note
	// Troubles may be nil. Sides call Tell.
	Troubles func(subject string, cause error)
	// Losses may be nil. Sides call Lost.
	Losses func(subject string, count uint64)
}

// Tell reports a lasting trouble with one subject, such as "filter a/#" or "topic orders", while the rest goes on. A nil cause ends
// it; a new connection does not. Meanwhile the bridge counts as failing. Any goroutine may call it, also with nothing new to say.
func (b Bridge) Tell(subject string, cause error) {
	if b.Troubles != nil {
		b.Troubles(subject, cause)
	}
}

// Note is a short text in the replicated state, which a side leaves for its next connection on any node.
type Note interface {
	Get() string
	// Set returns nil once the text has been ordered.
	Set(ctx context.Context, text string) error
}

// ID returns a name for the bridge that is unique among clusters.
func (b Bridge) ID() string { return "foxmq-" + b.Cluster + "-" + b.Name }

// From is something to receive: a Kafka topic, an MQTT filter, a Redis stream or a pattern of channels.
type From struct {
	Name string
	QoS  byte
}

// Traits say how a bridge has to treat its side.
type Traits struct {
	// Servers are the addresses to connect to, as the settings have them.
	Servers []string
	// Commits says that a batch is written entirely or not at all, together with its place. See Conn.Send and Passer.
	Commits bool
	// EndsLoops says that a message which the bridge has sent does not come back through it.
	EndsLoops bool
	// Unmarked is the server's address if messages to it cannot carry the ViaMark. Two bridges to it could form a loop.
	Unmarked string
	// Exclusive is a key with its value. Two bridges with the same one would shut each other out.
	Exclusive string
	// Events says that the side takes client events.
	Events bool
	// Replies says that Receive has to run without any From, and that its messages go to their own Topic.
	Replies bool
}

// Lease reports whether this node may still send. It is called before every write to the network, from any goroutine.
type Lease func() bool

// Dial connects, and shuts earlier owners out if the other side can do that. The context only bounds the call.
type Dial func(ctx context.Context, lease Lease) (Conn, error)

// SendSlice is how long a Send that does not commit starts new exchanges. Then it returns, so that the bridge can store its progress
// and a slow key does not hold up the others.
const SendSlice = time.Second

// Conn is a connection to the other side. One Send and one Receive may run at the same time. After either has returned an
// error or lost its context, the only use of a Conn is to close it.
type Conn interface {
	// Committed returns the place that the other side had stored when the connection was made, or zero.
	Committed() Place
	// Send writes records, those of one key in their order. It returns an outcome for each, even with an error: nil if the
	// other side has the record, a *Refusal, ErrUnsent, or the reason to try it again later.
	//
	// A side that commits stores through with the records. If it refuses one, all others are ErrUnsent, so the bridge can put
	// that one aside before the place moves past it. After an error, the next connection's Committed tells what was written.
	Send(ctx context.Context, records []Record, through Place) (outcomes []error, err error)
	// Receive hands messages to the inbox until the context ends or the connection fails.
	Receive(ctx context.Context, inbox Inbox) error
	// Close ends the connection, after Send and Receive have returned.
	Close()
}

// Inbox is where received messages go.
type Inbox interface {
	// Take returns nil once the messages have been ordered in this order, or dropped for good. Only then are they
	// acknowledged. Their topics and sizes have not been checked.
	Take(ctx context.Context, messages []Incoming) error
	// Offsets returns the highest offset that has been ordered for each source. The caller owns the map.
	Offsets(ctx context.Context) (map[string]Offset, error)
}

var (
	// ErrUnsent is the outcome of a record that was held back because of another one. It is no reason to back off.
	ErrUnsent = errors.New("not sent")
	// ErrLease says that a write was prevented because the lease had expired.
	ErrLease = errors.New("this node's lease on the bridge has expired")
)

// Wait is an outcome, or an error of Dial or Send, after which the bridge sends nothing for a time. Send returns as soon as it
// can, with ErrUnsent for what it has not begun.
type Wait struct {
	Cause error
	For   time.Duration // the side bounds it
}

// Error implements error.
func (w *Wait) Error() string { return w.Cause.Error() }

// Unwrap returns the cause.
func (w *Wait) Unwrap() error { return w.Cause }

// Refusal is the outcome of a record that the other side will never take.
type Refusal struct{ Reason string }

// Error implements error.
func (r *Refusal) Error() string { return "refused: " + r.Reason }

// Refused reports whether an outcome is a *Refusal.
func Refused(outcome error) bool {
	_, ok := errors.AsType[*Refusal](outcome)
	return ok
}

// Settled reports whether the next record of a key may follow one with this outcome.
func Settled(outcome error) bool { return outcome == nil || Refused(outcome) }

// Unsent returns the outcomes of n records before any is sent.
func Unsent(n int) []error {
	outcomes := make([]error, n)
	for i := range outcomes {
		outcomes[i] = ErrUnsent
	}
	return outcomes
}
