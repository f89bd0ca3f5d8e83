package recovery

import (
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// Reasons to refuse an operator's command to go on without missing members.
var (
	// ErrNotFounding means that the node waits for nobody.
	ErrNotFounding = errors.New("this node is not waiting to found a cluster")

	errAllHere = errors.New(
		"no member is missing: the members will continue by themselves; if one does not catch up, stop it",
	)
	errNoReportYet = errors.New("a connected member has not reported yet whether it has data; try again in a moment")
)

// Found lets the node go on without the members that it waits for, and returns them. The node may
// be waiting to start (found) a new cluster, or to recover one whose members have lost events that
// they signed. Data that only the missing members have is lost.
func (c *Coordinator) Found() (without []int, err error) {
	p := c.cfg.Node.DriverStatus()
	if p == nil || c.cfg.Self < 0 {
		return nil, ErrNotFounding
	}
	if c.waits.Load() {
		return c.giveUp(p)
	}
	if len(p.Absent) == 0 {
		return nil, ErrNotFounding
	}
	if err := c.enough(p.Absent); err != nil {
		return nil, err
	}
	c.cfg.Logger.Warn("founding the cluster without missing members, as the operator asked",
		zap.Ints("missing_members", p.Absent))
	c.founded.Store(true)
	c.cfg.Node.Wake()
	return p.Absent, nil
}

// Founded reports whether the operator has asked to start the cluster without the missing members.
// It returns true once per request.
func (c *Coordinator) Founded() bool { return c.founded.Swap(false) }

// giveUp lets this node continue without the members that are not connected or were restored from
// another backup. It takes effect once the operator has done the same on the other nodes. If no
// connected member has data, the cluster continues empty.
func (c *Coordinator) giveUp(p *driver.Status) (without []int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	groups := c.groupByBackup(p)
	if err := c.refuse(&groups); err != nil {
		return nil, err
	}
	without = slices.Compact(slices.Sorted(slices.Values(append(c.away(), groups.other...))))
	nothing := c.hasNothing(p)
	switch {
	case nothing && len(p.Absent) > len(without):
		return nil, errNoReportYet
	case len(without) == 0 && !nothing:
		return nil, errAllHere
	}
	if err := c.enough(without); err != nil {
		return nil, err
	}
	c.cfg.Logger.Warn("continuing without missing members or data, as the operator asked",
		zap.Ints("without_members", c.cfg.List.Numbers(without)),
		zap.Bool("with_nothing", nothing))
	if nothing {
		c.rules.AllowEmpty(without)
	} else {
		c.rules.GiveUp(without)
	}
	c.Wake()
	return c.cfg.List.Numbers(without), nil
}

// enough returns an error if too few members would be left without the given ones.
func (c *Coordinator) enough(without []int) error {
	here, all := len(c.cfg.List.Members)-len(without), len(c.cfg.List.Members)
	if here >= c.members.Quorum() {
		return nil
	}
	return fmt.Errorf("only %d of %d members are here, and %d are needed: start %s first, even without data",
		here, all, c.members.Quorum(), c.name(without))
}
