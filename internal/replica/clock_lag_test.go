package replica_test

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// lagging returns a testbed with rules, whose time is 20 s behind. Its client "open" has a queued
// message, a will delay of 3 s and an expiry of 5 s.
func lagging(t *testing.T) testbed {
	s := newTestbed(t)
	s.enact()
	s.allow(onRobot1, &command.Tick{})

	c := connectAs(9, "dispatcher", "open")
	c.Expiry = 5
	c.WillDelay = 3
	c.Will = new(parseMessage("gone:x:retain"))
	s.allow(onSpare, c, &command.Subscribe{Connection: 9, Subscriptions: []command.Subscription{{Filter: "t", QoS: 1}}})
	s.allow(onSpare, &command.Publish{Connection: 9, Message: command.Message{Topic: "t", QoS: 1}})

	s.lag = 20 * second
	return s
}

// expectAfterJump makes up for the lag of 20 s, and wants each condition to end after its seconds.
func (s testbed) expectAfterJump(lasts map[int64]func() bool) {
	s.t.Helper()
	s.now += 20 * second
	s.lag = 0

	for passed := range int64(8) {
		s.allow(onBase, &command.Tick{})
		for seconds, holds := range lasts {
			if holds() != (passed <= seconds) { // the lag is rounded up
				s.t.Fatalf("what lasts %d s holds after %d s: %t", seconds, passed, holds())
			}
		}
		s.now += second
	}
}

// declareDead ends the connections of the spare. The deciding member may not serve their users.
func (s testbed) declareDead(decidingLag int64) {
	suspect := &command.Suspect{Member: onSpare, Incarnation: 1}
	s.allow(onBase, suspect)
	s.allow(onRobot1, suspect)
	s.lag = decidingLag
	s.allow(onUnnamed, suspect)
}

func TestAJumpAfterAStandstillShortensNoSessionOrWillDelay(t *testing.T) {
	for name, end := range map[string]func(testbed){
		"end":                   func(s testbed) { s.allow(onSpare, &command.End{Connection: 9, PublishWill: true}) },
		"operator":              func(s testbed) { s.allow(onBase, &command.Disconnect{ClientID: "open"}) },
		"death":                 func(s testbed) { s.declareDead(s.lag) },
		"a voter hides it":      func(s testbed) { s.declareDead(0) },
		"a voter overstates it": func(s testbed) { s.declareDead(200 * second) },
		"restart": func(s testbed) {
			s.allow(onBase, &command.Tick{})
			s.allow(onRobot1, &command.Tick{})
			s.lag = 0
			s.headers[onSpare] = command.Header{Incarnation: 2}
			s.allow(onSpare, &command.Tick{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := lagging(t)
			end(s)
			s.expectAfterJump(map[int64]func() bool{
				3: func() bool { return s.Counts().Retained == 0 },
				5: func() bool { return s.Counts().Queued == 1 },
			})
		})
	}
}

// The session lasts 5 s, and gets 2 s for the jump, which costs it a beat at most.
func TestASessionThatWaitsForTheBudgetKeepsItsLag(t *testing.T) {
	for passed, want := range map[int64]bool{6: true, 7: false} {
		s := lagging(t)
		s.allow(onBase, &command.Tick{})
		s.Overload(onSpare)
		s.reload()

		s.now += passed * second
		s.Idle(passed * second)
		s.twin.Idle(passed * second)
		s.lag = 0
		if got := s.resumes(onBase, connectAs(1, "dispatcher", "open")); got != want {
			t.Errorf("after %d s, the session is present: %t", passed, got)
		}
	}
}

func TestAJumpAfterAStandstillShortensNoBanOrIdleQueue(t *testing.T) {
	s := lagging(t)
	s.allow(onBase, &command.Ban{Target: command.BanTarget{Kind: command.BanClient, Value: "x"}, Seconds: 3})
	idle := &command.SetQueue{Name: "idle", Filter: "idle"}
	idle.Settings.Expiry = 5
	s.allow(onBase, idle)

	s.expectAfterJump(map[int64]func() bool{
		3: func() bool { return s.Counts().Bans == 1 },
		5: func() bool { return len(s.ViewWorkQueues()) == 2 },
	})
}

func TestALagIsBoundedAndHoldsBackNoUndelayedWill(t *testing.T) {
	s := lagging(t)
	s.lag = 1000 * second
	s.allow(onSpare, &command.End{Connection: 9})
	s.allow(onBase, leaving("gone", connectAs(1, "dispatcher", "open2")))
	if res := s.allow(onBase, &command.End{Connection: 1, PublishWill: true}); len(topicsIn(res.Effects)) != 1 {
		t.Error("the will is not published at once")
	}

	stayUp(s.reloaded, (2+5)*time.Second, func(tick command.Command) *effect.Result { return s.allow(onBase, tick) })
	if s.resumes(onBase, connectAs(2, "dispatcher", "open")) {
		t.Error("the session is still present")
	}
}
