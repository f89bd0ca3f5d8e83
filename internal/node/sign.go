package node

import (
	"crypto/ecdsa"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A lone member signs an event only when somebody will check it: in a feed, in a served log, in a
// checkpoint's base, and at the start of a log segment. A signature is deterministic and not part
// of the ID, so the result is the one that signing at once would have given. Events of other nodes
// are verified when they arrive, so an event without a signature is always this node's own.

// sign signs an event that the driver has just made, unless that can wait.
func (n *Node) sign(e *event.Event) error {
	n.graph.Seen(e)
	n.pool.Packed(e.ID())
	if n.signsLate() {
		return nil
	}
	return e.Sign(n.cfg.Key)
}

// signsLate reports whether no other node is known to read this node's events. The level keeps
// older programs from opening the log, which they would serve as it is.
func (n *Node) signsLate() bool {
	return n.lone() && n.Level() >= level.LateSignatures && !n.role.feedsOthers()
}

// lone reports whether this node is the only member.
func (n *Node) lone() bool { return len(n.peers) == 1 && n.member() }

// signed returns the event with its signature. That may be a copy, since others read the event.
func signed(e *event.Event, key *ecdsa.PrivateKey) *event.Event {
	if e.IsSigned() {
		return e
	}

	clone := *e
	_ = clone.Sign(key) // fails only with an unusable key, and calibratePace then stops the node
	return &clone
}

// encodeBase encodes a snapshot for the disk, from where peers and backups get it.
func (n *Node) encodeBase(s *driver.Snapshot) []byte {
	sign := func(e *event.Event) *event.Event { return signed(e, n.cfg.Key) }

	base := *s
	base.Events = container.Map(s.Events, sign)
	base.Last = container.Map(s.Last, sign)
	return base.Append(nil)
}

// A peer may ask for the same log again and again, so signing it pauses. That leaves it about the
// rate at which the peer can verify.
const (
	signedAtOnce = 100
	signingPause = 10 * time.Millisecond
)

// logSigner signs the records of a log that is being served.
type logSigner struct {
	node  *Node
	count int
}

// sign returns a record with its event's signature.
func (s *logSigner) sign(record []byte) ([]byte, error) {
	n := s.node
	if !n.lone() { // the log begins anew with each list of members
		return record, nil
	}
	e, _, err := event.Decode(record, n.domain)
	if err != nil || e.IsSigned() {
		return record, err
	}

	s.count++
	if s.count%signedAtOnce == 0 {
		time.Sleep(signingPause)
	}
	return signed(e, n.cfg.Key).Append(nil), nil
}

// logRecord returns an event as a record for the log.
func (n *Node) logRecord(e *event.Event) store.Record {
	if e.IsSigned() {
		return e
	}
	return unsignedEvent{e, n.cfg.Key}
}

// unsignedEvent is a record that the log can have signed.
type unsignedEvent struct {
	*event.Event
	key *ecdsa.PrivateKey
}

var _ store.UnsignedRecord = unsignedEvent{}

// Signed implements store.UnsignedRecord.
func (u unsignedEvent) Signed() store.Record { return signed(u.Event, u.key) }
