package removed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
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

// Run reviews the marks after each change, until ctx ends. It waits until the node has caught up, since
// an older state may have marks that were withdrawn.
func (u *Users) Run(ctx context.Context, caughtUp <-chan struct{}) {
	defer u.Save()
	if !pace.Await(ctx, caughtUp) {
		return
	}

	var asking sync.WaitGroup
	asking.Go(func() { u.keepAsking(ctx) })
	defer asking.Wait()

	for pace.Await(ctx, u.due) {
		retries := pace.Backoff{Min: time.Second, Max: time.Minute}
		for !u.review(ctx) && ctx.Err() == nil {
			u.due.Wait(ctx, retries.Next())
		}
	}
}

// review brings the own marks and those in the replicated state in step, and reports whether they are.
func (u *Users) review(ctx context.Context) (done bool) {
	ordering, stop := context.WithCancel(ctx)
	defer stop()
	u.stopOrders.Store(&stop)

	began := time.Now()
	own := u.own.Load()
	mayMark := u.config.Level() >= level.Marks && u.speaks(u.config.Self())
	report := Report{Full: u.Report().Full}
	learnt := map[string]*mark{}
	var urgent, present []command.UserMark

	for _, name := range sortedNames(own.byName, u.namesInState()) {
		k := u.lookUp(own, name)
		entry := own.files.Entry(name)
		if len(k.applying) > 0 {
			report.Removed = append(report.Removed, name)
		}
		if entry == nil && k.differs() {
			report.Differing = append(report.Differing, name)
		}

		switch {
		case k.own == nil && entry != nil && len(k.applying) > 0: // the entry must outlast its deletion here too
			learnt[name] = cmp.Or(k.members[u.config.Self()], &mark{Forgets: own.files.Forgets(name)})
		case !mayMark && k.own != nil && !k.own.Shared && u.hasCorrect(k.members, k.own.decidesLike):
			learnt[name] = new(*k.own)
			learnt[name].Shared = true
		case mayMark && own.files.Has(name):
			present = append(present, u.changes(own, name, k)...)
		case mayMark:
			urgent = append(urgent, u.changes(own, name, k)...)
		}
	}

	if len(learnt) > 0 {
		u.learn(learnt)
	}
	saved := u.Save()
	u.publish(report) // now, since an order waits for a quorum

	// Any member can cause reviews, and they must not keep a processor busy.
	pause := 3 * time.Since(began)
	defer pace.Sleep(ctx, pause)

	// The marks of present users are only a precaution, so they come last.
	err := u.order(ordering, urgent)
	report.Full = errors.Is(err, errFull)
	u.publish(report)
	return err == nil && u.order(ordering, present) == nil && saved
}

// changes returns what this member has to change about the marks on a name in the replicated state.
func (u *Users) changes(own *ownMarks, name string, k knowledge) (all []command.UserMark) {
	self := u.config.Self()
	list := u.inState(name)
	for member := range list {
		if !u.speaks(member) && (own.files.Has(name) || k.members[member] == nil) {
			all = append(all, command.UserMark{Name: name, Member: member})
		}
	}

	// The file may be lost, or from a backup. So a member keeps what it had submitted, unless that is from
	// before a removal which others have seen.
	wanted := k.own
	if kept := k.members[self]; kept != nil && (kept.Removed || k.own == nil && !k.confirmed) {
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

// publish replaces the report, and acts on a change of the removed users.
func (u *Users) publish(r Report) {
	if slices.Equal(r.Removed, u.report.Swap(&r).Removed) {
		return
	}

	u.version.Add(1) // a member may have left
	u.config.Changed()
	if len(r.Removed) > 0 {
		u.config.Log.Info("rules of removed users still limit logins under their names",
			zap.Int("count", len(r.Removed)), zap.Strings("users", r.Removed[:min(len(r.Removed), 10)]),
			zap.String("hint", "foxmq user forget NAME drops them"))
	}
}

var errFull = errors.New("the replicated state has no room for more marks")

// order submits marks in batches, until one fails.
func (u *Users) order(ctx context.Context, all []command.UserMark) error {
	const batchBytes = 16 << 10 // so that clients' messages need not wait long behind a command

	// Withdrawals make room, and a large mark that does not fit must not hold up the others.
	slices.SortStableFunc(all, func(a, b command.UserMark) int { return len(a.Value) - len(b.Value) })

	for len(all) > 0 {
		c := &command.SetMarks{}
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
var ErrNoDrop = errors.New("this node can drop no marks of that member; a present member drops only its own old ones")

// Drop withdraws the marks of a member that no longer speaks, or those of this member that its file lacks.
func (u *Users) Drop(ctx context.Context, member int) error {
	own := u.own.Load()
	var all []command.UserMark
	for _, name := range u.namesInState() {
		value := u.inState(name)[member]
		if value != "" && (!u.speaks(member) || member == u.config.Self() && value != own.byName[name].encode()) {
			all = append(all, command.UserMark{Name: name, Member: member})
		}
	}

	if len(all) == 0 {
		return ErrNoDrop
	}
	return u.order(ctx, all)
}
