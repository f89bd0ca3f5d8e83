package timers_test

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/parttest"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/timers"
)

// fixture has a table, and is its Host.
type fixture struct {
	*parttest.World
	table timers.Table

	queueFull bool
	published []string // topics
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{World: parttest.New(t)}
	f.table = timers.New(&f.Step, &f.Accounts, f)
	f.Watch(&f.table)
	return f
}

func (f *fixture) QueueRefuses(*command.Message) bool { return f.queueFull }

func (f *fixture) PublishFired(t timers.Fired, _ *effect.Result) bool {
	f.published = append(f.published, t.Message.Topic)
	return true
}

func (f *fixture) DeleteValue(record.Record, *effect.Result) *command.Message {
	panic("there are no owned values")
}

// follow follows a user's instruction. The message has the topic USER/NAME.
func (f *fixture) follow(user string, in *command.Timer) (effect.Outcome, effect.TimerChange) {
	res := f.Next(1)
	a := f.Accounts.Pin(account.UserNamed(user))
	defer f.Accounts.Unpin(a)

	from := timers.Client{Space: account.NamespaceOf(a.Holder, "c"), Account: a, Node: res.Node, Connected: true}
	msg := &command.Message{Topic: user + "/" + in.Name, Sender: &command.Sender{User: user, ClientID: "c"}}
	return f.table.Follow(from, in, msg)
}

func (f *fixture) set(user, name string, delay time.Duration) effect.Outcome {
	outcome, _ := f.follow(user, &command.Timer{Name: name, Delay: delay})
	return outcome
}

func (f *fixture) cancel(user, name string) effect.TimerChange {
	_, change := f.follow(user, &command.Timer{Name: name, Cancel: true})
	return change
}

// wait lets time pass, and returns the topics of the timers that fire.
func (f *fixture) wait(d time.Duration) []string {
	f.published = nil
	f.table.FireDue(f.Pass(d))
	return f.published
}

func TestTimersFireByDeadlineAndThenByArrival(t *testing.T) {
	f := newFixture(t)
	f.set("alice", "late", time.Hour)
	f.set("bob", "first", time.Minute)
	f.set("alice", "second", time.Minute)
	parttest.Equal(t, "charged", f.Held("alice", limit.PoolTimers), 2)

	parttest.Equal(t, "before the deadline", f.wait(time.Minute-1), nil)
	parttest.Equal(t, "at the deadline", f.wait(1), []string{"bob/first", "alice/second"})
	parttest.Equal(t, "later", f.wait(time.Hour), []string{"alice/late"})

	parttest.Equal(t, "account", f.Accounts.Find(account.UserNamed("alice")), nil)
	parttest.Equal(t, "counted bytes", f.table.CountedBytes(), 0)
}

func TestOnlyItsUserPostponesOrCancelsATimer(t *testing.T) {
	f := newFixture(t)
	f.set("alice", "a", time.Minute)
	f.set("bob", "a", time.Minute)
	f.set("alice", "a", time.Hour)
	parttest.Equal(t, "at the first deadline", f.wait(time.Minute), []string{"bob/a"})

	parttest.Equal(t, "cancel by another user", f.cancel("bob", "a"), effect.TimerAbsent)
	parttest.Equal(t, "cancel", f.cancel("alice", "a"), effect.TimerCancelled)
	parttest.Equal(t, "charged bytes", f.Held("alice", limit.PoolTimerBytes), 0)
	parttest.Equal(t, "at the second deadline", f.wait(time.Hour), nil)
}

func TestWithoutRoomATimerCanStillBePostponed(t *testing.T) {
	for _, c := range []struct {
		name string
		fill func(*fixture)
		want effect.Outcome
	}{
		{"count", func(f *fixture) { f.Step.Limits.Timers = 1 }, effect.Full},
		{"bytes", func(f *fixture) { f.Step.Limits.TimerBytes = f.table.CountedBytes() }, effect.Full},
		{"quota", func(f *fixture) { f.SetQuota("alice", limit.PoolTimers, 1) }, effect.Full},
		{"memory", func(f *fixture) { f.Full = true }, effect.Full},
		{"work queue", func(f *fixture) { f.queueFull = true }, effect.Refused},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			f.set("alice", "a", time.Minute)
			c.fill(f)

			parttest.Equal(t, "new timer", f.set("alice", "b", time.Minute), c.want)
			parttest.Equal(t, "postponed timer", f.set("alice", "a", time.Hour), effect.Applied)
			parttest.Equal(t, "fired", f.wait(time.Hour), []string{"alice/a"})
		})
	}
}

func TestStallsHoldATimerForAtMostFiveSeconds(t *testing.T) {
	f := newFixture(t)
	f.set("alice", "a", 0)
	for range 9 {
		f.table.Hold(0)
		parttest.Equal(t, "after a stall", f.wait(time.Second/2), nil)
	}

	f.table.Hold(0)
	parttest.Equal(t, "after five seconds", f.wait(time.Second/2), []string{"alice/a"})
}

func TestLoadedTimersKeepTheirNamesAndDeadlines(t *testing.T) {
	old := newFixture(t)
	old.set("alice", "a", time.Minute)
	old.set("alice", "b", time.Minute)

	f := newFixture(t)
	f.Load(old.World, parttest.Loaders{record.KindTimers: f.table.LoadTable, record.KindTimer: f.table.LoadTimer})
	parttest.Equal(t, "due", f.table.Due(), old.table.Due())
	parttest.Equal(t, "cancel", f.cancel("alice", "a"), effect.TimerCancelled)

	f.set("alice", "c", time.Minute)
	parttest.Equal(t, "fired", f.wait(time.Minute), []string{"alice/b", "alice/c"})
}
