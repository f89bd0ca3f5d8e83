package replica_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/replica/timers"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// timed is a machine whose consensus time the test moves. Connection 1 is ann's, and connection 2
// is ben's.
type timed struct {
	*reloaded
	fired []string // the topics of the messages that were published
}

func newTimed(t *testing.T, limits limit.Limits) *timed {
	x := &timed{reloaded: newReloaded(t, level.Highest, limits)}
	x.do(&command.Connect{Connection: 1, ClientID: "a", User: "ann"})
	x.do(&command.Connect{Connection: 2, ClientID: "b", User: "ben"})
	return x
}

func (x *timed) do(cmd command.Command) *effect.Result {
	x.t.Helper()
	res := x.apply(0, cmd)
	for _, e := range res.Effects {
		if e.Kind == effect.Deliver {
			x.fired = append(x.fired, e.Message.Topic)
		}
	}
	return res
}

// idle lets time pass as an idle cluster does: with a tick whenever the machine asks for one, which
// takes a millisecond to order.
func (x *timed) idle(d time.Duration) (ticks int) {
	for end := x.now + int64(d); ; ticks++ {
		beat, _, ok := x.Beat()
		next := max(x.now, x.EventTime()+beat+int64(time.Millisecond))
		if !ok || next > end {
			x.now = end
			return ticks
		}
		x.now = next
		x.do(&command.Tick{})
	}
}

func (x *timed) hasFired(want ...string) {
	x.t.Helper()
	if !slices.Equal(x.fired, want) {
		x.t.Fatalf("%q were published, want %q", x.fired, want)
	}
	x.fired = nil
}

func later(connection uint64, topic string, timer command.Timer) *command.Publish {
	return &command.Publish{
		Connection:   connection,
		Message:      command.Message{Topic: topic, Payload: []byte("p"), QoS: 1},
		Instructions: &command.Instructions{Timer: &timer},
	}
}

func TestATimerIsNeitherEarlyNorLate(t *testing.T) {
	for _, delay := range []time.Duration{5 * time.Millisecond, time.Second, 90 * time.Second, 24 * time.Hour} {
		x := newTimed(t, limit.Defaults)
		x.every = 50
		x.do(later(1, "t", command.Timer{Delay: delay}))
		x.do(&command.End{Connection: 1})
		ticks := x.idle(delay - 1)
		x.hasFired()
		x.idle(2 * time.Millisecond)
		x.hasFired("t")
		if most := 100 + int(delay/(10*time.Second)); ticks > most {
			t.Errorf("a delay of %v took %d ticks, want at most %d", delay, ticks, most)
		}
		if ticks := x.idle(time.Hour); ticks > 0 {
			t.Errorf("%d ticks although nothing waits", ticks)
		}
	}
}

// The model is a list of deadlines that is searched from end to end.
func TestTimersAgreeWithAList(t *testing.T) {
	type entry struct {
		connection  uint64
		name, topic string
		at          int64
	}
	for seed := range uint64(10) {
		x, dice := newTimed(t, limit.Defaults), rand.New(rand.NewPCG(seed, 0))
		x.every = 7
		var list []entry
		for step := range 400 {
			x.now += dice.Int64N(3) * int64(20*time.Millisecond)
			var due []string
			for ; len(list) > 0 && list[0].at <= x.now; list = list[1:] {
				due = append(due, list[0].topic)
			}
			timer := command.Timer{
				Name:  []string{"", "", "x", "y"}[dice.IntN(4)],
				Delay: time.Duration(dice.IntN(30)) * 20 * time.Millisecond,
			}
			e := entry{1 + dice.Uint64N(2), timer.Name, fmt.Sprint(step), x.now + int64(timer.Delay)}
			want := effect.TimerSet
			before := len(list)
			list = slices.DeleteFunc(list, func(old entry) bool {
				return e.name != "" && old.name == e.name && old.connection == e.connection
			})
			if e.name != "" && dice.IntN(3) == 0 {
				timer = command.Timer{Name: e.name, Cancel: true}
				want = []effect.TimerChange{effect.TimerAbsent, effect.TimerCancelled}[before-len(list)]
			} else {
				list = append(list, e)
				slices.SortStableFunc(list, func(a, b entry) int { return int(a.at - b.at) })
			}
			if res := x.do(later(e.connection, e.topic, timer)); res.Timer != want {
				t.Fatalf("seed %d, step %d: change %d, want %d", seed, step, res.Timer, want)
			}
			x.hasFired(due...)
			views := slices.SortedFunc(x.ViewTimers, timers.View.Compare)
			if !slices.EqualFunc(views, list, func(v timers.View, e entry) bool {
				return v.Message.Topic == e.topic && v.Due == e.at && v.Name == e.name
			}) {
				t.Fatalf("seed %d, step %d: the timers are %+v, want %+v", seed, step, views, list)
			}
		}
	}
}

func TestAStallDoesNotFireAWatchdog(t *testing.T) {
	watchdog := later(1, "silent", command.Timer{Name: "w", Delay: 10 * time.Second})
	for _, age := range []time.Duration{0, 5 * time.Second, 9990 * time.Millisecond} {
		x := newTimed(t, limit.Defaults)
		x.every = 10
		x.do(watchdog)
		x.idle(age)
		for range 4 { // the cluster recovers in fits, and other transactions are ordered first
			x.now += int64(time.Minute)
			x.do(&command.Tick{})
		}
		x.idle(900 * time.Millisecond)
		x.do(watchdog)
		x.idle(9999 * time.Millisecond)
		x.hasFired()
		x.idle(3 * time.Millisecond)
		x.hasFired("silent")
	}
}

func TestTimerIsNotDelayedByAnEarlierStall(t *testing.T) {
	x := newTimed(t, limit.Defaults)
	x.do(later(1, "old", command.Timer{Name: "w", Delay: time.Minute}))
	x.now += int64(time.Minute)
	x.do(later(1, "old", command.Timer{Name: "w", Cancel: true}))
	x.idle(time.Hour)
	x.do(later(1, "new", command.Timer{Delay: 50 * time.Millisecond}))
	x.idle(52 * time.Millisecond)
	x.hasFired("new")
}

func TestTimerIsNotDelayedByAnEarlierTimersCost(t *testing.T) {
	x := newTimed(t, limit.Defaults)
	x.every = 100
	large := later(1, "old", command.Timer{})
	large.Message.Payload = make([]byte, 12<<20)
	x.idle(time.Second)
	x.do(large)
	x.idle(time.Hour)
	x.hasFired("old")
	x.do(later(2, "new", command.Timer{}))
	x.idle(2 * time.Millisecond)
	x.hasFired("new")
}

func TestASlowClusterStillFiresTimers(t *testing.T) {
	x := newTimed(t, limit.Defaults)
	x.do(later(1, "t", command.Timer{Delay: time.Second}))
	for range 20 {
		x.now += int64(time.Second)
		x.do(&command.Tick{})
	}
	x.hasFired("t")
}

func TestManyDueTimersLeaveRoomForOthers(t *testing.T) {
	const many = 5000
	x := newTimed(t, limit.Defaults)
	var want []string
	m, h := x.Machine, &x.headers[0]
	for i := range many { // without the twin, which checks all accounts after each transaction
		want = append(want, fmt.Sprint(i))
		m.Apply(x.now, 0, later(1, want[i], command.Timer{Delay: time.Second}).Append(h.Append(nil)), &effect.Result{})
		h.Number++
	}
	x.every = 25
	x.reload()
	x.do(later(2, "other", command.Timer{Delay: time.Second + 10*time.Millisecond}))
	x.idle(999 * time.Millisecond)
	x.now += int64(time.Millisecond)
	for range 256 { // a batch of a busy cluster
		x.now += int64(time.Microsecond)
		x.do(&command.Tick{})
	}
	if n := len(x.fired); n < 100 || n > 600 {
		t.Errorf("one batch has published %d timers", n)
	}
	x.idle(12 * time.Millisecond)
	if !slices.Contains(x.fired, "other") || len(x.fired) > many/2 {
		t.Errorf("another user's timer is not among the first %d", len(x.fired))
	}
	x.idle(350 * time.Millisecond)
	x.fired = slices.DeleteFunc(x.fired, func(topic string) bool { return topic == "other" })
	x.hasFired(want...)
}

func TestBansApplyWhenATimerIsDue(t *testing.T) {
	token := strings.Repeat("x", logging.ShortestToken)
	alias := logging.Alias(token)
	for _, c := range []struct {
		user, address string
		kind          command.BanKind
		value         string
		seconds       uint32
		dropped       bool
	}{
		{"cy", "192.0.2.7", command.BanClient, "c", 0, true},
		{"cy", "192.0.2.7", command.BanUser, "cy", 0, true},
		{"cy", "192.0.2.7", command.BanAddress, "192.0.2.0/24", 0, true},
		{"cy", "2001:db8::1", command.BanAddress, "2001:db8::1/128", 0, true},
		{token, "", command.BanUser, alias, 0, true},
		{alias, "", command.BanUser, token, 0, true},
		{"cy", "192.0.2.7", command.BanUser, "c", 0, false},
		{"cy", "192.0.3.7", command.BanAddress, "192.0.2.0/24", 0, false},
		{"cy", "", command.BanAddress, "0.0.0.0/0", 0, false},
		{"cy", "192.0.2.7", command.BanAddress, "192.0.2.0/24", 1, false},
		{alias, "", command.BanUser, token, 1, false},
	} {
		x := newTimed(t, limit.Defaults)
		address, _ := netip.ParseAddr(c.address)
		x.do(&command.Connect{Connection: 3, ClientID: "c", User: c.user})
		x.do(later(3, "t", command.Timer{Delay: 2 * time.Second, Address: address}))
		x.do(&command.Ban{Target: target(c.kind, c.value), Seconds: c.seconds})
		x.idle(1999 * time.Millisecond)
		x.now += int64(time.Millisecond)
		drops := x.do(&command.Tick{}).Drops
		if (len(x.fired) == 0) != c.dropped ||
			(len(drops) == 1 && drops[0].Reason == loss.TimerDropped) != c.dropped || x.Counts().Timers > 0 {
			t.Errorf("%+v: published %q, dropped %+v", c, x.fired, drops)
		}
	}
}

func TestTimersAreBounded(t *testing.T) {
	limits := limit.Defaults
	limits.Timers, limits.TimerBytes = 3, 4000
	x := newTimed(t, limits)
	named := func(connection uint64, name string, size int) *command.Publish {
		p := later(connection, name, command.Timer{Name: name, Delay: time.Second})
		p.Message.Payload = make([]byte, size)
		return p
	}
	x.do(quotaOf("ann", limit.PoolTimers, 2))
	x.expect(named(1, "x", 1), effect.Applied)
	x.expect(named(1, "y", 1), effect.Applied)
	x.expect(named(1, "z", 1), effect.Full)
	x.expect(named(2, "x", 1), effect.Applied)
	x.expect(named(2, "z", 1), effect.Full)
	x.expect(named(1, "x", 1), effect.Applied) // a refresh needs no room
	x.expect(named(1, "y", 4000), effect.Full) // and the old timer stays
	x.expect(&command.CancelTimer{ID: 3}, effect.Applied)
	x.expect(&command.CancelTimer{ID: 3}, effect.Unknown)
	x.idle(2 * time.Second)
	x.hasFired("y", "x")
	if c := x.Counts(); c.TimerBytes != 0 || c.TimersFired != 2 || c.TimersCancelled != 1 || c.TimersRefused != 3 {
		t.Errorf("the counts are %+v", c)
	}
}

func TestATimerOutlivesItsCluster(t *testing.T) {
	x := newTimed(t, limit.Defaults)
	x.apply(3, &command.Connect{Connection: 1, ClientID: "far", User: "fay"})
	p := later(1, "t", command.Timer{Delay: time.Second})
	p.Message.Retain = true
	p.Message.HasExpiry = true
	p.Message.Expiry = 1
	p.Message.Sender = &command.Sender{User: "forged", ClientID: "x"}
	x.apply(3, p)
	x.Resettle(1)
	if err := x.disk.flush(x.Machine); err != nil {
		t.Fatal(err)
	}
	m, err := replica.Load(1, x.limits, x.disk.sorted())
	if err != nil {
		t.Fatal(err)
	}
	for h := (command.Header{Incarnation: 1}); m.Counts().Timers > 0 && h.Number < 100; h.Number++ {
		m.Apply(int64(time.Hour)+int64(h.Number)*int64(100*time.Millisecond), 0,
			(&command.Tick{}).Append(h.Append(nil)), &effect.Result{})
	}
	if r, ok := m.RetainedFrom("t", ""); !ok || r.Message.Sender.User != "fay" || r.Index != m.Index() {
		t.Errorf("%+v is retained", r)
	}
}

func TestTimersThatNoNodeSubmitsAreMalformed(t *testing.T) {
	for _, timer := range []command.Timer{
		{Cancel: true}, {Delay: -1}, {Delay: command.MaxDelay + 1}, {Name: strings.Repeat("x", command.MaxTimerName+1)},
	} {
		if _, err := command.Decode(later(1, "t", timer).Append(nil)); err == nil {
			t.Errorf("%+v is decoded", timer)
		}
	}
	old := newReloaded(t, level.Queues, limit.Defaults)
	old.apply(0, &command.Connect{Connection: 1, ClientID: "a", Expiry: 9})
	old.expect(later(1, "t", command.Timer{}), effect.Invalid)
	old.expect(&command.CancelTimer{ID: 1}, effect.Invalid)
	old.expect(&command.Subscribe{Connection: 1, Subscriptions: []command.Subscription{{Filter: "t", Sender: true}}},
		effect.Invalid)
}

// BenchmarkMillionTimers sets a million timers of one user, and publishes them. It reports the time
// for each, with hashing the state.
func BenchmarkMillionTimers(b *testing.B) {
	const timers = 1_000_000
	var setting, firing, longest time.Duration
	for b.Loop() {
		m, h, now := replica.New(4, limit.Defaults), command.Header{Incarnation: 1}, int64(1)
		var res effect.Result
		apply := func(cmd command.Command) {
			m.Apply(now, 0, cmd.Append(h.Append(nil)), &res)
			if h.Number++; h.Number%1000 == 0 || len(res.Effects) > 1 {
				m.Flush(func(_, _ []byte) {})
			}
		}
		m.Raise(level.Highest)
		apply(&command.Connect{Connection: 1, ClientID: "a", User: "ann"})
		start := time.Now()
		for i := range timers {
			apply(later(1, "t", command.Timer{Name: fmt.Sprint(i), Delay: time.Second}))
		}
		if setting += time.Since(start); m.Counts().Timers != timers {
			b.Fatalf("%d timers wait", m.Counts().Timers)
		}
		for m.Counts().Timers > 0 {
			now, start = now+int64(20*time.Millisecond), time.Now()
			apply(&command.Tick{})
			firing, longest = firing+time.Since(start), max(longest, time.Since(start))
		}
	}
	b.ReportMetric(float64(setting)/timers/float64(b.N), "ns/set")
	b.ReportMetric(float64(firing)/timers/float64(b.N), "ns/fire")
	b.ReportMetric(float64(longest.Microseconds()), "µs/longest-index")
}
