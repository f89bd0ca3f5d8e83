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
	p := n.driverStatus.Load()
	switch disk, fetched := n.diskErr.Load(), n.progress.Load(); {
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
	case n.whyOutside() != "":
		return false, n.whyOutside()
	case p.Err != nil:
		return false, "ordering has stopped: " + p.Err.Error()
	case p.State == driver.Doubled:
		return false, keyInUse
	case len(p.Absent) > 0 || n.recovery.Waits():
		return false, n.recovery.Reason(p)
	case int(n.connected.Load())+1 < n.quorum:
		return false, "no quorum"
	case !takesPart(p.State):
		return false, stateName(p.State)
	}
	return n.keepsUp(p.State)
}

// keepsUp checks the remaining conditions of Ready for a node that takes part: it keeps up, and its transactions are ordered.
func (n *Node) keepsUp(s driver.State) (ready bool, reason string) {
	proved := n.proof.holds() || !n.cfg.Prove
	switch waits := n.oldestWait(); {
	case n.lagTime() > readyPatience, s == driver.Behind && !proved:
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
