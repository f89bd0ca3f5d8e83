package replica

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

// tree is the Merkle tree over the stream. It has a leaf for each transaction that was applied at
// level.Receipts or above.
type tree struct {
	recordState
	leaf.Tree

	// The following fields are not replicated.
	event event.ID // the event that carries the current transaction
	entry leaf.Entry
}

func (*tree) appendKey(dst []byte) []byte     { return append(dst, recordTree) }
func (t *tree) appendValue(dst []byte) []byte { return t.Edge().Append(dst) }

func (l *loader) tree() record {
	m := l.machine
	edge := m.tree.Edge()
	rest, err := edge.Decode(l.Rest)
	l.Rest = rest

	l.require(level.Receipts)
	l.check(err == nil, "malformed edge of the Merkle tree")
	l.check(edge.Size > 0, "an empty Merkle tree is stored")
	l.check(edge.Size <= m.index, "the Merkle tree has more leaves than the stream has transactions")
	return &m.tree
}

// Enter tells the state machine which event carries the transactions that follow.
func (m *Machine) Enter(id event.ID) {
	m.tree.event = id
	m.expectation = expectation{}
}

// Tree returns the right edge of the tree over the stream: the hashes that are needed to add leaves
// and to compute the root. Its last leaf belongs to the last applied transaction.
func (m *Machine) Tree() merkle.Edge { return *m.tree.Edge() }

// TreeHead returns the index range and root hash of the tree over the stream.
func (m *Machine) TreeHead() leaf.Head { return leaf.HeadOf(m.tree.Edge(), m.index) }

// keptItems is the largest capacity of tree.entry that is kept for reuse.
const keptItems = 64

// add adds the leaf of a transaction.
func (t *tree) add(res *Result) {
	// A sender below level.Receipts sends no salt; derive it from event ID bytes that clients
	// never see.
	if res.salt == (leaf.Salt{}) {
		res.salt = deriveSalt(leaf.Salt(t.event[16:]), res.Index)
	}
	res.Entry(&t.entry)
	t.Add(&t.entry)
	if cap(t.entry.Items) > keptItems {
		t.entry.Items = nil
	}
}

// Entry converts the result to its entry of the stream. It reuses the memory of e.Items, and the
// items refer to the messages' bytes.
func (r *Result) Entry(e *leaf.Entry) {
	clear(e.Items)
	e.Time = r.Time + r.Gaps
	e.Gaps = r.Gaps
	e.Event = r.Event
	e.Items = e.Items[:0]
	messages := uint32(0)
	for i := range r.Effects {
		effect := &r.Effects[i]
		kind := itemKinds[effect.Kind]
		if kind == 0 {
			continue
		}
		e.Items = append(e.Items, leaf.Item{})
		it := &e.Items[len(e.Items)-1]
		it.Kind = kind
		it.Node = effect.Conn.Node
		it.ClientID = effect.ClientID
		it.User = effect.User
		if m := effect.Message; kind == leaf.Message {
			it.Number = messages
			it.Salt = r.salt
			it.Topic = m.Topic
			it.Properties = m.Properties
			it.Payload = m.Payload
			it.QoS = m.QoS
			it.Retain = m.Retain
			it.HasExpiry = m.HasExpiry
			it.Expiry = m.Expiry
			messages++
		}
	}
	if messages < 2 {
		return
	}

	// A receipt reveals the salt (see saltMark) of its message, so each message needs its own salt.
	for i := range e.Items {
		if it := &e.Items[i]; it.Kind == leaf.Message {
			it.Salt = deriveSalt(r.salt, uint64(it.Number))
		}
	}
}

// itemKinds gives the kind of item for each kind of effect that an entry records.
var itemKinds = [256]leaf.Kind{
	Deliver:    leaf.Message,
	Connected:  leaf.Connected,
	Superseded: leaf.Superseded,
	Ended:      leaf.Ended,
	Dismissed:  leaf.Dismissed,
}

// saltMark precedes the salt of a transaction: random bytes that keep a short payload from being
// guessed from its hash. No header starts with it, because incarnations count from 1.
const saltMark = 0

// AppendSalt appends the 16 random bytes that may precede a Header from level.Receipts on.
func AppendSalt(dst []byte, high, low uint64) []byte {
	dst = append(dst, saltMark)
	dst = binary.BigEndian.AppendUint64(dst, high)
	return binary.BigEndian.AppendUint64(dst, low)
}

// salt reads the salt before a Header. It returns zeros if there is none.
func (d *decoder) salt() (s leaf.Salt) {
	if len(d.Rest) > len(s) && d.Rest[0] == saltMark {
		s = leaf.Salt(d.Rest[1:])
		d.Rest = d.Rest[1+len(s):]
	}
	return s
}

// deriveSalt derives the nth salt from a secret. No derived salt reveals the secret or
// another salt.
func deriveSalt(secret leaf.Salt, n uint64) leaf.Salt {
	b := make([]byte, 0, len(secret)+8)
	b = append(b, secret[:]...)
	b = binary.BigEndian.AppendUint64(b, n)
	sum := sha256.Sum256(b)
	return leaf.Salt(sum[:])
}
