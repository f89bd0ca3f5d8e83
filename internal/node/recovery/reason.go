package recovery

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// HowToFound ends the reason while the node waits for members that are not connected.
const HowToFound = "; start every member, or see foxmq found --help"

// AllLost is how the reason begins when the cluster had data and no member has any left.
const AllLost = "all members have lost their data"

// AwaitsFound is how the reason begins when the operator has given up members at this node, but not yet at all others.
const AwaitsFound = "waiting for foxmq found on "

// askOthers ends the reason of a node that cannot tell why the members' states differ.
const askOthers = "; if this lasts, see foxmq health on the others"

// Reason returns why a node with that status makes no events though it could, or nothing.
func (a *Assembly) Reason(p *driver.Status) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(p.Absent) > 0 {
		return cmp.Or(a.mismatch(p), "waiting for "+a.name(p.Absent)+" to found the cluster"+HowToFound)
	}
	return a.reason()
}

// reason returns why the members have to agree first, or nothing. The caller holds mu.
func (a *Assembly) reason() string {
	switch p := a.cfg.Node.Picture(); {
	case !a.stand.Waits:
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

// lostAll returns the reason of a node that knows of no member with data, or nothing until all members have reported that they have
// none. An operator may be able to restore some.
func (a *Assembly) lostAll(p *driver.Status) string {
	if len(p.Absent) > 0 {
		return ""
	}
	if seeds := a.seeds(p); len(seeds.same) > 0 {
		return "waiting for the state of " + a.name(seeds.same) + ", restored from a backup"
	}
	const remedy = "; restore it or a backup on all nodes, or run foxmq found to start empty"
	if a.cfg.Past != "" {
		return fmt.Sprintf(AllLost+": node %d's was in %s"+remedy, a.cfg.List.Members[a.cfg.Self].Number, a.cfg.Past)
	}
	return AllLost + remedy
}

// tell logs the reason whenever it changes. The caller holds mu.
func (a *Assembly) tell() {
	reason := a.reason()
	if reason != "" && reason != a.told {
		why, remedy, found := strings.Cut(reason, "; ")
		hint := zap.Skip()
		if found {
			hint = zap.String("hint", remedy)
		}
		a.cfg.Logger.Warn(why, hint)
	}
	a.told = reason
}

// away returns the peers that are not connected.
func (a *Assembly) away() (members []int) {
	if p := a.cfg.Node.Picture(); p != nil {
		for member := range p.Peers {
			if member != a.cfg.Self && !p.Peers[member].Connected {
				members = append(members, member)
			}
		}
	}
	return members
}

// name lists members in words.
func (a *Assembly) name(places []int) string {
	members := a.cfg.List.Numbers(places)
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = strconv.Itoa(m)
	}
	if len(members) == 1 {
		return "member " + names[0]
	}
	return "members " + strings.Join(names, ", ")
}
