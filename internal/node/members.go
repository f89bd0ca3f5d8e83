package node

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/replica"
)

// Lists returns the members of all epochs, those of the present one last.
func (n *Node) Lists() []*membership.List { return n.lists }

// List returns the present members.
func (n *Node) List() *membership.List { return n.list }

// member reports whether this node is in the list. Otherwise it is a learner, or has left.
func (n *Node) member() bool { return n.cfg.Self >= 0 }

// learner reports whether this node has never been a member.
func (n *Node) learner() bool { return !n.member() && !n.left }

// number returns this node's number, or -1 if it is no member.
func (n *Node) number() int {
	if !n.member() {
		return -1
	}
	return n.list.Members[n.cfg.Self].Number
}

// early reports whether the node knows that the cluster has gone on to a later list.
func (n *Node) early() bool {
	e := n.cfg.Expected
	return e != nil && (e.Number > n.list.Number+1 || e.Number > n.list.Number && !n.cfg.Proposed)
}

// wasMember reports whether the key has left the cluster.
func (n *Node) wasMember(key *ecdsa.PublicKey) bool {
	return n.list.Find(key) < 0 && slices.ContainsFunc(n.lists, func(l *membership.List) bool { return l.Find(key) >= 0 })
}

// clusterTime returns what the consensus time would be if something were ordered now.
func (n *Node) clusterTime() int64 { return n.cfg.Now() + n.cfg.Clock.Ahead() }

// livePoll returns the poll without what has lapsed, though the cluster may be idle.
func (n *Node) livePoll() *membership.Poll { return n.poll.Load().At(n.clusterTime()) }

// watchPoll publishes the machine's poll. Once a list is decided it keeps rounds going up to the last one.
func (n *Node) watchPoll(m *replica.Machine) {
	p := m.Poll()
	if n.poll.Swap(p) != p {
		n.change.news.raise()
	}
	if p.Decided != nil && n.member() {
		n.nudge()
	}
}

// ErrLevel means that the machine's level is too low for a change of members.
var ErrLevel = fmt.Errorf("members can change from machine level %d on; see foxmq level", membership.Level)

// mayApprove returns why this node cannot approve the list, or withdraw its approval if that is nil.
func (n *Node) mayApprove(l *membership.List) error {
	switch {
	case n.outside() != "" || !n.Restored():
		return fmt.Errorf("this node takes no part: %s", cmp.Or(n.outside(), "starting"))
	case n.Level() < membership.Level:
		return ErrLevel
	case l == nil:
		return nil
	}
	for _, m := range l.Members {
		if n.wasMember(m.Key) {
			return fmt.Errorf("member %d has the key of a former member; it needs a new one", m.Number)
		}
	}
	return l.Follows(n.list)
}

// Approve submits the operator's word for a list, which holds so long, and returns when that is ordered. Nil withdraws it. A
// list that the others have decided on already counts as approved.
func (h *Host) Approve(ctx context.Context, l *membership.List, lasts time.Duration) error {
	n := h.Node()
	if l != nil && n.decided(l) {
		return nil
	}
	if err := n.mayApprove(l); err != nil {
		return err
	}
	r, err := n.order(ctx, &replica.Approve{List: l, Until: n.clusterTime() + int64(lasts)})
	switch {
	case l != nil && h.Node().decided(l):
		return nil
	case err != nil:
		return err
	case r.outcome != replica.Applied:
		return errors.New("too late: a list has been decided, or the approval has lapsed")
	}
	return nil
}

// decided reports whether the list is the present one, or the next.
func (n *Node) decided(l *membership.List) bool {
	known := cmp.Or(n.poll.Load().Decided, n.list)
	return known.Digest() == l.Digest()
}

// listStatus returns how the list stands.
func (n *Node) listStatus() membership.Status { return n.livePoll().Status(n.list, n.notSwitched()) }

// outside returns why a node takes no part in the present list whatever its driver says, or "".
func (n *Node) outside() string {
	switch {
	case n.left:
		return fmt.Sprintf("removed by list %d; handing the state over to its members", n.list.Number)
	case n.early():
		return fmt.Sprintf("at list %d; waiting for a member of list %d of the address book", n.list.Number, n.cfg.Expected.Number)
	case n.learner() && n.connected.Load() == 0:
		return "newcomer; no member lets it in yet, see foxmq members"
	case n.learner():
		return "newcomer; following the cluster until its list is decided"
	case n.bare() && n.list.Number > 1:
		return fmt.Sprintf("waiting for a member with the state of list %d", n.list.Number)
	}
	return ""
}
