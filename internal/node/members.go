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

// Lists returns the list of members of each epoch, the current one last.
func (n *Node) Lists() []*membership.List { return n.lists }

// List returns the current members.
func (n *Node) List() *membership.List { return n.list }

// member reports whether this node is in the list. Otherwise it is a learner, or has left.
func (n *Node) member() bool { return n.cfg.Self >= 0 }

// learner reports whether this node is a newcomer: it follows the cluster, and has never been a member.
func (n *Node) learner() bool { return !n.member() && !n.left }

// number returns this node's member number, or -1 if it is not a member.
func (n *Node) number() int {
	if !n.member() {
		return -1
	}
	return n.list.Members[n.cfg.Self].Number
}

// listIsOld reports whether the address book says that the cluster has moved on to a later list than this node's.
func (n *Node) listIsOld() bool {
	e := n.cfg.Expected
	return e != nil && (e.Number > n.list.Number+1 || e.Number > n.list.Number && !n.cfg.Proposed)
}

// wasMember reports whether the key has left the cluster.
func (n *Node) wasMember(key *ecdsa.PublicKey) bool {
	return n.list.Find(key) < 0 && slices.ContainsFunc(n.lists, func(l *membership.List) bool { return l.Find(key) >= 0 })
}

// clusterTime returns what the consensus time would be if something were ordered now.
func (n *Node) clusterTime() int64 { return n.cfg.Now() + n.cfg.Clock.Ahead() }

// currentPoll returns the pending approvals of the next list, without those that have expired. It uses this node's clock, because
// consensus time stands still in an idle cluster.
func (n *Node) currentPoll() *membership.Poll { return n.poll.Load().At(n.clusterTime()) }

// watchPoll publishes the state machine's approvals of the next list. Once a list is decided, it submits ticks, so that the graph
// reaches its last round.
func (n *Node) watchPoll(m *replica.Machine) {
	p := m.Poll()
	if n.poll.Swap(p) != p {
		n.switcher.news.raise()
	}
	if p.Decided != nil && n.member() {
		n.submitTick()
	}
}

// ErrLevel means that the state machine's level is too low for a change of members.
var ErrLevel = fmt.Errorf("members can change from machine level %d on; see foxmq level", membership.Level)

// mayApprove returns why this node cannot approve the list, or nil if it can. A nil list stands for withdrawing the approval.
func (n *Node) mayApprove(l *membership.List) error {
	switch {
	case n.whyOutside() != "" || !n.Restored():
		return fmt.Errorf("this node takes no part: %s", cmp.Or(n.whyOutside(), "starting"))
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

// Approve submits the operator's approval of a list, valid for the duration lasts, and waits until it is ordered. A nil list
// withdraws the approval. A list that is already decided counts as approved.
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

// decided reports whether the list is the current one, or the next.
func (n *Node) decided(l *membership.List) bool {
	known := cmp.Or(n.poll.Load().Decided, n.list)
	return known.Digest() == l.Digest()
}

// listStatus describes the current list of members and the proposals for the next one.
func (n *Node) listStatus() membership.Status { return n.currentPoll().Status(n.list, n.notSwitched()) }

// whyOutside returns why the list of members keeps this node from taking part, whatever its driver's state, or "".
func (n *Node) whyOutside() string {
	switch {
	case n.left:
		return fmt.Sprintf("removed by list %d; handing the state over to its members", n.list.Number)
	case n.listIsOld():
		return fmt.Sprintf("at list %d; waiting for a member of list %d of the address book", n.list.Number, n.cfg.Expected.Number)
	case n.learner() && n.connected.Load() == 0:
		return "newcomer; no member lets it in yet, see foxmq members"
	case n.learner():
		return "newcomer; following the cluster until its list is decided"
	case n.lacksState() && n.list.Number > 1:
		return fmt.Sprintf("waiting for a member with the state of list %d", n.list.Number)
	}
	return ""
}
