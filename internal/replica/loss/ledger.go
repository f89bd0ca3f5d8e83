package loss

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// The kinds of owners.
const (
	Queue  = "queue"
	Client = "client"
	Group  = "shared subscription"
	Bridge = "bridge"
	Pool   = "pool" // a limited resource; the owner of requests that were refused because of a user's share or quota
)

// Owner identifies the recipient of dropped messages, or the sender if there is no recipient.
// Clients choose these names, so they must be escaped wherever they are shown.
type Owner struct {
	Kind string `json:"kind" jsonschema:"queue, client, shared subscription, bridge or pool"`
	Name string `json:"name" jsonschema:"the name, client id or filter; a long one is cut off"`
	User string `json:"user,omitzero" jsonschema:"the client's user"`
}

// String returns a text such as `client "truck-7" of user "fleet"`.
func (o Owner) String() string {
	if o.User != "" {
		return fmt.Sprintf("%s %q of user %q", o.Kind, o.Name, o.User)
	}
	return fmt.Sprintf("%s %q", o.Kind, o.Name)
}

// Drop says that some messages of one owner were dropped.
type Drop struct {
	Reason Reason
	Owner  Owner
	Count  uint64
}

// Bounds of a Ledger.
const (
	MaxOwners = 16  // owners that are listed for each reason
	maxName   = 128 // characters to which a longer name is cut
)

// Total is a node's count of the messages that were dropped for one reason.
type Total struct {
	Reason string    `json:"reason"`
	Count  uint64    `json:"count" jsonschema:"how many messages were dropped, including those of owners that are not listed"`
	Last   time.Time `json:"last,omitzero" jsonschema:"when the last one was dropped"`
	Owners []Tally   `json:"owners,omitzero" jsonschema:"the queues, clients and others that have lost messages most recently, the latest first"`

	// SinceStart is the part of Count that was dropped since the node's start. A metric that began
	// above 0 would look like new losses.
	SinceStart uint64 `json:"-"`
}

// Tally is one owner's part of a Total. A Total lists only the latest MaxOwners owners; an owner
// that drops out loses its count.
type Tally struct {
	Owner
	Count uint64    `json:"count"`
	Last  time.Time `json:"last"`

	Earlier bool `json:"-"` // the owner has lost nothing since the node's start
}

// Position identifies a transaction of the stream. An index alone does not, since a restore or a
// power loss makes the cluster use indexes again.
type Position struct {
	Index uint64 `json:"index"`
	Time  int64  `json:"time"` // steady time, in ns
}

// Transaction is what an applied transaction means for a Ledger.
type Transaction struct {
	Position
	Drops      []Drop
	NewSession string // the client whose persistent session it has begun, if any
	Replayed   bool   // an earlier run of the node has applied it
}

// Ledger counts dropped messages by reason and owner. The zero value is empty. It is safe for
// concurrent use.
type Ledger struct {
	// Observe gets the drops that are given to Add or Notify, except refusals. It must be set before
	// the first use, or be nil. It must not block.
	Observe func(Drop)

	mu     sync.Mutex
	totals [len(descriptions)]Total
	local  [len(descriptions)]Total // without owners, and only of this run

	sessions sessionCounts
	counted  Position                  // the last transaction that Apply has counted
	logged   [len(descriptions)]uint64 // see TakeUnlogged
	unsaved  Change
}

// Add counts messages that this node alone has dropped at the given time.
func (l *Ledger) Add(d Drop, at time.Time) {
	if d.Count == 0 {
		return
	}
	l.Notify(d)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.count(d, at, false)
	l.local[d.Reason] = Total{Reason: d.Reason.String(), Count: l.local[d.Reason].Count + d.Count, Last: at}
}

// Local returns a total without owners for each reason that was given to Add.
func (l *Ledger) Local() []Total {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.local[:]), func(t Total) bool { return t.Count == 0 })
}

// Notify passes a drop to Observe, without counting it.
func (l *Ledger) Notify(d Drop) {
	if l.Observe != nil && d.Count > 0 && !d.Reason.Describe().Refusal {
		l.Observe(d)
	}
}

// Apply counts the messages that the state machine has dropped at the given time, as every node does.
// It ignores a transaction that it has counted before, so a node may apply the stream again.
func (l *Ledger) Apply(tx *Transaction, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if tx.Index <= l.counted.Index && tx.Time <= l.counted.Time {
		return
	}
	l.counted = tx.Position

	for _, d := range tx.Drops {
		l.count(d, at, tx.Replayed)
		if d.Owner.Kind == Client && d.Reason.HitsSession() {
			l.sessions.add(sessionKey(d.Owner.Name), d.Count)
		}
	}

	if tx.NewSession == "" {
		return
	}
	if key := sessionKey(tx.NewSession); l.sessions.get(key) > 0 {
		l.sessions.remove(key)
		l.noteChange(Minor)
	}
}

// Rewind makes Apply count all transactions after an index. After a restore, they may have earlier
// times than those that they replace, if the clocks were ahead.
func (l *Ledger) Rewind(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if index < l.counted.Index {
		l.counted.Index = index
		l.noteChange(Major)
	}
}

// count adds a drop to its total. The caller holds l.mu.
func (l *Ledger) count(d Drop, at time.Time, earlier bool) {
	if d.Count == 0 {
		return
	}
	l.noteChange(Minor)
	if description := d.Reason.Describe(); description.Fault && !description.Refusal {
		l.noteChange(Major)
	}

	t := &l.totals[d.Reason]
	t.Count += d.Count
	if !earlier {
		t.SinceStart += d.Count
	}
	if at.After(t.Last) {
		t.Last = at
	}

	owner := Owner{d.Owner.Kind, shorten(d.Owner.Name), shorten(d.Owner.User)}
	tally := Tally{Owner: owner, Count: d.Count, Last: at, Earlier: earlier}
	if i := slices.IndexFunc(t.Owners, func(known Tally) bool { return known.Owner == owner }); i >= 0 {
		tally.Count += t.Owners[i].Count
		t.Owners = slices.Delete(t.Owners, i, i+1)
	}
	t.Owners = slices.Insert(t.Owners[:min(len(t.Owners), MaxOwners-1)], 0, tally)
}

func shorten(name string) string {
	if len(name) <= maxName {
		return name
	}
	return fmt.Sprintf("%.*s", maxName, name)
}

// Snapshot returns one total for each reason, in the order of Reasons. It includes reasons that
// have not occurred.
func (l *Ledger) Snapshot() []Total {
	l.mu.Lock()
	defer l.mu.Unlock()

	totals := make([]Total, len(l.totals))
	for i := range totals {
		totals[i] = l.total(Reason(i))
	}
	return totals
}

// total returns a copy of a reason's total. The caller holds l.mu.
func (l *Ledger) total(reason Reason) Total {
	t := l.totals[reason]
	t.Reason = reason.String()
	t.Owners = slices.Clone(t.Owners)
	return t
}
