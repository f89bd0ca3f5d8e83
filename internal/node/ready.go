package node

import (
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// readyPatience is how long a node may be behind, or have none of its transactions ordered, before it is not ready, in ns. Under
// full load both happen briefly, on all nodes at once.
const readyPatience = int64(3 * time.Second)

// Ready reports whether the node serves clients in full, and if not, why not. With Config.Prove, a ready node has applied everything
// that was ordered before it last joined, and the cluster orders what it submits.
func (n *Node) Ready() (ready bool, reason string) {
	p := n.picture.Load()
	switch disk, fetched := n.disk.Load(), n.fetched.Load(); {
	case n.switching():
		return true, ""
	case p == nil && n.replayed.Load() > 0:
		return false, fmt.Sprintf("replaying the log, at index %d", n.replayed.Load())
	case p == nil:
		return false, "starting"
	case disk != nil:
		return false, "disk: " + *disk
	case fetched != nil:
		return false, fmt.Sprintf("catching up, %d %%", fetched.Percent())
	case n.outside() != "":
		return false, n.outside()
	case p.Err != nil:
		return false, "ordering has stopped: " + p.Err.Error()
	case p.State == driver.Doubled:
		return false, keyInUse
	case len(p.Absent) > 0 || n.assembly.Waits():
		return false, n.assembly.Reason(p)
	case int(n.connected.Load())+1 < n.quorum:
		return false, "no quorum"
	case !takesPart(p.State):
		return false, stateName(p.State)
	}
	return n.orders(p.State)
}

// orders checks the remaining conditions of Ready for a node that takes part: it keeps up, and its transactions are ordered.
func (n *Node) orders(s driver.State) (ready bool, reason string) {
	proved := n.proof.holds() || !n.cfg.Prove
	switch waits := n.waits(); {
	case n.lags() > readyPatience, s == driver.Behind && !proved:
		return false, stateName(driver.Behind)
	case waits > readyPatience:
		return false, fmt.Sprintf("nothing was ordered for %d s", waits/int64(time.Second))
	case n.verdict.Load().Withdrawn() != "":
		return false, n.verdict.Load().Withdrawn()
	case !proved, n.levels.rising():
		return false, "joining"
	}
	return true, ""
}
