package timers

import (
	"net/netip"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/step"
)

// Fired is a timer whose time has come.
type Fired struct {
	Message *command.Message // has a Sender
	Account *account.Account
	Node    int

	// For bans; see command.Timer.
	Address    netip.Addr
	NormalUser string
}

// Times in this file are on the running clock: consensus time without stalls, the periods in which
// the cluster could not order. After a stall no timer fires for stallGrace, so that a PUBLISH that
// postpones a timer and was held up by the stall is applied first. Repeated stalls delay a timer by
// at most longestHold past its deadline, or a slow cluster would never fire it.
const (
	stallGrace  = int64(time.Second)
	longestHold = int64(5 * time.Second)
)

// A budget limits how fast timers are published, so that they do not hold up other clients. Each
// timer adds its cost to Table.busyUntil, and none fires while that time is in the future. The
// costs are in ns, and are a few times the real processing time.
const (
	timerCost     = int64(60 * time.Microsecond)
	recipientCost = int64(2 * time.Microsecond) // for each effect and each queued delivery
	byteCost      = 4
	workFactor    = 4                            // a timer costs at least this multiple of its counted work
	timerBurst    = int64(30 * time.Millisecond) // the most that the budget can save up
)

// Hold is called after a stall, and keeps timers from firing for stallGrace. The argument is the
// time that the running clock has left out.
func (all *Table) Hold(stall int64) {
	if all.Empty() {
		return
	}

	all.heldUntil = all.step.Running + stallGrace
	all.lastStall = 0
	if len(all.steady.next) > 0 {
		all.lastStall = stall
	}
	all.step.Changes.Touch(&all.timerState)
}

// earliest returns when the next timer may fire, regardless of the budget, or step.NoDeadline.
func (all *Table) earliest() int64 {
	return min(all.earliestOf(&all.running), all.earliestOf(&all.steady))
}

func (all *Table) earliestOf(g *agenda) int64 {
	if len(g.next) == 0 {
		return step.NoDeadline
	}

	at := all.onRunningClock(g, g.next[0].waiting[0].at)
	latest := at + longestHold
	if g.isSteady { // a timer that the stall has made due is held like any other
		latest += all.lastStall
	}
	return max(at, min(all.heldUntil, latest))
}

// nextLine returns the line whose first alarm fires next. One must be due.
func (all *Table) nextLine() *timerLine {
	switch now := all.step.Running; {
	case all.earliestOf(&all.steady) > now:
		return all.running.next[0]
	case all.earliestOf(&all.running) > now:
		return all.steady.next[0]
	}

	a, b := all.running.next[0].waiting[0], all.steady.next[0].waiting[0]
	if max(a.at, a.turn) <= all.onRunningClock(&all.steady, max(b.at, b.turn)) {
		return a.line
	}
	return b.line
}

// Due returns when the next timer may fire within the budget, or step.NoDeadline.
func (all *Table) Due() int64 { return max(all.earliest(), all.busyUntil) }

// NeedsClock reports whether an alarm waits, or timers have used more than their budget. The running
// clock must go on until that is made up. Otherwise a client that sets one costly timer at a time
// would have no budget at all.
func (all *Table) NeedsClock() bool {
	return !all.Empty() || all.busyUntil > all.step.Running && all.step.Level >= level.Budgets
}

// FireDue publishes the timers that are due, as far as the budget allows.
func (all *Table) FireDue(res *effect.Result) {
	now := all.step.Running
	if all.Due() > now {
		return
	}
	all.busyUntil = max(all.busyUntil, now-timerBurst)
	for all.Due() <= now {
		line := all.nextLine()
		before := all.step.Meter.Total()
		cost := all.fire(line.waiting[0], res)
		if all.step.Level >= level.Budgets { // this includes recipients that were examined, but got nothing
			cost = max(cost, workFactor*int64(all.step.Meter.Total()-before))
		}
		all.busyUntil += cost

		if all.behind && len(line.waiting) > 0 {
			all.endTurn(line)
		}
	}
	all.behind = all.earliest() <= now
	all.step.Changes.Touch(&all.timerState)

	// Maps never shrink.
	if len(all.byID) == 0 {
		all.byID, all.byName = nil, nil
	}
	all.running.release()
	all.steady.release()
}

// endTurn lets the other lines that are due now come first.
func (all *Table) endTurn(line *timerLine) {
	g := line.agenda
	next := line.waiting[0]

	g.next.Remove(line.HeapIndex)
	next.turn = all.step.Running
	if g.isSteady {
		next.turn = all.step.SteadyTime()
	}
	g.next.Push(line)
	all.step.Changes.Touch(next.owner)
}

// fire publishes a timer's message, or the deletion of an owned value. It returns the cost.
func (all *Table) fire(a *Alarm, res *effect.Result) int64 {
	before := res.EffectCount() + all.step.Counts.Queued

	var msg *command.Message
	if t, ok := a.owner.(*delayed); ok {
		msg = all.publish(t, res)
	} else {
		msg = all.host.DeleteValue(a.owner, res)
	}
	if msg == nil {
		return timerCost
	}

	recipients := max(0, res.EffectCount()+all.step.Counts.Queued-before-1)
	return timerCost + byteCost*int64(msg.Size()-limit.MessageOverhead) + recipientCost*int64(recipients)
}

// publish removes a timer and publishes its message. It returns that, or nil if the publisher is banned.
func (all *Table) publish(t *delayed, res *effect.Result) *command.Message {
	fired := Fired{
		Message:    t.message,
		Account:    all.accounts.Pin(t.line.Holder),
		Node:       t.Node(),
		Address:    t.address,
		NormalUser: t.normalUser,
	}
	defer all.accounts.Unpin(fired.Account)

	all.remove(t)
	if !all.host.PublishFired(fired, res) {
		return nil
	}
	all.step.Counts.TimersFired++
	return fired.Message
}

// Prepay adds the cost of a small timer to the budget, so that timers can fire as fast as
// clients set them.
func (all *Table) Prepay() {
	all.busyUntil = max(0, all.busyUntil-timerCost)
	all.step.Changes.Touch(&all.timerState)
}
