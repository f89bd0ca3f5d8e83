package timers

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// View describes a waiting timer.
type View struct {
	ID       uint64 // rises with each timer that is set
	Name     string
	Deadline int64            // on the running clock, so only that of a time of day ever changes
	Due      int64            // the steady time at which it will be published, unless the cluster stalls
	Message  *command.Message // has a Sender
}

// Compare orders timers by deadline, then by arrival.
func (v View) Compare(other View) int {
	return cmp.Or(cmp.Compare(v.Deadline, other.Deadline), cmp.Compare(v.ID, other.ID))
}

// All is the unordered sequence of all timers. Transactions may be applied meanwhile.
func (all *Table) All(yield func(View) bool) {
	for _, t := range all.byID {
		at := max(0, all.onRunningClock(t.line.agenda, t.at))
		if !yield(View{t.id, t.name, at, all.step.SteadyTimeOf(at), t.message}) {
			return
		}
	}
}

// LacksNormalName reports whether a user, in this spelling, has a timer without a
// Timer.NormalUser. A ban of another spelling does not stop such a timer.
func (all *Table) LacksNormalName(user string) bool {
	lacks := func(a *Alarm) bool {
		t, isTimer := a.owner.(*delayed)
		return isTimer && t.normalUser == ""
	}

	for _, g := range []*agenda{&all.running, &all.steady} {
		line := g.lines[account.Namespace{Holder: account.UserNamed(user)}]
		if line != nil && slices.ContainsFunc(line.waiting, lacks) {
			return true
		}
	}
	return false
}

// Empty reports whether no timer or other alarm waits.
func (all *Table) Empty() bool { return len(all.running.next)+len(all.steady.next) == 0 }

// Has reports whether a timer of this name and topic waits in a namespace.
func (all *Table) Has(space account.Namespace, name, topic string) bool {
	t := all.byName[timerKey{space, name}]
	return t != nil && t.message.Topic == topic
}

// CountedBytes returns what the table counts towards the memory bound.
func (all *Table) CountedBytes() int64 { return all.bytes }

// FillCounts sets the counts that describe the table.
func (all *Table) FillCounts(c *limit.Counts) {
	c.Timers = len(all.byID)
	c.TimerBytes = all.bytes
}
