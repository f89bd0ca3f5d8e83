package node

import (
	"slices"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// livingLag is how many of this node's events a distant member may have missed, and still count as living.
const livingLag = 64

// lastReached has, for each slot, the number of this node's latest event when it last reached that
// member, directly or through a peer. A member whose events descend from a later one is further
// away, but runs.
type lastReached [event.MaxMembers]atomic.Uint64

func (n *Node) trackReached(s *driver.Status) {
	for slot := range s.Peers {
		if s.State != driver.Active || n.reachesAnyhow(s, slot) {
			n.lastReached[slot].Store(s.Own)
		}
	}
}

// reachesAnyhow reports whether this node reaches a member directly or through a peer.
func (n *Node) reachesAnyhow(s *driver.Status, slot int) bool {
	relays := n.relays.Load()
	if s.Peers[slot].Connected || relays == nil {
		return s.Peers[slot].Connected
	}

	for _, members := range *relays {
		if slices.Contains(members, n.list.Members[slot].Number) {
			return true
		}
	}
	return false
}

// Living returns the numbers of the members that this node hears from, and of the started followers,
// ascending. It does not wait.
func (h *Host) Living() (numbers []int) {
	n := h.Node()
	if s := n.driverStatus.Load(); s != nil {
		for slot, p := range s.Peers {
			heard := p.Lag < livingLag && s.Own-p.Lag > n.lastReached[slot].Load()
			if slot != n.cfg.Self && (heard || n.reachesAnyhow(s, slot)) {
				numbers = append(numbers, n.list.Members[slot].Number)
			}
		}
	}

	for _, f := range h.applied.Followers.Load().Followers {
		if f.Started {
			numbers = append(numbers, f.Number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// NodeKey returns the key of a present member or an admitted follower. It does not wait.
func (h *Host) NodeKey(number int) (key follower.Key, ok bool) {
	list := h.Node().List()
	if slot := list.Slot(number); slot >= 0 {
		return follower.KeyOf(list.Members[slot].Key), true
	}

	f, ok := h.applied.Followers.Load().ByNumber(number)
	return f.Key, ok
}

// Feeder returns the number of the member that feeds this follower, or -1.
func (h *Host) Feeder() int {
	if h.relay == nil {
		return -1
	}
	return h.relay.Feeder()
}
