package timers

import (
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Alarm is a deadline in a namespace's line. Each timer has one. So have the retained values that end
// together: their alarm fires again and again, until its owner stops it.
type Alarm struct {
	owner record.Record // stores the alarm; a *delayed for a timer
	line  *timerLine
	id    uint64
	at    int64 // the deadline, on the clock of its line

	// When its namespace's previous alarm fired, if the budget had run out then; otherwise 0.
	// See timerLine.Before.
	turn int64

	node      int32 // the node that submitted it
	heapIndex int32 // in line.waiting
}

// NewAlarm returns an alarm that is stored in the owner's record. Its ID comes from Table.NewID.
func NewAlarm(id uint64, owner record.Record) Alarm { return Alarm{id: id, owner: owner} }

// ID returns the alarm's ID.
func (a *Alarm) ID() uint64 { return a.id }

// Node returns the node that has caused the alarm.
func (a *Alarm) Node() int { return int(a.node) }

// Resettle gives the alarm to member 0, for use in another cluster.
func (a *Alarm) Resettle() { a.node = 0 }

// Before implements container.Item.
func (a *Alarm) Before(other *Alarm) bool {
	return a.at < other.at || a.at == other.at && a.id < other.id
}

// Moved implements container.Item.
func (a *Alarm) Moved(index int) { a.heapIndex = int32(index) }

// agenda holds the alarms whose deadlines are on one clock.
type agenda struct {
	isSteady bool // the clock is steady time, and not the running clock

	lines map[account.Namespace]*timerLine
	next  container.Heap[*timerLine]
}

// timerLine holds the alarms of one namespace in an agenda. It is never empty.
type timerLine struct {
	account.Namespace
	agenda              *agenda
	waiting             container.Heap[*Alarm]
	container.HeapPlace // in agenda.next
}

// Before implements container.Item. Lines fire by deadline. While the budget is exhausted they take
// turns: a line that has just fired comes after the other lines that were due by then.
func (l *timerLine) Before(other *timerLine) bool {
	a, b := l.waiting[0], other.waiting[0]
	if x, y := max(a.at, a.turn), max(b.at, b.turn); x != y {
		return x < y
	}
	return a.Before(b)
}

// NewID returns the ID for a new timer or ownership.
func (all *Table) NewID() uint64 {
	all.lastID++
	all.step.Changes.Touch(&all.timerState)
	return all.lastID
}

// SetAfter gives an alarm its deadline. The caller must then schedule it.
func (all *Table) SetAfter(a *Alarm, delay time.Duration, node int) {
	all.prepare()
	a.at = all.step.Running + int64(delay)
	a.node = int32(node)
}

// SetNow is like SetAfter, for a deadline that has come and that nothing can postpone.
func (all *Table) SetNow(a *Alarm, node int) {
	all.SetAfter(a, 0, node)

	// It is dated back until no stall holds it. But while timers wait for their budget, that would
	// let a stream of such alarms pass them.
	if !all.behind {
		a.at -= longestHold
	}
}

// prepare must be called before an alarm is added that replaces no other. The running clock can
// stop while none waits, so times from before may not have passed yet.
func (all *Table) prepare() {
	if !all.Empty() {
		return
	}

	all.heldUntil = 0
	all.lastStall = 0
	if all.step.Level < level.Budgets { // later levels keep the clock running; see NeedsClock
		all.busyUntil = 0
	}
	all.step.Changes.Touch(&all.timerState)
}

// Schedule puts an alarm whose deadline is on the running clock into its namespace's line.
func (all *Table) Schedule(space account.Namespace, a *Alarm) { all.running.add(space, a) }

func (g *agenda) add(space account.Namespace, a *Alarm) {
	if g.lines == nil {
		g.lines = map[account.Namespace]*timerLine{}
	}

	a.line = g.lines[space]
	if a.line == nil {
		a.line = &timerLine{Namespace: space, agenda: g}
		g.lines[space] = a.line
	} else {
		g.next.Remove(a.line.HeapIndex)
	}
	a.line.waiting.Push(a)
	g.next.Push(a.line)
}

// Unschedule takes an alarm out of its line.
func (all *Table) Unschedule(a *Alarm) {
	line := a.line
	g := line.agenda

	g.next.Remove(line.HeapIndex)
	line.waiting.Remove(int(a.heapIndex))
	if len(line.waiting) > 0 {
		line.waiting = container.Shrunk(line.waiting)
		g.next.Push(line)
	} else {
		delete(g.lines, line.Namespace)
	}
}

// release frees the memory of an empty agenda, since maps never shrink.
func (g *agenda) release() {
	if len(g.next) == 0 {
		g.lines = nil
		g.next = nil
	}
}
