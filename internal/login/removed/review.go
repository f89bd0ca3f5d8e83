package removed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Report is the result of a review.
type Report struct {
	Removed   []string // the removed users, sorted
	Differing []string // those whose last entries differ
	Full      bool     // the replicated state has no room for the mark of one
}

// Report returns the result of the last review.
func (u *Users) Report() Report { return *u.report.Load() }

// Wake makes Run review the marks.
func (u *Users) Wake() { u.due.Raise() }

// Run reviews the marks after each change, until ctx ends. It begins once the node has caught up, since
// an older state may have marks that were withdrawn.
func (u *Users) Run(ctx context.Context, caughtUp <-chan struct{}) {
	for pace.Await(ctx, caughtUp) && pace.Await(ctx, u.due) {
		retries := pace.Backoff{Min: time.Second, Max: time.Minute}
		for !u.review(ctx) && ctx.Err() == nil {
			u.due.Wait(ctx, retries.Next())
		}
	}
}

// review brings the own marks and those in the replicated state in step, and reports whether they are.
func (u *Users) review(ctx context.Context) (done bool) {
	own := u.own.Load()
	mayMark := u.config.MayMark()
	report := Report{Full: u.Report().Full}
	learnt := map[string]*mark{}
	var urgent, spare []command.UserMark

	for _, name := range sortedNames(own.byName, u.namesInState()) {
		k := u.lookUp(own, name)
		entry := own.files.Entry(name)
		if len(k.applying) > 0 {
			report.Removed = append(report.Removed, name)
		}
		if entry == nil && len(lastEntries(k.applying...)) > 1 {
			report.Differing = append(report.Differing, name)
		}

		switch {
		case k.own == nil && entry != nil && len(k.applying) > 0: // the entry must outlast its deletion here too
			learnt[name] = cmp.Or(k.members[u.config.Self()], &mark{Forgets: own.files.Forgets(name)})
		case !mayMark && k.own != nil && !k.own.Shared && u.hasCorrect(k.members, k.own.decidesLike):
			learnt[name] = new(*k.own)
			learnt[name].Shared = true
		case mayMark && own.files.Has(name):
			spare = append(spare, u.changes(own, name, k)...)
		case mayMark:
			urgent = append(urgent, u.changes(own, name, k)...)
		}
	}

	if len(learnt) > 0 {
		u.amend(func(marks map[string]*mark, _ users.Listing) {
			for name, m := range learnt {
				if marks[name] == own.byName[name] { // otherwise the files have changed meanwhile
					marks[name] = m
				}
			}
		})
	}

	u.publish(report) // now, since an order waits for a quorum
	err := u.order(ctx, urgent, false)
	report.Full = errors.Is(err, errFull)
	u.publish(report)

	// The marks of present users are only a precaution, so they come last.
	return err == nil && u.order(ctx, spare, true) == nil
}

// changes returns what this member has to change about the marks on a name in the replicated state.
func (u *Users) changes(own *ownMarks, name string, k knowledge) (all []command.UserMark) {
	self := u.config.Self()
	list := u.inState(name)
	for member := range list {
		if u.hasLeft(member) && (own.files.Has(name) || k.members[member] == nil) {
			all = append(all, command.UserMark{Name: name, Member: member})
		}
	}

	// The file may be lost, or from a backup. So a member keeps what it had submitted, unless that is from
	// before a removal which others have seen.
	wanted := k.own
	if kept := k.members[self]; kept != nil && (kept.Removed || k.lacks(kept) && !k.confirmed) {
		wanted = merge(k.own, next(kept, name, own.files))
	}

	value := wanted.encode()
	if len(value) > command.MaxMarkValue {
		value = (&mark{Entry: &users.Rules{}, Removed: wanted.Removed, Forgets: wanted.Forgets}).encode()
	}
	if value != list[self] && users.CheckName(name) == nil {
		all = append(all, command.UserMark{Name: name, Member: self, Value: value})
	}
	return all
}

// publish replaces the report, and logs what is new in it.
func (u *Users) publish(r Report) {
	last := u.report.Swap(&r)
	if len(r.Removed) > 0 && !slices.Equal(r.Removed, last.Removed) {
		u.config.Log.Info("rules of removed users still limit logins under their names",
			zap.Int("count", len(r.Removed)), zap.Strings("users", r.Removed[:min(len(r.Removed), 10)]),
			zap.String("hint", "foxmq user forget NAME drops them"))
	}
}

var errFull = errors.New("the replicated state has no room for more marks")

// batchBytes is the size at which a command ends, so that clients' messages need not wait long behind it.
const batchBytes = 16 << 10

// order submits marks in batches, until one fails.
func (u *Users) order(ctx context.Context, all []command.UserMark, spare bool) error {
	// Withdrawals make room, and a large mark that does not fit must not hold up the others.
	slices.SortStableFunc(all, func(a, b command.UserMark) int { return len(a.Value) - len(b.Value) })

	for len(all) > 0 {
		c := &command.SetMarks{Spare: spare}
		for size := 0; len(all) > 0 && size < batchBytes && len(c.Marks) < command.MaxMarks; all = all[1:] {
			c.Marks = append(c.Marks, all[0])
			size += len(all[0].Name) + len(all[0].Value)
		}

		switch outcomes, err := u.config.Order(ctx, c); {
		case err != nil:
			return err
		case outcomes[0] == effect.Full:
			return errFull
		case outcomes[0] != effect.Applied:
			return fmt.Errorf("the cluster has refused to change marks: %v", outcomes[0])
		}
	}
	return nil
}

// ErrNoDrop is returned by Drop.
var ErrNoDrop = errors.New("ask that member itself, or remove it first; all members must run 0.7.0 or later")

// Drop withdraws the marks of a member that has left, or those that this member has from a predecessor.
func (u *Users) Drop(ctx context.Context, member int) error {
	if !u.config.MayMark() || member != u.config.Self() && !u.hasLeft(member) {
		return ErrNoDrop
	}

	own := u.own.Load()
	var all []command.UserMark
	for _, name := range u.namesInState() {
		if value := u.inState(name)[member]; value != "" && (u.hasLeft(member) || value != own.byName[name].encode()) {
			all = append(all, command.UserMark{Name: name, Member: member})
		}
	}
	return u.order(ctx, all, false)
}
