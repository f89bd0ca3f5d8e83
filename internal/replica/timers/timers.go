// Package timers owns the delayed messages, and decides when each fires. The ends of owned values
// wait among them, as an [Alarm]. Its host publishes the messages.
package timers

import (
	"cmp"
	"net/netip"

	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
)

// A timer is a delayed message. Its deadline is on the running clock: consensus time without
// stalls, the periods in which the cluster could not order
// (docs/internals/decisions/0015-timers.md). Timers belong to a namespace: one for each user or
// anonymous client. This file stores timers, alarm.go orders them, records.go encodes them, and
// fire.go publishes them at a limited rate, called the budget. time_of_day.go has the timers that
// count stalls.

// Host is what the timers need from the state machine.
type Host interface {
	// QueueRefuses reports whether a full work queue refuses the message.
	QueueRefuses(msg *command.Message) bool
	// PublishFired publishes a timer's message. It returns false if the publisher is banned.
	PublishFired(t Fired, res *effect.Result) bool
	// DeleteValue publishes the deletion of one value of an Alarm's owner, and returns that message.
	DeleteValue(owner record.Record, res *effect.Result) *command.Message
}

// Client is a client that sets or cancels a timer.
type Client struct {
	Space     account.Namespace
	Account   *account.Account
	Node      int
	Connected bool // false for a will or a visitor

	// Lag returns how far consensus time is behind after a standstill, in ns. Only times of day need it.
	Lag func() int64
}

// Table holds the messages that wait for their deadlines.
type Table struct {
	timerState
	step     *step.Step
	accounts *account.Table
	host     Host

	byID   map[uint64]*delayed
	byName map[timerKey]*delayed
	bytes  int64

	running agenda
	steady  agenda
}

// New returns an empty table.
func New(s *step.Step, accounts *account.Table, host Host) Table {
	return Table{step: s, accounts: accounts, host: host, steady: agenda{isSteady: true}}
}

// timerState is the record of what all timers share. Its times are on the running clock.
type timerState struct {
	record.State
	lastID    uint64
	heldUntil int64 // after a stall, timers do not fire until this time; see stallGrace
	lastStall int64 // what the running clock has left out of the latest stall, if Table.steady had timers

	// The budget is used up until this time: each published timer moves it forward, and none fires
	// before it.
	busyUntil int64

	behind bool // the budget ran out while a timer was due
}

type timerKey struct {
	account.Namespace
	name string
}

// delayed is a timer in the state.
type delayed struct {
	record.State
	Alarm

	timeOfDay  int64 // see Timer.At
	name       string
	address    netip.Addr
	normalUser string           // see Timer.NormalUser
	message    *command.Message // has a Sender
}

func (t *delayed) size() int {
	return t.message.Size() + len(t.name) + len(t.normalUser) + limit.TimerOverhead
}

// Follow sets or cancels a timer for a client's message, or refuses without any effect. A
// full work queue that refuses publishers also refuses a new timer, with two exceptions. A will's
// timer is accepted, because its client cannot be sent an error. A timer that replaces another on
// the same topic is accepted, because the old one would otherwise fire although the client has
// postponed it.
func (all *Table) Follow(from Client, in *command.Timer, msg *command.Message) (effect.Outcome, effect.TimerChange) {
	all.step.Meter.Count(2, limit.RecordPrice)

	old := all.byName[timerKey{from.Space, in.Name}]
	switch {
	case in.Cancel && all.cancel(old) == effect.Applied:
		return effect.Applied, effect.TimerCancelled
	case in.Cancel:
		return effect.Applied, effect.TimerAbsent
	case (old == nil || old.message.Topic != msg.Topic) && from.Connected &&
		!msg.Direct && all.host.QueueRefuses(msg):
		return effect.Refused, 0
	}
	t := &delayed{
		Alarm:      Alarm{at: all.step.Running + int64(in.Delay), node: int32(from.Node)},
		name:       in.Name,
		address:    in.Address,
		normalUser: in.NormalUser,
		message:    msg.Keep(),
	}
	if !all.hasRoom(from.Account, old, t) {
		all.step.Counts.TimersRefused++
		return effect.Full, 0
	}
	if old != nil {
		all.remove(old)
	} else {
		all.prepare()
	}

	g := &all.running
	if in.At != 0 {
		g = all.setTimeOfDay(t, in, from.Lag())
	}
	t.id = all.NewID()
	all.add(g, from.Space, t)
	all.Prepay()
	return effect.Applied, effect.TimerSet
}

// hasRoom checks the limits and the account's share for a timer that replaces old, which may
// be nil.
func (all *Table) hasRoom(a *account.Account, old, t *delayed) bool {
	count := 1
	bytes := t.size()
	if old != nil {
		count, bytes = 0, bytes-old.size()
	}

	if !limit.Within(all.step.Limits.Timers, len(all.byID), count) ||
		!limit.Within(all.step.Limits.TimerBytes, all.bytes, bytes) {
		return false
	}
	countRoom := limit.CountPool(all.step.Limits.Timers, len(all.byID))
	byteRoom := limit.BytePool(all.step.Limits.TimerBytes, all.bytes)
	return all.accounts.Allows(cmp.Or(
		all.accounts.Exceeds(a, limit.PoolTimers, countRoom, count, count),
		all.accounts.Exceeds(a, limit.PoolTimerBytes, byteRoom, bytes, bytes)))
}

// Cancel removes the timer with an ID. The outcome is Unknown if there is none.
func (all *Table) Cancel(id uint64) effect.Outcome { return all.cancel(all.byID[id]) }

// DropAll removes all timers, and returns how many there were.
func (all *Table) DropAll() int {
	count := len(all.byID)
	for _, t := range all.byID {
		all.remove(t)
	}
	return count
}

// cancel removes a timer. The outcome is Unknown if it is nil.
func (all *Table) cancel(t *delayed) effect.Outcome {
	if t == nil {
		return effect.Unknown
	}
	all.remove(t)
	all.step.Counts.TimersCancelled++
	return effect.Applied
}

func (all *Table) add(g *agenda, space account.Namespace, t *delayed) {
	if all.byID == nil {
		all.byID = map[uint64]*delayed{}
		all.byName = map[timerKey]*delayed{}
	}
	t.owner = t
	g.add(space, &t.Alarm)
	all.byID[t.id] = t
	if t.name != "" {
		all.byName[timerKey{space, t.name}] = t
	}
	all.charge(t, 1)
	all.step.Changes.Touch(t)
}

func (all *Table) remove(t *delayed) {
	all.Unschedule(&t.Alarm)
	delete(all.byName, timerKey{t.line.Namespace, t.name})
	delete(all.byID, t.id)
	all.charge(t, -1)
	all.step.Changes.Drop(t)
	t.message = nil // the record stays in memory until the next Flush
}

// charge counts a timer that is added (sign 1) or removed (sign -1).
func (all *Table) charge(t *delayed, sign int) {
	all.bytes += int64(sign * t.size())
	all.accounts.Charge(t.line.Holder, limit.PoolTimers, sign)
	all.accounts.Charge(t.line.Holder, limit.PoolTimerBytes, sign*t.size())
}
