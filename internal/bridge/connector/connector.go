// Package connector is the interface between a bridge and its remote system: Kafka, a webhook,
// another broker, Redis or an SQL database. The bridge decides what is sent and when, and repeats what
// fails. A connector speaks a protocol, and never reconnects or backs off.
package connector

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/util/panics"
)

// Settings are a connector's keys in bridges.toml. The errors of Check and of a Loader begin with
// the name of the key that is wrong.
type Settings interface {
	// Check validates the settings without I/O, so that it gives the same answer on every node.
	Check(b Bridge) (Traits, error)
}

// Loader reads this node's secrets and certificates for settings that have passed Check. It does
// not use the network.
type Loader func(s Settings, b Bridge) (Dial, error)

// Bridge is what a connector knows about its bridge.
type Bridge struct {
	Name string
	Out  bool   // the bridge sends
	In   []From // the sources that the bridge receives from
	// Rules is a text that changes whenever the bridge would send some message to another target.
	Rules string

	// Settings.Check does not use the following fields.
	Cluster string // the cluster's ID in hexadecimal; the same on all nodes, and never changes
	Dir     string // the directory with this node's secrets and certificates
	Note    Note
	// Allowed has the only servers to connect to, written like Traits.Servers; nil allows all. A
	// connector must check it for each address that it learns from the remote system.
	Allowed []string
	// Disjoint says that the rules are known to send nothing to a source in In.
	Disjoint bool
	// Failing says that the last connection, or the last attempt to connect, has failed.
	Failing bool
	// Level is this cluster's machine level.
	Level uint64
	// MaxAge is the shortest max-age of the rules, or 0.
	MaxAge time.Duration
	// These may be nil. Connectors call them through the methods of Bridge.
	OnProblem     func(subject string, cause error)
	OnLoss        func(subject string, count uint64)
	OnLostSession func()
	OnRollback    func(subject string)
	OnWarning     func(message, subject string)
	OnPanic       func(caught *panics.Error, topic string)
}

// ReportProblem reports an ongoing error that affects only one subject, such as "filter a/#" or
// "topic orders". The bridge counts as failing until a call with a nil cause; a new connection does
// not end the problem. Any goroutine may call it, also repeatedly.
func (b Bridge) ReportProblem(subject string, cause error) {
	if b.OnProblem != nil {
		b.OnProblem(subject, cause)
	}
}

// Note is a short text in the replicated state, which a connector leaves for its next connection on
// any node.
type Note interface {
	Get() string
	// Set returns nil once the text has been ordered.
	Set(ctx context.Context, text string) error
}

// ID returns a name for the bridge that is unique among clusters.
func (b Bridge) ID() string { return "foxmq-" + b.Cluster + "-" + b.Name }

// From is a source to receive from: a Kafka topic, an MQTT filter, a Redis stream or a pattern of
// Redis channels.
type From struct {
	Name string
	QoS  byte
}

// Traits say how a bridge has to treat its connector.
type Traits struct {
	// Servers are the addresses to connect to, as written in the settings.
	Servers []string
	// Encrypted says that the connections use TLS.
	Encrypted bool
	// Commits says that a batch and the bridge's position in the ordered stream are written to the
	// remote system in one transaction. See Conn.Send and PartialCommitter.
	//
	// If Conn.Committed is ever older than what a Send has confirmed, the bridge sends the rest again.
	// So a connection must fail, in Send before it commits and in Receive while nothing is sent, once
	// the stored position is not the one that it has written. That needs Watches.
	Commits bool
	// Store names the place where the position is stored, with Commits. A store with another name is
	// not expected to have what was sent before.
	Store string
	// Moves makes an exception for a store that has a position of the previous one, such as a
	// replica or a backup on another server. That one is sent what it lacks.
	Moves bool
	// EndsLoops says that the bridge never receives back a message that it has sent, so its rules
	// need no check for loops.
	EndsLoops bool
	// Unmarked has the servers' addresses if messages to them cannot carry the list of clusters that
	// they have passed (ViaMark). Two bridges to such a server could form a loop.
	Unmarked []string
	// Exclusive names settings and their values, such as a client ID, that no other bridge may use:
	// the two would disconnect each other.
	Exclusive []string
	// Events says that the connector can send client events.
	Events bool
	// Replies says that the remote system answers sent messages: Receive must run although
	// Bridge.In is empty, and each received message is published on its own Topic.
	Replies bool
	// Watches says that Receive must run although Bridge.In is empty, so that the bridge reconnects
	// even if it has nothing to send.
	Watches bool
	// Window is how many records at QoS 1 or 2 with one key the connector sends in a round trip. A
	// batch has no more, or other keys would wait for them. 0 sets no limit.
	Window int
	// Clean says that a connection gets no record from before it was made, except retained ones
	// and resent dead letters. It counts as made between the end of Dial and the start of Receive.
	Clean bool
	// DropsQoS0 is like Clean for the records at QoS 0. Of the retained ones among them, the
	// connection gets only each topic's present value.
	DropsQoS0 bool
}

// Lease reports whether this node still owns the bridge and may send. It is called before every
// network write, from any goroutine.
type Lease func() bool

// Dial connects. If the remote system supports it, Dial also stops the nodes that ran the bridge
// earlier from writing (fencing). The context only bounds the call.
type Dial func(ctx context.Context, lease Lease) (Conn, error)

// SendSlice is how long one Send may keep starting new requests, unless the connector has
// Traits.Commits. Send then returns, so that the bridge can store its progress and slow records
// with one Record.Key do not hold up the others.
const SendSlice = time.Second

// Conn is a connection to the remote system. One Send and one Receive may run at the same time.
// Once either has returned an error or its context has ended, only Close may be called.
type Conn interface {
	// Committed returns the position that the remote system had stored when the connection was
	// made, or zero.
	Committed() RecordID
	// Send writes records, keeping the order of those with the same key. It returns an outcome for
	// each record, even if err is not nil: nil if the remote system has the record, a *Refusal,
	// ErrUnsent, or another error, which means to try again later.
	//
	// With Traits.Commits, the position in the argument `through` is stored with the records. If
	// one record is refused, all others are ErrUnsent, so that the bridge can store the refused one
	// as a dead letter before the position moves past it. After an error, the next connection's
	// Committed tells what was written.
	Send(ctx context.Context, records []Record, through RecordID) (outcomes []error, err error)
	// Receive hands messages to the inbox until the context ends or the connection fails.
	Receive(ctx context.Context, inbox Inbox) error
	// Close ends the connection, after Send and Receive have returned.
	Close()
}

// Inbox publishes the messages that a connector receives in the cluster.
type Inbox interface {
	// Take returns nil once the messages are in the ordered stream, in the given order, or have
	// been dropped for good. Only then may the connector acknowledge them to the remote system.
	// Take itself checks their topics and sizes.
	Take(ctx context.Context, messages []Incoming) error
	// Offsets returns the highest offset that has been ordered for each Incoming.Source. The caller
	// owns the map.
	Offsets(ctx context.Context) (map[string]Offset, error)
}

var (
	// ErrUnsent is the outcome of a record that was not sent because of another record. The bridge
	// retries it without a delay.
	ErrUnsent = errors.New("not sent")
	// ErrLease says that a write was prevented because the lease had expired.
	ErrLease = errors.New("this node's lease on the bridge has expired")
)

// Wait is an error that makes the bridge send nothing for a time. It can be a record's outcome, or
// the error of Dial or Send. A Send that meets one returns as soon as it can, with ErrUnsent for
// the records that it has not begun.
type Wait struct {
	Cause error
	For   time.Duration // the length of the pause; the connector sets an upper limit
}

// Error implements error.
func (w *Wait) Error() string { return w.Cause.Error() }

// Unwrap returns the cause.
func (w *Wait) Unwrap() error { return w.Cause }

// Refusal is the outcome of a record that the remote system will never take.
type Refusal struct{ Reason string }

// Error implements error.
func (r *Refusal) Error() string { return "refused: " + r.Reason }

// Refused reports whether an outcome is a *Refusal.
func Refused(outcome error) bool {
	_, ok := errors.AsType[*Refusal](outcome)
	return ok
}

// Finished reports whether an outcome is a delivery or a refusal, so that the next record of the
// key may follow.
func Finished(outcome error) bool { return outcome == nil || Refused(outcome) }

// Unsent returns n outcomes that are all ErrUnsent, as the starting point for a Send.
func Unsent(n int) []error { return slices.Repeat([]error{ErrUnsent}, n) }

// PartialCommitter is a Conn with Traits.Commits whose Send may commit the records of some
// targets (Kafka topics, Redis streams) while those of another wait. While an earlier record
// waits, Send's argument `through` is zero, and the connector stores a position for each target
// that it writes to.
type PartialCommitter interface {
	// TargetPositions returns those positions as of when the connection was made, if they were
	// stored under the same Bridge.Rules.
	TargetPositions() map[string]RecordID
}

// Inspector is a Conn with Traits.Commits whose remote system can lose the position, but keep records.
// Before the bridge sends anything again to a target, it asks what that still has.
type Inspector interface {
	// Newest returns the ID of the target's newest record from this cluster that `own` accepts, or
	// zero if there is none. The error is ErrUndecided if the target may have had a newer one.
	Newest(ctx context.Context, target string, own func(RecordID) bool) (RecordID, error)
}

// ErrUndecided says that a target may have had records of the bridge, but they are not to be found.
var ErrUndecided = errors.New("the target does not show which records it has had")

// SentID returns the ID in a record's IDMark, if its ViaMark shows that it is from this cluster.
func (b Bridge) SentID(id, via string) (_ RecordID, ours bool) {
	parsed, err := ParseRecordID(id)
	return parsed, err == nil && slices.Contains(strings.Split(via, ","), b.Cluster)
}

// RulesHash is stored with a target's position. If the rules change, the position is invalid: they
// may send earlier records to the target.
func (b Bridge) RulesHash() string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(b.Rules))) }

// ErrDenied is wrapped by the outcome of a record that the remote system has denied, when it is
// unclear whether it denies only this record or all. The bridge finds that out.
var ErrDenied = errors.New("denied")

// Denial is an ErrDenied with the remote system's answer.
type Denial struct {
	Code  int // the HTTP status or MQTT reason code
	Cause error
}

func (d *Denial) Error() string   { return fmt.Sprintf("%v: %v", ErrDenied, d.Cause) }
func (d *Denial) Unwrap() []error { return []error{ErrDenied, d.Cause} }

// ReportLoss reports that the remote system has deleted up to count records of a subject, such as
// "topic orders", before the bridge read them. A count of zero means that it may have deleted some.
func (b Bridge) ReportLoss(subject string, count uint64) {
	if b.OnLoss != nil {
		b.OnLoss(subject, count)
	}
}

// ReportLostSession reports that the remote broker no longer has the session in which messages
// waited for the bridge.
func (b Bridge) ReportLostSession() {
	if b.OnLostSession != nil {
		b.OnLostSession()
	}
}

// ReportRollback reports that a subject, such as "stream jobs", has returned to an older state or was
// made anew. Records that the bridge had not read may be lost.
func (b Bridge) ReportRollback(subject string) {
	if b.OnRollback != nil {
		b.OnRollback(subject)
	}
}

// Warn logs something about a subject that does not keep the bridge from working.
func (b Bridge) Warn(message, subject string) {
	if b.OnWarning != nil {
		b.OnWarning(message, subject)
	}
}

// Guard calls f, and turns a panic into an error, after which the bridge restarts. Each goroutine
// that a connector starts must use it. The topic is that of the message at hand, or empty.
func (b Bridge) Guard(topic string, f func() error) (err error) {
	caught := panics.Catch(func() { err = f() })
	if caught == nil {
		return err
	}

	if b.OnPanic != nil {
		b.OnPanic(caught, topic)
	}
	return caught
}

// Guarded returns a function that calls f through Guard, for errgroup.Group.Go.
func (b Bridge) Guarded(f func() error) func() error {
	return func() error { return b.Guard("", f) }
}
