package node_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// machine simulates the computer that a cluster's nodes run on, with a clock that may be wrong.
type machine struct {
	began  time.Time
	passed time.Duration // while all nodes were stopped
	wrong  time.Duration // by which the system's clock is ahead
	boot   int
}

func (m *machine) look() clock.Moment {
	uptime := int64(time.Since(m.began) + m.passed)
	return clock.Moment{Wall: m.began.UnixNano() + uptime + int64(m.wrong), Boot: fmt.Sprint(m.boot), Uptime: uptime}
}

// restart stops all members, calls change, and starts them again.
func (d *durable) restart(m *machine, change func()) {
	d.t.Helper()
	for i := range d.members {
		if err := d.halt(i); err != nil {
			d.t.Fatalf("node %d: %v", i, err)
		}
	}
	change()
	for i := range d.members {
		d.configs[i].Clock = clock.New(clock.Config{Dir: d.path(i), ReadMachine: m.look})
		d.boot(i)
	}
}

// anchored reports whether all members have stored the current time on disk.
func (d *durable) anchored() bool {
	for i := range d.members {
		if _, err := os.Stat(filepath.Join(d.path(i), "CLOCK")); err != nil {
			return false
		}
	}
	return true
}

// do submits commands at the first member and waits until they are applied there.
func (d *durable) do(commands ...command.Command) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	n := d.members[0].node
	for _, cmd := range commands {
		if err := n.Pool().Submit(ctx, fair.Key{}, cmd, effect.Token{}); err != nil {
			d.t.Fatal(err)
		}
	}
	eventually(d.t, "it is applied", func() bool { return n.Status().PoolCount == 0 })
}

// waits lists which of the timers that wait has set up are still pending on the first member.
func (d *durable) waits() (list []string) {
	d.t.Helper()
	err := d.members[0].node.Do(func(m *replica.Machine) {
		if m.Stored("sleeper") {
			list = append(list, "session")
		}
		will := "will"
		m.Retained("#", "", func(r replica.Retained) bool {
			if r.Message.Topic == "will" {
				will = ""
			} else {
				list = append(list, "message")
			}
			return true
		})
		if will != "" {
			list = append(list, will)
		}
		m.Bans(func(b *effect.BanEntry) {
			if b.Until != math.MaxInt64 {
				list = append(list, "ban")
			}
		})
	})
	if err != nil {
		d.t.Fatal(err)
	}
	return list
}

// wait sets up one timer of each kind, with the given duration.
func (d *durable) wait(long time.Duration) {
	seconds := uint32(long / time.Second)
	payload := []byte("x")
	d.do(
		&command.Connect{Connection: 1, ClientID: "sleeper", Expiry: seconds},
		&command.Publish{Connection: 1, Message: command.Message{
			Topic: "message", Payload: payload, Retain: true, HasExpiry: true, Expiry: seconds,
		}},
		&command.End{Connection: 1},
		&command.Connect{
			Connection: 2, ClientID: "dying", Expiry: command.Never, WillDelay: seconds,
			Will: &command.Message{Topic: "will", Payload: payload, Retain: true},
		},
		&command.End{Connection: 2, PublishWill: true},
		&command.Ban{Target: command.BanTarget{Kind: command.BanClient, Value: "eve"}, Seconds: seconds},
	)
}

// TestWrongClockIsCorrected: timers run for the right duration, although the system clock was far
// off at one start and right at the next.
func TestWrongClockIsCorrected(t *testing.T) {
	const day = 24 * time.Hour
	for _, members := range []int{1, 4} {
		for name, wrong := range map[string]time.Duration{"fast": 30 * day, "slow": -30 * day} {
			t.Run(fmt.Sprintf("%s, %d members", name, members), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					d := newDurable(t, members)
					m := &machine{began: time.Now(), wrong: wrong}
					d.restart(m, func() {})
					d.wait(day)
					eventually(t, "the file is written", func() bool { return d.anchored() })
					d.restart(m, func() { m.wrong, m.passed = 0, time.Hour })
					d.do(&command.Tick{})
					if list := d.waits(); len(list) != 4 {
						t.Errorf("after an hour of a day only these wait: %q", list)
					}
					d.restart(m, func() { m.passed += day })
					eventually(t, "after a day nothing waits", func() bool { return len(d.waits()) == 0 })
				})
			})
		}
	}
}

// TestClockIsCorrectedAboveTheFirstLevel: timers also run correctly if the computers reboot in
// between, so that no node knows how much time has passed.
func TestClockIsCorrectedAboveTheFirstLevel(t *testing.T) {
	const day = 24 * time.Hour
	for name, wrong := range map[string]time.Duration{"fast": 30 * day, "slow": -30 * day} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				d := newDurable(t, 4)
				for i := range d.configs {
					d.configs[i].RiseAfter = time.Second
				}
				m := &machine{began: time.Now(), wrong: wrong}
				d.restart(m, func() {})
				eventually(t, "the level has risen", func() bool { return d.members[0].node.Level() == level.Highest })
				d.wait(day)
				d.restart(m, func() { m.wrong, m.passed, m.boot = 0, time.Hour, 1 })
				d.do(&command.Tick{})
				if list := d.waits(); len(list) != 4 {
					t.Errorf("after an hour of a day only these wait: %q", list)
				}
			})
		})
	}
}

// TestClockIsCorrectedByAReboot: the cluster's time goes on though the system's clock is far behind
// it, and no file says how much time has passed.
func TestClockIsCorrectedByAReboot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 4)
		m := &machine{began: time.Now(), wrong: 30 * 24 * time.Hour}
		d.restart(m, func() {})
		d.do(&command.Tick{})
		d.restart(m, func() { m.wrong = 0; m.boot++ })
		now := func() (at int64) {
			d.do(&command.Tick{})
			if err := d.members[0].node.Do(func(m *replica.Machine) { at = m.Time() }); err != nil {
				t.Fatal(err)
			}
			return at
		}
		first := now() // a clock that stands still goes on by microseconds
		eventually(t, "the cluster's time goes on", func() bool { return now() > first+int64(100*time.Millisecond) })
	})
}

// TestWrongClockShows: a member whose clock is an hour behind reports that, and so do its peers.
func TestWrongClockShows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		c := newCluster(t, 4, func(i int, cfg *node.Config) {
			if i == 2 {
				cfg.Now = func() int64 { return start.Add(-time.Hour).UnixNano() + int64(time.Since(start)) }
			}
		})
		c.start(0, 1, 2, 3)
		hours := func(ahead *time.Duration) float64 {
			if ahead == nil {
				return math.NaN()
			}
			return ahead.Round(time.Hour).Hours()
		}
		for i, m := range c.members {
			want := 0.0
			if i == 2 {
				want = -1
			}
			eventually(t, "all members tell what their clocks show", func() bool {
				s := m.node.Status()
				told := hours(s.ClockAhead) == want && len(s.Peers) == 3
				for _, p := range s.Peers {
					own := 0.0
					if p.Member == 2 {
						own = -1
					}
					told = told && hours(p.ClockAhead) == own-want
				}
				return told
			})
		}
	})
}

// backdating is a consumer that counts the results whose time is before that in their token.
type backdating struct{ applied, early atomic.Int64 }

func (*backdating) Restored(*replica.Machine) {}

func (b *backdating) Applied(results []effect.Result) {
	for i := range results {
		if submitted, ok := results[i].Token.Owner.(*int64); ok {
			if results[i].Time < *submitted {
				b.early.Add(1)
			}
			b.applied.Add(1)
		}
	}
}

// Otherwise a delay would end early, by as long as the node had paused after it read its clock.
func TestNoTransactionHasATimeBeforeItsSubmission(t *testing.T) {
	t.Parallel()
	began := time.Now()
	var reading atomic.Int64
	pausing := clock.New(clock.Config{Steady: func() int64 {
		now := int64(time.Since(began))
		reading.Store(now)
		time.Sleep(time.Millisecond)
		return now
	}})
	base := pausing.Now() - reading.Load()

	c := newCluster(t, 1, func(_ int, cfg *node.Config) { cfg.Clock = pausing })
	var seen backdating
	c.members[0].consumer = &seen
	c.start(0)

	const count = 200
	for range count {
		token := effect.Token{Owner: new(base + int64(time.Since(began)))}
		if err := c.members[0].node.Pool().Submit(t.Context(), fair.Key{}, &command.Tick{}, token); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
	}

	eventually(t, "all is applied", func() bool { return seen.applied.Load() == count })
	if early := seen.early.Load(); early > 0 {
		t.Errorf("%d of %d transactions have an earlier time", early, count)
	}
}
