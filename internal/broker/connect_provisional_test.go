package broker_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// starter is a node that has started without a quorum. Its files know every user but "remote".
type starter struct {
	*kit
	earlyAccess atomic.Uint32
	level       atomic.Uint64
	refuses     atomic.Bool
	caughtUp    chan struct{}
	made        chan struct{} // closed when caughtUp is set; it lives outside virtual time

	rules   atomic.Pointer[users.Rules] // of all users; nil allows everything
	removed atomic.Bool                 // of all users
}

func (s *starter) Stands() bool { return !s.removed.Load() }
func (*starter) Leave()         {}

func playProvisional(t *testing.T, earlyAccess broker.EarlyAccess, script func(s *starter)) {
	s := &starter{made: make(chan struct{})}
	s.earlyAccess.Store(uint32(earlyAccess))
	s.level.Store(level.First)

	config := broker.Config{
		StallDispatchLocal: true, BindClientIDs: true, MaxSessionExpiry: time.Hour,
		EarlyAccess:    func() broker.EarlyAccess { return broker.EarlyAccess(s.earlyAccess.Load()) },
		DecidedByFiles: func(a *broker.Attempt) bool { return a.User != "remote" },
		Keep:           func(fair.Key, effect.Token) {}, // the stream is stalled until the clients are confirmed
		CaughtUp:       func() <-chan struct{} { <-s.made; return s.caughtUp },
		Level:          s.level.Load,
		NamesUsers:     func() bool { return s.level.Load() >= level.UserNames },
		Refusal:        func(bool) string { return map[bool]string{true: "no trust.toml"}[s.refuses.Load()] },
	}
	loginsOf(&config).accounts = func(_ context.Context, a *broker.Attempt) (*broker.Grant, error) {
		if a.User == "" {
			return nil, broker.ErrPass
		}
		return &broker.Grant{Login: s, Ceilings: s.ceilings}, nil
	}

	play(t, config, func(k *kit) {
		s.kit = k
		s.caughtUp = make(chan struct{})
		close(s.made)

		// The machine is ahead of what the broker knows, so that other nodes' commands can be applied.
		k.stream.rise(t)
		k.stream.stall()
		script(s)
	})
}

func (s *starter) ceilings() []*users.Rules {
	if rules := s.rules.Load(); rules != nil {
		return []*users.Rules{rules}
	}
	return nil
}

func (s *starter) catchUp() {
	s.settle()
	s.level.Store(level.Highest)
	s.earlyAccess.Store(uint32(broker.NoEarlyAccess))
	close(s.caughtUp)
	s.settle()
	s.stream.resume()
	time.Sleep(time.Second)
}

func (s *starter) enter(name string, change ...func(*mqtt.Connect)) *peer {
	s.t.Helper()
	return s.join(name, mqtt.V311, change...)
}

// publishElsewhere has another node order a message at QoS 0, at a time in the past.
func (s *starter) publishElsewhere(number uint64, ago time.Duration, m command.Message) {
	_ = s.stream.Do(func(*replica.Machine) { s.stream.behind = ago })
	if number == 0 {
		s.stream.elsewhere(0, &command.Connect{Connection: 1, ClientID: "far", Clean: true})
	}
	s.stream.elsewhere(number+1, &command.Publish{Connection: 1, Message: m})
	_ = s.stream.Do(func(*replica.Machine) { s.stream.behind = 0 })
}

func TestProvisionalClientsReachEachOtherAndStay(t *testing.T) {
	for _, earlyAccess := range []broker.EarlyAccess{broker.AccessByFiles, broker.AccessByState} {
		playProvisional(t, earlyAccess, func(s *starter) {
			pub, sub := s.enter("pub", as("alice", "x")), s.enter("sub")
			sub.subscribe("a")
			pub.publish("a", "early", 1, 1)
			sub.gets(`PUBLISH a "early"`)
			pub.gets()

			s.catchUp()
			pub.gets("PUBACK #1")
			pub.publish("a", "late", 1, 2)
			sub.gets(`PUBLISH a "late" q1 #1`)

			_ = s.stream.Do(func(m *replica.Machine) {
				if v, _ := m.ViewSession("pub"); v.User != "alice" {
					t.Errorf("the cluster takes alice for %q", v.User)
				}
			})
		})
	}
}

func TestWhoIsNotAdmittedProvisionallyWaits(t *testing.T) {
	for name, c := range map[string]struct {
		earlyAccess broker.EarlyAccess
		refuses     bool
		change      func(*mqtt.Connect)
	}{
		"no earlyAccess":     {broker.NoEarlyAccess, false, as("alice", "x")},
		"earlier cluster":    {broker.AccessRevoked, false, as("alice", "x")},
		"require-trust":      {broker.AccessByFiles, true, as("alice", "x")},
		"user of others":     {broker.AccessByFiles, false, as("remote", "x")},
		"reserved will":      {broker.AccessByFiles, false, withWill("$to/somebody")},
		"persistent session": {broker.AccessByState, false, func(c *mqtt.Connect) { c.CleanStart = false }},
	} {
		t.Run(name, func(t *testing.T) {
			playProvisional(t, c.earlyAccess, func(s *starter) {
				s.refuses.Store(c.refuses)
				p := s.dial("client", mqtt.V311)
				p.connect(c.change)
				time.Sleep(5 * time.Second)
				p.gets()

				s.refuses.Store(false)
				s.catchUp()
				p.gets("CONNACK 00")
			})
		})
	}
}

func TestAClientThatFailsTheSecondCheckLeavesNothingBehind(t *testing.T) {
	for name, change := range map[string]func(s *starter){
		"ban":     func(s *starter) { s.stream.elsewhere(0, &command.Ban{Target: target(command.BanUser, "eve")}) },
		"removal": func(s *starter) { s.removed.Store(true) },
		"rules":   func(s *starter) { s.rules.Store(&users.Rules{}) },
	} {
		for _, leaves := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				playProvisional(t, broker.AccessByState, func(s *starter) {
					eve := s.enter("eve", as("eve", "x"), withWill("door"))
					eve.retain("door", "open")
					if leaves {
						eve.hangUp()
						time.Sleep(time.Second)
					}

					change(s)
					s.catchUp()
					if !leaves {
						eve.gets("closed")
					}
					s.enter("sub").subscribe("door") // no retained message follows
				})
			})
		}
	}
}

func TestAProvisionalClientTakesNoSessionThatItsNodeDidNotKnow(t *testing.T) {
	for name, change := range map[string]func(*mqtt.Connect){
		"of another user": as("eve", "x"),
		"of its own":      func(c *mqtt.Connect) { as("alice", "x")(c); c.CleanStart = false },
	} {
		t.Run(name, func(t *testing.T) {
			playProvisional(t, broker.AccessByFiles, func(s *starter) {
				p := s.dial("door", mqtt.V5)
				p.connect(change)
				p.getsUntimed("CONNACK 00…")

				s.stream.elsewhere(0, &command.Connect{Connection: 1, ClientID: "door", User: "alice", Expiry: 600})
				s.stream.elsewhere(1, &command.End{Connection: 1})
				s.catchUp()
				if got := p.take(); len(got) != 2 || got[1] != "closed" {
					t.Errorf("the client gets %q", got)
				}
				_ = s.stream.Do(func(m *replica.Machine) {
					if !m.Stored("door") {
						t.Error("the session is gone")
					}
				})
			})
		})
	}
}

func TestCatchingUpBringsAProvisionalClientNoOldMessages(t *testing.T) {
	playProvisional(t, broker.AccessByState, func(s *starter) {
		time.Sleep(time.Hour)
		sub, watcher := s.enter("sub"), s.enter("watcher")
		sub.subscribe("a")
		watcher.subscribe("b")

		s.publishElsewhere(0, time.Minute, command.Message{Topic: "a", Payload: []byte("old")})
		s.publishElsewhere(1, time.Minute, command.Message{Topic: "b", Payload: []byte("old"), Retain: true})
		time.Sleep(time.Second)
		s.publishElsewhere(2, 0, command.Message{Topic: "a", Payload: []byte("new")})
		s.catchUp()

		sub.gets(`PUBLISH a "new"`)
		watcher.gets("closed") // so that it subscribes again, and gets the retained message
	})
}

func TestProvisionalClientsAreClosedWhenAPeerShowsAnEarlierCluster(t *testing.T) {
	playProvisional(t, broker.AccessByFiles, func(s *starter) {
		p := s.enter("client")
		s.earlyAccess.Store(uint32(broker.AccessRevoked))
		time.Sleep(time.Second)
		p.gets("closed")
	})
}

func TestRequestsThatNeedTheStateWaitForIt(t *testing.T) {
	playProvisional(t, broker.AccessByFiles, func(s *starter) {
		pub, sub, late := s.enter("pub"), s.enter("sub"), s.enter("late")
		pub.publish("$to/sub", "x", 1, 1)

		// The node catches up, and may have retained messages before it has the client's ban.
		s.earlyAccess.Store(uint32(broker.NoEarlyAccess))
		late.ask(1, mqtt.Subscription{Filter: "#"})
		late.send(&mqtt.Pingreq{})
		time.Sleep(40 * time.Second)
		late.gets("PINGRESP")
		sub.gets()

		s.catchUp()
		late.gets("SUBACK #1 00")
		pub.gets("PUBACK #1")
		sub.gets(`PUBLISH $to/sub "x" q1 #1`)
	})
}
