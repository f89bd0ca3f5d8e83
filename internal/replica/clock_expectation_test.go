package replica_test

import (
	"math"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// expiringWill returns a CONNECT whose will is retained for 5 s.
func expiringWill(user string) *command.Connect {
	c := connectAs(9, user, user)
	c.Will = new(parseMessage("state/" + user + ":x:retain:expiry=5"))
	return c
}

// tickUntil lets time pass until the state has so many retained messages, and returns the seconds.
func (s testbed) tickUntil(node, retained int) int64 {
	s.t.Helper()
	start := s.now
	for s.Counts().Retained != retained {
		if s.now-start > 60*second {
			s.t.Fatalf("the state never has %d retained messages", retained)
		}
		s.now += second / 2
		s.allow(node, &command.Tick{})
	}
	return (s.now - start) / second
}

func TestWhatTheClusterPublishesIsKeptLongerByTheLag(t *testing.T) {
	fails := &command.End{Connection: 9, PublishWill: true}
	for name, publish := range map[string]func(testbed, *command.Connect){
		"end": func(s testbed, c *command.Connect) { s.allow(onSpare, c, fails) },
		"delay": func(s testbed, c *command.Connect) {
			c.WillDelay = 1
			s.allow(onSpare, c, fails)
		},
		"timer": func(s testbed, c *command.Connect) {
			c.WillInstructions = &command.Instructions{Timer: &command.Timer{Delay: time.Second}}
			s.allow(onSpare, c, fails)
		},
		"takeover": func(s testbed, c *command.Connect) {
			s.allow(onSpare, c)
			s.allow(onRobot2, c)
		},
		"operator": func(s testbed, c *command.Connect) { s.allow(onSpare, c, &command.Disconnect{ClientID: "d"}) },
		"death": func(s testbed, c *command.Connect) {
			s.allow(onSpare, c)
			for _, node := range []int{onBase, onRobot1, onUnnamed} {
				s.allow(node, &command.Suspect{Member: onSpare, Incarnation: 1})
			}
		},
	} {
		s := newTestbed(t)
		s.lag = 4 * second
		publish(s, expiringWill("d"))
		s.tickUntil(onBase, 1)

		if kept := s.tickUntil(onBase, 0); kept != 10 { // the lag is rounded up
			t.Errorf("%s: the message is kept for %d s, want 10", name, kept)
		}
	}
}

// A jump does not make a timer fire earlier, so its message has nothing to make up for.
func TestATimerThatFiresAfterTheJumpHasNoLag(t *testing.T) {
	s := newTestbed(t)
	c := expiringWill("d")
	c.WillInstructions = &command.Instructions{Timer: &command.Timer{Delay: 2 * time.Second}}
	s.lag = 20 * second
	s.allow(onBase, c, &command.End{Connection: 9, PublishWill: true})
	s.now += s.lag
	s.lag = 0

	s.tickUntil(onBase, 1)
	if kept := s.tickUntil(onBase, 0); kept != 5 {
		t.Errorf("the message is kept for %d s, want 5", kept)
	}
}

func TestANodeProlongsOnlyTheMessagesOfUsersThatItMayServe(t *testing.T) {
	for node, want := range map[int]int64{onBase: 10, onRobot1: 10, onRobot2: 5, onUnnamed: 5} {
		s := newTestbed(t)
		s.enact()
		c := expiringWill("robot-1")
		c.WillDelay = 1
		s.allow(onRobot1, c, &command.End{Connection: 9, PublishWill: true})

		s.lag = 4 * second
		s.tickUntil(node, 1)
		if kept := s.tickUntil(node, 0); kept != want {
			t.Errorf("node %d has the message kept for %d s, want %d", node, kept, want)
		}
	}
}

// A machine that is loaded between two events knows no expectation, and must not differ.
func TestAnExpectationHoldsForItsNodeAndEvent(t *testing.T) {
	for _, test := range []struct {
		level, node int
		nextEvent   bool
		lags        bool
	}{
		{level.ArrivalTimes, onBase, false, true},
		{level.ArrivalTimes, onBase, true, false},
		{level.ArrivalTimes, onSpare, false, false},
		{level.ArrivalTimes - 1, onBase, false, false},
	} {
		s := newTestbedAt(t, test.level)
		s.allow(onBase, expiringWill("d"))
		for _, m := range []*replica.Machine{s.Machine, s.twin} {
			m.NoteExpectation(test.node, command.AppendExpectation(command.AppendSalt(nil, 0, 0), math.MaxInt64))
			if test.nextEvent {
				m.Enter(event.ID{})
			}
		}

		effects := s.allow(onBase, &command.End{Connection: 9, PublishWill: true}).Effects
		if lag := effects[1].Message.Lag(); (lag > 0) != test.lags {
			t.Errorf("%+v: the lag is %v", test, time.Duration(lag))
		}
	}
}
