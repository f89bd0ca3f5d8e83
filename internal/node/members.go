package node

import (
	"cmp"
	"crypto/ecdsa"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/membership"
)

// Lists returns the list of members of each epoch (each hashgraph that the cluster has had), the
// current one last.
func (n *Node) Lists() []*membership.List { return n.lists }

// List returns the current members.
func (n *Node) List() *membership.List { return n.list }

// member reports whether this node is in the current list of members. Otherwise it is a follower,
// is still joining (see learner), or has been removed.
func (n *Node) member() bool { return n.cfg.Self >= 0 }

// learner reports whether this node is a newcomer: it applies the members' events without making
// any, and has never been a member.
func (n *Node) learner() bool { return n.number() < 0 && !n.left }

// number returns the number under which the state knows this node, or -1 if it is neither a member
// nor a follower. Only a member also has a slot, Config.Self.
func (n *Node) number() int {
	if !n.member() {
		return cmp.Or(n.cfg.Follower, -1)
	}
	return n.list.Members[n.cfg.Self].Number
}

// listIsOld reports whether the address book says that the cluster has moved on to a later list
// than this node's.
func (n *Node) listIsOld() bool {
	e := n.cfg.Expected
	return e != nil && (e.Number > n.list.Number+1 || e.Number > n.list.Number && !n.cfg.Proposed)
}

// wasMember reports whether the member with that key has left the cluster.
func (n *Node) wasMember(key *ecdsa.PublicKey) bool {
	return n.list.Find(key) < 0 &&
		slices.ContainsFunc(n.lists, func(l *membership.List) bool { return l.Find(key) >= 0 })
}

// clusterTime returns what the steady time would be if something were ordered now.
func (n *Node) clusterTime() int64 { return n.cfg.Now() + n.cfg.Clock.SteadyAhead() }

// whyOutside returns why this node cannot take part in consensus because of a change of members or
// an unusable state, or "" if there is no such reason.
func (n *Node) whyOutside() string {
	const replacing = "waiting for a member's state to replace its own: "
	switch {
	case n.unloadable() && n.member():
		return replacing + n.cfg.Unusable.Error() + "; " + unloadableWayOut
	case n.unusable():
		return replacing + n.cfg.Unusable.Error()
	case n.left:
		return fmt.Sprintf("removed by list %d; handing the state over to its members", n.list.Number)
	case n.listIsOld():
		return fmt.Sprintf("at list %d; waiting for a member of list %d of the address book",
			n.list.Number, n.cfg.Expected.Number)
	case n.learner() && n.connected.Load() == 0:
		return "newcomer; no member lets it in yet, see foxmq members"
	case n.learner():
		return "newcomer; following the cluster until its list is decided"
	case n.lacksState() && n.list.Number > 1:
		return fmt.Sprintf("waiting for a member with the state of list %d", n.list.Number)
	}
	return ""
}
