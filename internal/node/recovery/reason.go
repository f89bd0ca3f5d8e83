package recovery

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/util/container"
)

// HowToFound is the end of the text that Reason returns while the node waits for members that are
// not connected.
const HowToFound = "; start every member, or see foxmq found --help"

// AwaitsFounders is the end of that text if the members are needed to found the cluster.
const AwaitsFounders = " to found the cluster" + HowToFound

// AllLost is the start of the text that Reason returns when the cluster had data and no member has
// any left.
const AllLost = "all members have lost their data"

// AwaitsFound is the start of the text that Reason returns when the operator has run "foxmq found"
// on this node, to go on without missing members, but has not yet run it on all other nodes.
const AwaitsFound = "waiting for foxmq found on "

// HowToRecover is the way out if the members have different states, and cannot choose one.
const HowToRecover = "if this lasts, stop all nodes, and run foxmq members recover on one"

// loneRecovery is the text that Reason returns while the only member begins a new epoch.
const loneRecovery = "starting again from its data, which is a copy or lacks its last events"

// askOthers is the end of the text that Reason returns when this node cannot tell why the members'
// states differ.
const askOthers = "; if this lasts, see foxmq health on the others"

// tryEach is the end of that text when all members have the same state, but their seals differ. A faulty
// member has then told each of them another random value, and none can tell which member that is.
const tryEach = "; if this lasts, stop one member at a time, and run foxmq found on the others"

// answerPatience is how long, in ns, a node that has lost its data gives no advice about founding.
// Its cluster probably exists, and the members have only not answered yet.
const answerPatience = int64(5 * time.Second)

// Reason explains to an operator why a node with the given driver status makes no events. It
// returns "" if the node is not waiting.
func (c *Coordinator) Reason(p *driver.Status) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(p.Absent) > 0 && c.quietUntil != 0 && c.cfg.Now() < c.quietUntil {
		return cmp.Or(c.mismatch(p), "waiting for "+c.name(p.Absent)+" to answer")
	}
	if len(p.Absent) > 0 {
		return cmp.Or(c.mismatch(p), "waiting for "+c.name(p.Absent)+AwaitsFounders)
	}
	return c.reason()
}

// reason returns why the node waits for recovery, or "". The caller holds mu.
func (c *Coordinator) reason() string {
	switch p := c.cfg.Node.DriverStatus(); {
	case !c.report.Waits:
		return c.whyNotBegun()
	case p != nil && c.mismatch(p) != "":
		return c.mismatch(p)
	case p != nil && c.hasNothing(p):
		return c.lostAll(p)
	}
	if unasked := c.rules.Unasked(c.cfg.Now()); len(unasked) > 0 {
		return AwaitsFound + c.name(unasked)
	}
	if c.members == 1 { // it waits for nobody, and goes on in a moment
		return loneRecovery
	}

	const why = "waiting for %s: too many members have lost events that they signed"
	if away := c.away(); len(away) > 0 {
		return fmt.Sprintf(why+HowToFound, c.name(away))
	}
	if who, remedy := c.disagreement(); remedy != "" {
		return fmt.Sprintf(why+"; %s", who+" to agree on the state", remedy)
	}

	apart := c.rules.Awaited(c.cfg.Now())
	unsealed := c.rules.Unsealed(c.cfg.Now())
	switch {
	case len(apart) > 0 && len(apart) <= c.members.Faulty():
		return fmt.Sprintf(why+askOthers, c.name(apart)+" to catch up")
	case len(apart) > 0 || len(unsealed) == 0:
		return fmt.Sprintf(why+askOthers, "all members to catch up")
	case len(unsealed) <= c.members.Faulty():
		return fmt.Sprintf(why+askOthers, c.name(unsealed)+" to sign the state")
	}
	return fmt.Sprintf(why+tryEach, "all members to sign the state")
}

// disagreement says whom the node waits for, and the way out, if the members have computed different
// states from the same rounds. No round is decided during a recovery, so no vote may ever settle that.
// The remedy is "" until all report this node's round, since it would lose the later rounds of a member.
// The caller holds mu.
func (c *Coordinator) disagreement() (who, remedy string) {
	holders := map[[sha256.Size]byte][]int{}
	var all []int
	for member := range c.cfg.List.Members {
		if c.rules.GivenUp(member) {
			continue
		}
		report, known := c.rules.Known(member, c.cfg.Now())
		if !known || report.Round != c.report.Round || report.State == unreported {
			return "", ""
		}
		holders[report.State] = append(holders[report.State], member)
		all = append(all, member)
	}
	if len(holders) < 2 {
		return "", ""
	}

	for _, same := range holders {
		if len(same) >= c.members.Quorum() { // true for one state at most
			rest := c.name(slices.DeleteFunc(all, func(member int) bool { return slices.Contains(same, member) }))
			return rest, "if this lasts, stop " + rest + ", and run foxmq found on the others"
		}
	}
	return "all members", HowToRecover
}

// whyNotBegun returns the reason for a node that has lost events, and cannot tell yet whether too many
// others have. It returns "" for any other node. The caller holds mu.
func (c *Coordinator) whyNotBegun() string {
	unsettled := c.rules.Unsettled(c.cfg.Now())
	if !c.report.Forgotten || c.mayBegin.Load() || len(unsettled) == 0 {
		return ""
	}
	if int(c.members)-len(c.away()) < c.members.Quorum() { // the missing quorum is the cause then
		return ""
	}
	return "waiting for " + c.name(unsettled) + " to check for lost events" + askOthers
}

// lostAll returns the reason for a node that knows of no member with data; an operator may be able
// to restore some. It returns "" until all members have reported that they have none.
func (c *Coordinator) lostAll(p *driver.Status) string {
	if len(p.Absent) > 0 {
		return ""
	}
	if groups := c.groupByBackup(p); len(groups.same) > 0 {
		return "waiting for the state of " + c.name(groups.same) + ", restored from a backup"
	}

	how := "run foxmq found to start empty"
	if c.cfg.HowToStartEmpty != nil {
		how = cmp.Or(c.cfg.HowToStartEmpty(), how)
	}
	remedy := "; restore it or a backup on all nodes, or " + how
	if c.cfg.Past != "" {
		self := c.cfg.List.Members[c.cfg.Self].Number
		return fmt.Sprintf("%s: node %d's was in %s%s", AllLost, self, c.cfg.Past, remedy)
	}
	return AllLost + remedy
}

// logReason logs the reason whenever it changes. The caller holds mu.
func (c *Coordinator) logReason() {
	reason := c.reason()
	if reason != "" && reason != c.lastLogged {
		why, remedy, found := strings.Cut(reason, "; ")
		hint := zap.Skip()
		if found {
			hint = zap.String("hint", remedy)
		}
		c.cfg.Logger.Warn(why, hint)
	}
	c.lastLogged = reason
}

// away returns the peers that are not connected.
func (c *Coordinator) away() (members []int) {
	if p := c.cfg.Node.DriverStatus(); p != nil {
		return container.Indexes(len(p.Peers), func(m int) bool { return m != c.cfg.Self && !p.Peers[m].Connected })
	}
	return nil
}

// name returns text such as "members 1, 2" for the members at these positions in the list.
func (c *Coordinator) name(slots []int) string {
	return membership.Name(c.cfg.List.Numbers(slots))
}
