package replica_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/claims"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// Two machines get one honest history. One also gets the commands of a captured robot, and the other
// ticks in their place. All that the robot may use has "robot" in its name, and nothing else has.
// That is all that the oracle knows of the rules.

func isRobots(name string) bool { return strings.Contains(name, "robot") }

// apart gives the robots rights that lie close to what others use.
func apart(s *trust.Spec) {
	robots := &s.Scopes[0]
	robots.Publish = []string{"robot/#"}
	robots.Take = []string{
		"$queue/robot", "$queue/missing", "$share/g/robot/#", "$share/g/t/robot", "$foxmq/claim/robot",
	}
	s.Scopes[1] = trust.Scope{Users: []string{"", "u", "v"}, Clients: []string{"a", "b", "c", "open"}}
}

// outsideView is what others than the robots can see of a machine, by aspect.
type outsideView map[string][]string

var aspects = []string{"effects", "sessions", "retained", "claims", "timers", "queues", "settings"}

func (v outsideView) add(aspect string, values ...any) {
	text, err := json.Marshal(values)
	if err != nil {
		panic(err)
	}
	v[aspect] = append(v[aspect], string(text))
}

// unnumbered leaves out a message's number in its transaction, in which a robot's timer may fire too.
func unnumbered(d *effect.Delivery) *effect.Delivery {
	if d == nil {
		return nil
	}
	plain := *d
	plain.Position.Number = 0
	return &plain
}

func (v outsideView) addEffects(res *effect.Result, captured int) {
	if res.Node != captured {
		v.add("effects", res.Outcome, res.Timer)
	}
	for _, e := range unpacked(res) {
		own := e.Conn.Node == captured
		if e.Kind == effect.Deliver {
			own = isRobots(e.Message.Topic) && isRobots(e.Message.Sender.User)
		}
		if !own {
			v.add("effects", e.Kind, e.Conn, e.ClientID, e.User, e.Message, unnumbered(e.Delivery), e.Codes)
		}
	}
	for _, e := range res.Claims {
		if !isRobots(e.Name) {
			v.add("effects", e)
		}
	}
}

func (v outsideView) addSessions(m *replica.Machine) {
	for s := range m.ViewSessions() {
		if isRobots(s.ClientID) && isRobots(s.User) {
			continue
		}
		v.add("sessions", s, m.ViewAccount(account.UserNamed(s.User)).Held)
		for sub := range m.ViewSubscriptions(s.ClientID) {
			v.add("sessions", s.ClientID, sub)
		}
		for d := range m.ViewQueue(s.ClientID) {
			v.add("sessions", s.ClientID, unnumbered(d))
		}
	}
	slices.Sort(v["sessions"])
}

func (v outsideView) addMessages(m *replica.Machine) {
	for _, filter := range []string{"#", "$SYS/#", "$foxmq/#", "$to/#", "$queue/#", "$sparkplug/#"} {
		m.Retained(filter, "", func(r replica.Retained) bool {
			if !isRobots(r.Message.Topic) {
				r.Number = 0
				v.add("retained", r)
			}
			return true
		})
	}

	for timer := range m.ViewTimers {
		if !isRobots(timer.Message.Topic) {
			// All users share the counter, and a clock that runs while anybody needs it. Due stays.
			timer.ID, timer.Deadline = 0, 0
			v.add("timers", timer)
		}
	}
	slices.Sort(v["timers"])
}

func (v outsideView) addShared(m *replica.Machine) {
	for _, c := range claimsIn(m) {
		if !isRobots(c.Name) {
			v.add("claims", c)
		}
	}

	for _, q := range m.ViewWorkQueues() {
		v.add("settings", q.Name, q.Filter, q.QueueSettings, q.AtLimit, q.Owner, q.Author)
		if !isRobots(q.Name) {
			v.add("queues", q)
		}
	}

	m.EachRecord(func(key, value []byte) {
		if replica.IsSetting(string(key)) {
			v.add("settings", key, value)
		}
	})
	v.add("settings", m.Trust().Index(), m.Limits(), m.Counts().Followers)
	slices.Sort(v["settings"])
}

func claimsIn(m *replica.Machine) (all []claims.View) {
	m.SomeClaims("$foxmq/holder/#", "", new(1<<20), func(c claims.View) bool {
		all = append(all, c)
		return true
	})
	return all
}

// worlds are the two machines. Each has a twin that is loaded from its records, with the same hash.
type worlds struct {
	robbed, calm testbed
	captured     int
	differences  map[string]string      // the first one in each aspect
	outcomes     map[effect.Outcome]int // of the captured node's commands
}

// apply gives both machines a transaction, and compares them.
func (w *worlds) apply(node int, cmd command.Command, pause int64) effect.Outcome {
	look := func(s testbed, cmd command.Command) (outsideView, effect.Outcome) {
		s.now += pause
		res := s.apply(node, cmd)
		if node < len(s.headers) {
			s.headers[node] = s.NextHeader(node) // parts share a number
		}

		v := outsideView{}
		v.addEffects(res, w.captured)
		v.addSessions(s.Machine)
		v.addMessages(s.Machine)
		v.addShared(s.Machine)
		return v, res.Outcome
	}

	instead := cmd
	if node == w.captured {
		instead = &command.Tick{}
	}
	got, outcome := look(w.robbed, cmd)
	want, _ := look(w.calm, instead)

	for _, aspect := range aspects {
		if w.differences[aspect] == "" && !slices.Equal(got[aspect], want[aspect]) {
			w.differences[aspect] = fmt.Sprintf("at index %d, after %T %+v of node %d:\n%s\nwant\n%s",
				w.robbed.Index(), cmd, cmd, node, got[aspect], want[aspect])
		}
	}
	return outcome
}

// rob runs one history, until so many aspects differ.
func rob(t *testing.T, seed uint64, rules func(*trust.Spec), enough int) *worlds {
	w := &worlds{
		robbed:      newTestbed(t),
		calm:        newTestbed(t),
		captured:    []int{onRobot1, onRobot2}[seed%2],
		differences: map[string]string{},
		outcomes:    map[effect.Outcome]int{},
	}
	for _, s := range []testbed{w.robbed, w.calm} {
		s.every = 25
		s.enact(rules)

		// The robots could have had this client ID and this topic, but come too late.
		won := publishOf("winner", true, nil)
		won.Connection = 9
		s.allow(onBase, leaving("t", connectAs(9, "v", "open")), won, subscription(9, "t/1"),
			subscription(9, "$foxmq/claim/t/1"), &command.SetQueue{Name: "robot", Filter: "robot/#"})
	}

	honest := anyFields{rand.New(rand.NewPCG(seed, 5)), w.calm.Machine}
	robot := newThief(seed, w.robbed.Machine, w.captured)
	for turn := 0; turn < 150 && len(w.differences) < enough; turn++ {
		node := anyOf(honest, onBase, onSpare)
		cmd := honestCommand(honest, node)
		w.apply(node, cmd, anyOf[int64](honest, 1e7, 1e7, 3e8))
		robot.overheard = append(robot.overheard, cmd)

		for range 2 {
			var outcome effect.Outcome
			attempt := robot.draw()
			for _, part := range robot.wrap(attempt) {
				outcome = w.apply(w.captured, part, 1e7)
			}
			w.outcomes[outcome]++
			robot.learn(attempt, outcome)
		}
	}
	return w
}

const robberies = 8

func TestNoInterference(t *testing.T) {
	for seed := range uint64(robberies) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := rob(t, seed, apart, 1)
			for aspect, difference := range w.differences {
				t.Fatalf("the %s differ %s", aspect, difference)
			}
			if w.outcomes[effect.Applied] < 30 || w.outcomes[effect.Forbidden] < 30 {
				t.Errorf("the robot's commands prove little; their outcomes are %v", w.outcomes)
			}
		})
	}
}

// Otherwise the robot would aim badly, or the oracle be blind.
func TestWithoutRulesARobotInterferesWithEverything(t *testing.T) {
	differences := map[string]string{}
	for seed := uint64(0); seed < robberies && len(differences) < len(aspects); seed++ {
		maps.Copy(differences, rob(t, seed, switchOff, len(aspects)).differences)
	}

	for _, aspect := range aspects {
		if differences[aspect] == "" {
			t.Errorf("the %s are the same", aspect)
		}
	}
}
