package recovery

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// HowToFound is the end of the Reason while the node waits for members that are not connected.
const HowToFound = "; start every member, or see foxmq found --help"

// AllLost is the start of the Reason when the cluster had data and no member has any left.
const AllLost = "all members have lost their data"

// AwaitsFound is the start of the Reason when the operator has given up members on this node, but not yet on all others.
const AwaitsFound = "waiting for foxmq found on "

// askOthers is the end of the Reason when this node cannot tell why the members' states differ.
const askOthers = "; if this lasts, see foxmq health on the others"

// Reason returns what keeps a node with that driver status from making events, or "".
func (a *Coordinator) Reason(p *driver.Status) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(p.Absent) > 0 {
		return cmp.Or(a.mismatch(p), "waiting for "+a.name(p.Absent)+" to found the cluster"+HowToFound)
	}
	return a.reason()
}

// reason returns why the node waits for recovery, or "". The caller holds mu.
func (a *Coordinator) reason() string {
	switch p := a.cfg.Node.DriverStatus(); {
	case !a.report.Waits:
		return ""
	case p != nil && a.mismatch(p) != "":
		return a.mismatch(p)
	case p != nil && a.hasNothing(p):
		return a.lostAll(p)
	}
	if unasked := a.rules.Unasked(a.cfg.Now()); len(unasked) > 0 {
		return AwaitsFound + a.name(unasked)
	}
	const why = "waiting for %s: too many members have lost events that they signed"
	if away := a.away(); len(away) > 0 {
		return fmt.Sprintf(why+HowToFound, a.name(away))
	}
	if apart := a.rules.Awaited(a.cfg.Now()); len(apart) > 0 && len(apart) <= a.members.Faulty() {
		return fmt.Sprintf(why+askOthers, a.name(apart)+" to catch up")
	}
	return fmt.Sprintf(why+askOthers, "all members to catch up")
}

// lostAll returns the reason for a node that knows of no member with data; an operator may be able to restore some. It returns ""
// until all members have reported that they have none.
func (a *Coordinator) lostAll(p *driver.Status) string {
	if len(p.Absent) > 0 {
		return ""
	}
	if seeds := a.groupByBackup(p); len(seeds.same) > 0 {
		return "waiting for the state of " + a.name(seeds.same) + ", restored from a backup"
	}
	const remedy = "; restore it or a backup on all nodes, or run foxmq found to start empty"
	if a.cfg.Past != "" {
		return fmt.Sprintf(AllLost+": node %d's was in %s"+remedy, a.cfg.List.Members[a.cfg.Self].Number, a.cfg.Past)
	}
	return AllLost + remedy
}

// logReason logs the reason whenever it changes. The caller holds mu.
func (a *Coordinator) logReason() {
	reason := a.reason()
	if reason != "" && reason != a.lastLogged {
		why, remedy, found := strings.Cut(reason, "; ")
		hint := zap.Skip()
		if found {
			hint = zap.String("hint", remedy)
		}
		a.cfg.Logger.Warn(why, hint)
	}
	a.lastLogged = reason
}

// away returns the peers that are not connected.
func (a *Coordinator) away() (members []int) {
	if p := a.cfg.Node.DriverStatus(); p != nil {
		for member := range p.Peers {
			if member != a.cfg.Self && !p.Peers[member].Connected {
				members = append(members, member)
			}
		}
	}
	return members
}

// name returns text such as "members 1, 2" for the members in these slots.
func (a *Coordinator) name(slots []int) string {
	members := a.cfg.List.Numbers(slots)
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = strconv.Itoa(m)
	}
	if len(members) == 1 {
		return "member " + names[0]
	}
	return "members " + strings.Join(names, ", ")
}
