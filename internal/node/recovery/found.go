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
	ErrNotFounding = errors.New("this node does not wait to found a cluster")

	errAllHere     = errors.New("no member is missing: they will continue without intervention; stop one that stays behind")
	errNoReportYet = errors.New("a connected member has not reported yet whether it has data; try again in a moment")
)

// Found lets the node go on without the members that it waits for, and returns them. The node may be waiting to found a cluster, or
// to recover one whose members have lost events that they signed. Data that only the missing members have is lost.
func (a *Coordinator) Found() (without []int, err error) {
	p := a.cfg.Node.DriverStatus()
	if p == nil || a.cfg.Self < 0 {
		return nil, ErrNotFounding
	}
	if a.waits.Load() {
		return a.giveUp(p)
	}
	if len(p.Absent) == 0 {
		return nil, ErrNotFounding
	}
	if err := a.enough(p.Absent); err != nil {
		return nil, err
	}
	a.cfg.Logger.Warn("founding the cluster without missing members, as the operator asked", zap.Ints("missing_members", p.Absent))
	a.founded.Store(true)
	a.cfg.Node.Wake()
	return p.Absent, nil
}

// Founded reports, once, that the driver is to found the cluster without the missing members.
func (a *Coordinator) Founded() bool { return a.founded.Swap(false) }

// giveUp lets this node continue without the members that are not connected or were restored from another backup. It takes effect
// once the operator has done the same on the other nodes. If no connected member has data, the cluster continues empty.
func (a *Coordinator) giveUp(p *driver.Status) (without []int, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	seeds := a.groupByBackup(p)
	if err := a.refuse(&seeds); err != nil {
		return nil, err
	}
	without = slices.Compact(slices.Sorted(slices.Values(append(a.away(), seeds.other...))))
	nothing := a.hasNothing(p)
	switch {
	case nothing && len(p.Absent) > len(without):
		return nil, errNoReportYet
	case len(without) == 0 && !nothing:
		return nil, errAllHere
	}
	if err := a.enough(without); err != nil {
		return nil, err
	}
	a.cfg.Logger.Warn("continuing without missing members or data, as the operator asked", zap.Ints("without_members", a.cfg.List.Numbers(without)),
		zap.Bool("with_nothing", nothing))
	if nothing {
		a.rules.Anew(without)
	} else {
		a.rules.GiveUp(without)
	}
	a.Wake()
	return a.cfg.List.Numbers(without), nil
}

// enough returns an error if too few members are left without these.
func (a *Coordinator) enough(without []int) error {
	here, all := len(a.cfg.List.Members)-len(without), len(a.cfg.List.Members)
	if here >= a.members.Quorum() {
		return nil
	}
	return fmt.Errorf("only %d of %d members are here, and %d are needed: start %s first, even without data",
		here, all, a.members.Quorum(), a.name(without))
}
