package bridge

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// confirmed is what a remote system with Traits.Commits has confirmed. The owner stores it with the
// bridge's position, so that every later connection notices if that system has gone back in time.
// The position alone cannot show that, since it also passes entries that send nothing.
type confirmed struct {
	Store string `json:"store"` // a hash of the cluster and Traits.Store; the rest is about that store only
	First uint64 `json:"first"` // the bridge's position when it first connected to the store

	Position connector.RecordID `json:"position"` // what Conn.Committed must return, or a later ID

	// The newest confirmed record. It is ahead of Position while another target waits.
	Last   connector.RecordID `json:"last"`
	Target []byte             `json:"target,omitempty"` // empty if it is unknown or too long
	Rules  string             `json:"rules"`            // the Bridge.RulesHash under which it was sent
	Time   int64              `json:"time,omitzero"`    // when it was confirmed, in Unix seconds

	// Indexes that the store need not have: those before First, or else those last reported as lost.
	ExemptFirst uint64 `json:"exemptFirst,omitzero"`
	ExemptLast  uint64 `json:"exemptLast,omitzero"`
	Lost        bool   `json:"lost,omitzero"`

	fork
}

// maxConfirmedTarget bounds confirmed.Target, whose name may come from a publisher.
const maxConfirmedTarget = 256

// presentAt returns what a store has that shows a position, and those of single targets.
func presentAt(position connector.RecordID, targets targetPositions, rules string) confirmed {
	present := confirmed{Position: position, Last: position, Rules: rules, Time: time.Now().Unix()}
	for target, id := range targets {
		present.add(&connector.Record{ID: id, Target: target}, connector.RecordID{}, rules)
	}
	return present
}

// add records that the store has committed a record, with a position that may be zero.
func (c *confirmed) add(r *connector.Record, position connector.RecordID, rules string) {
	if before(c.Position, position) {
		c.Position = position
	}
	if !before(c.Last, r.ID) {
		return
	}

	c.Last = r.ID
	c.Rules = rules
	c.Time = max(time.Now().Unix(), r.Time.Unix()) // this node's clock may be behind
	c.Target = nil
	if len(r.Target) <= maxConfirmedTarget {
		c.Target = []byte(r.Target)
	}
}

// moveIfCopy makes c describe the given store, if that has a position which the bridge has written
// to the known one. It is then a replica or a backup of that.
func (c *confirmed) moveIfCopy(store string, position connector.RecordID) {
	if c.Store != "" && position != (connector.RecordID{}) && position.Index >= c.First {
		c.Store = store
	}
}

// confirmations is an owner's copy of confirmed. It is safe for concurrent use.
type confirmations struct {
	mu    sync.Mutex
	value confirmed
}

func (c *confirmations) get() confirmed {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value
}

func (c *confirmations) update(change func(*confirmed)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.value)
}

// confirmedKey begins a note in the replicated state that has both confirmed and the connector's
// text. If that text is a JSON object, the whole note is one too, so release 0.6.0 can read it.
const confirmedKey = `{"$confirmed":`

// joinNote returns the note with both parts.
func joinNote(c confirmed, text string) string {
	if c.Store == "" {
		return text
	}

	encoded, _ := json.Marshal(c) // none of these types can fail
	if strings.HasPrefix(text, `{"`) {
		return confirmedKey + string(encoded) + "," + text[1:]
	}
	return confirmedKey + string(encoded) + "}" + text
}

// splitNote is the inverse of joinNote.
func splitNote(note string) (c confirmed, text string) {
	rest, joined := strings.CutPrefix(note, confirmedKey)
	encoded, rest, _ := strings.Cut(rest, "}") // no field can contain a brace
	if !joined || json.Unmarshal([]byte(encoded+"}"), &c) != nil {
		return confirmed{}, note
	}

	if members, isObject := strings.CutPrefix(rest, ","); isObject {
		return c, "{" + members
	}
	return c, strings.TrimPrefix(rest, "}")
}

// Get implements connector.Note.
func (o *owner) Get() string {
	_, text := splitNote(o.state().Note)
	return text
}

// Set implements connector.Note.
func (o *owner) Set(ctx context.Context, text string) error {
	if !pace.Send(ctx, o.noting, struct{}{}) {
		return ctx.Err()
	}
	defer func() { <-o.noting }()

	stored, _ := splitNote(o.state().Note)
	note := joinNote(stored, text)
	if len(note) > command.MaxBridgeNote {
		return errLongNote
	}

	cmd := &command.SteerBridge{Name: o.spec.Name, Action: command.Remember, Term: o.term, Note: note}
	outcome, _ := o.bridges.order(ctx, cmd) // fails only when ctx ends, or this node is deposed

	switch outcome {
	case effect.Applied:
		return nil
	case effect.Full:
		return ErrMemory
	}
	return cmp.Or(ctx.Err(), errDeposed)
}

// storeConfirmed stores what the remote system has confirmed, if that has changed, together with a
// position that was read before. It reports whether it has done so, which also renews the lease.
func (o *owner) storeConfirmed(ctx context.Context, position uint64) bool {
	if !o.plan.Traits.Commits || !pace.Send(ctx, o.noting, struct{}{}) {
		return false
	}
	defer func() { <-o.noting }()

	stored := o.state().Note
	_, text := splitNote(stored)
	note := joinNote(o.confirmations.get(), text)
	if note == stored || len(note) > command.MaxBridgeNote {
		return false
	}
	return o.steer(ctx, command.SteerBridge{Action: command.Remember, Term: o.term, Index: position, Note: note})
}
