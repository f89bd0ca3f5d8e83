package recovery

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Members that were restored with --new-cluster begin with another cluster's state, which cannot be
// rebuilt from any events. So they cannot catch up with each other if their backups differ, and a
// member without data can only fetch a state that enough others vote for. The members cannot know
// which backup the operator meant, so they wait and report the problem.

const sameBackup = "restore the same backup on all nodes"

// unreported is the state digest in the report of a member that is still starting, or does not wait
// for recovery.
var unreported [sha256.Size]byte

// JustRestored reports whether the node was restored from another cluster's backup, and has ordered
// nothing since.
func (c *Coordinator) JustRestored() bool {
	p := c.cfg.Node.DriverStatus()
	return c.cfg.NewClusterRound > 0 && c.members > 1 && p != nil && p.Pending == c.cfg.NewClusterRound+1
}

// backupGroups groups the members by the state that they begin with. Members are identified by
// their positions in the list (slots).
type backupGroups struct {
	// Members with this node's backup or, if this node has no data, with the first backup that a
	// peer reports.
	same []int

	other   []int // members with other data
	empty   []int // members without data
	unknown int   // how many members have not reported
}

// groupByBackup groups the members by their backups. The result is empty unless this node has just
// been restored from another cluster's backup, or has no events although a peer has a state. The
// caller holds mu.
func (c *Coordinator) groupByBackup(p *driver.Status) (s backupGroups) {
	var chosen *event.RecoveryReport
	if c.JustRestored() {
		chosen = &c.report
	} else if !c.hasNothing(p) {
		return s
	}
	for member := range c.cfg.List.Members {
		switch report, known := c.rules.Known(member, c.cfg.Now()); {
		case !known || slices.Contains(p.Absent, member) || report.Round == 0 && report.State == unreported:
			s.unknown++
		case report.Round == 0:
			s.empty = append(s.empty, member)
		case chosen != nil && differ(report, chosen):
			s.other = append(s.other, member)
		default:
			chosen, s.same = cmp.Or(chosen, report), append(s.same, member)
		}
	}
	if len(s.same) == 0 {
		return backupGroups{}
	}
	return s
}

// differ reports whether two members are known to have different states.
func differ(a, b *event.RecoveryReport) bool {
	return a.Round != b.Round || a.State != b.State && a.State != unreported && b.State != unreported
}

// mismatch returns why the members cannot begin with the backups that they were restored from, and
// the remedy. It returns "" if they can. The caller holds mu.
func (c *Coordinator) mismatch(p *driver.Status) string {
	s := c.groupByBackup(p)
	switch {
	case slices.ContainsFunc(s.other, func(member int) bool { return !c.rules.GivenUp(member) }):
		why := fmt.Sprintf("restored from different backups: the data of %s and of %s differ; "+sameBackup,
			c.name(s.same), c.name(s.other))
		if len(s.same) >= c.members.Quorum() {
			why += fmt.Sprintf(", or run foxmq found on %s to go on from theirs", c.name(s.same))
		} else if len(s.other) >= c.members.Quorum() {
			why += ", or start this node with an empty data directory"
		}
		return why
	case len(s.empty) > 0 && len(s.same)+s.unknown < c.members.Certifying():
		return fmt.Sprintf("too few nodes were restored from the backup: no data on %s; "+sameBackup, c.name(s.empty))
	}
	return ""
}

// refuse returns why the command "foxmq found" cannot start a cluster of restored members from this
// node, or nil.
func (c *Coordinator) refuse(s *backupGroups) error {
	switch {
	case len(s.same) > 0 && len(s.same) < c.members.Quorum() && len(s.other)+len(s.empty) > 0:
		return fmt.Errorf("%d members must have the same backup, but this one is only on %s: "+sameBackup,
			c.members.Quorum(), c.name(s.same))
	case slices.Contains(s.empty, c.cfg.Self):
		return fmt.Errorf("this node has no data, and fetches the backup that is on %s: run the command there",
			c.name(s.same))
	}
	return nil
}
