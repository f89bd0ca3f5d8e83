package replica_test

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

func (g *keyedGroup) unsubscribe(id string) {
	g.do(&command.Unsubscribe{Connection: g.members[id].number, Filters: []string{g.filter}})
}

func TestALeavingMemberGivesTheBacklogBackInOrder(t *testing.T) {
	ways := map[string]func(g *backlogGroup){
		"it unsubscribes": func(g *backlogGroup) {
			g.unsubscribe("b")
			g.publish(1)
			g.members["b"].leave()
		},
		"it is suspended": func(g *backlogGroup) { g.steer("b", false) },
		"it starts clean": func(g *backlogGroup) {
			g.enter("ann", command.Connect{ClientID: "b", Clean: true})
		},
		"its session ends": func(g *backlogGroup) {
			g.members["b"].leave()
			g.do(&command.Disconnect{ClientID: "b", EndSession: true})
		},
	}
	for name, leave := range ways {
		t.Run(name, func(t *testing.T) {
			g := newBacklogGroup(t, level.Highest, 200, "b", "c", "d")
			g.publish(8)

			// It has its own keys, and the oldest messages of the others.
			g.join("b")
			g.take("b")
			g.reload()
			g.unchecked = false
			leave(g)

			g.unchecked = true
			g.publish(1)
			g.join("c")
			g.drain("c")
			g.expectAllHandled()
		})
	}
}

func TestWhatNoMemberHasRoomForStaysAndIsCounted(t *testing.T) {
	g := newBacklogGroup(t, level.Highest, 10, "b", "c")
	for range 16 {
		g.publishKey("key")
	}
	first := ranking("key", "b", "c")[0]
	g.join(first)
	g.unsubscribe(first)

	before := g.Counts().SharedDiverted
	g.members[first].leave()
	if counted := g.Counts().SharedDiverted - before; g.waiting(first) != 6 || counted != 6 || len(g.drops) > 0 {
		t.Errorf("%d messages stay, %d are counted, and the drops are %v", g.waiting(first), counted, g.drops)
	}
}

func TestAnOrdinaryGroupGetsMessagesBackFromItsLevel(t *testing.T) {
	for at, want := range map[int]int{level.ReturnedShares - 1: 0, level.ReturnedShares: 1} {
		g := newKeyedGroup(t, at, "$share/g/#", 0, 10)
		g.join("b", "c")
		g.members["c"].leave()
		g.send("key", 1)
		g.unsubscribe("b")
		g.members["b"].leave()
		if got := g.waiting("c"); got != want {
			t.Errorf("at level %d the other member has %d messages, want %d", at, got, want)
		}
	}
}

func TestAMemberThatTrustTakesOutGivesItsMessagesBack(t *testing.T) {
	s := newTestbed(t)
	member := func(number uint64) *command.Subscribe {
		cmd := subscription(number, "$share/h/t")
		cmd.Subscriptions[0].QoS = 1
		return cmd
	}
	s.allow(onRobot1, connectAs(1, "robot-1", "robot-1"), member(1), &command.End{Connection: 1})
	s.allow(onBase, connectAs(1, "dispatcher", "dispatcher"),
		&command.Publish{Connection: 1, Message: command.Message{Topic: "t", QoS: 1}},
		member(1), &command.End{Connection: 1})

	s.enact()
	s.finishReview()
	if v, _ := s.ViewSession("dispatcher"); v.Waiting != 1 {
		t.Errorf("the remaining member has %d messages, want 1", v.Waiting)
	}
}

// unsubscribeFrom unsubscribes a member whose node has sent the deliveries below a number.
func (g *keyedGroup) unsubscribeFrom(id string, unsent uint64) *effect.Result {
	cmd := &command.Unsubscribe{Connection: g.members[id].number, Filters: []string{g.filter}}
	cmd.HasUnsent = true
	cmd.Unsent = unsent
	return g.do(cmd)
}

func TestUnsentMessagesFollowTheirKeyWhenAMemberUnsubscribes(t *testing.T) {
	for _, connected := range []bool{true, false} {
		g := newBacklogGroup(t, level.Highest, 100, "b", "c")
		ranked := ranking("key", "b", "c")
		g.join(ranked[0])
		if connected {
			g.join(ranked[1])
		}
		for range 8 {
			g.publishKey("key")
		}

		g.reload()
		g.unchecked = false
		g.unsubscribeFrom(ranked[0], 3)
		g.publishKey("key")
		if got := g.waiting(ranked[0]); got != 3 {
			t.Fatalf("the member keeps %d messages, want the 3 in flight", got)
		}

		g.handle(ranked[0])
		g.join(ranked[1])
		g.drain(ranked[1])
		g.expectAllHandled()
	}
}

func TestUnsentMessagesThatStayAreCounted(t *testing.T) {
	g := newKeyedGroup(t, level.Highest, byTopic, 0, 4)
	ranked := ranking("key", "b", "c")
	g.join(ranked[1])
	for range 3 {
		g.send("key", 1)
	}

	// The first is in flight, the second cannot move, the third does, and the fourth finds no room.
	g.join(ranked[0])
	for _, qos := range []byte{1, 2, 1, 1} {
		g.send("key", qos)
	}
	g.unsubscribeFrom(ranked[0], 1)
	if kept, counted := g.waiting(ranked[0]), g.Counts().SharedDiverted; kept != 3 || counted != 2 {
		t.Errorf("%d messages stay, and %d are counted", kept, counted)
	}

	// Nothing can overtake the messages of the last member.
	g.unsubscribeFrom(ranked[1], 0)
	if kept, counted := g.waiting(ranked[1]), g.Counts().SharedDiverted; kept != 4 || counted != 2 {
		t.Errorf("the last member keeps %d messages, and %d are counted", kept, counted)
	}
}

func TestAnOrdinaryGroupCountsWhatStaysWithALeaver(t *testing.T) {
	for at, want := range map[int]uint64{level.ReturnedShares - 1: 0, level.ReturnedShares: 2} {
		g := newKeyedGroup(t, at, "$share/g/#", 0, 2)
		g.join("b", "c")
		for range 4 {
			g.send("key", 1)
		}

		g.unsubscribe("b")
		g.members["b"].leave()
		if kept, counted := g.waiting("b"), g.Counts().SharedDiverted; kept != 2 || counted != want {
			t.Errorf("at level %d, %d messages stay, and %d are counted", at, kept, counted)
		}
	}
}

// survive connects a member to node 1, which crash leaves running.
func (g *keyedGroup) survive(id string, filters ...string) {
	cmd := &command.Subscribe{Connection: g.Index() + 1}
	g.apply(1, &command.Connect{Connection: cmd.Connection, ClientID: id})
	for _, filter := range filters {
		cmd.Subscriptions = append(cmd.Subscriptions, command.Subscription{Filter: filter, QoS: 1})
	}
	g.apply(1, cmd)
}

// crash restarts node 0, to which all other clients are connected.
func (g *keyedGroup) crash() {
	g.headers[0] = command.Header{Incarnation: g.headers[0].Incarnation + 1}
	g.do(&command.Tick{})
}

func TestAWillDoesNotOvertakeWhatACrashedMemberHad(t *testing.T) {
	ranked := ranking("robot", "a", "b", "c")
	absent, crashed, survivor := ranked[0], ranked[1], ranked[2]
	for _, expiry := range []uint32{0, 60} {
		g := newKeyedGroup(t, level.Highest, byClient, 0, 100)
		will := &command.Message{Topic: "state", Payload: []byte("offline"), QoS: 1}
		robot := g.enter("bob", command.Connect{ClientID: "robot", Will: will})
		g.join(absent)
		g.members[absent].leave()
		g.enter("ann", command.Connect{ClientID: crashed, Expiry: expiry}).ask(command.Subscribe{}, byClient)
		g.survive(survivor, byClient)

		robot.send(&command.Message{Topic: "state", Payload: []byte("online"), QoS: 1})
		g.crash()

		var got []string
		for d := range g.ViewQueue(survivor) {
			got = append(got, string(d.Message.Payload))
		}
		if !slices.Equal(got, []string{"online", "offline"}) {
			t.Errorf("with a session expiry of %d s, the surviving member gets %v", expiry, got)
		}
	}
}

// spendBudgetAtACrash connects members whose messages take several budgets to move.
func (g *keyedGroup) spendBudgetAtACrash() {
	// Each has 32 MiB in a group of its own. To move that counts a quarter of the budget.
	filters := series(16, "$share/foxmq-by-topic.g%d/large")
	for _, filter := range filters {
		g.guest("ann").ask(command.Subscribe{}, filter)
	}
	publisher := g.guest("bob")
	for range 32 {
		publisher.send(letter("large", 1<<20, false))
	}

	g.reload()
	g.survive("other", filters...)
}

// This holds only for keys for which the crashed member ranks highest. The others are counted.
func TestNothingOvertakesWhatACrashHadNoBudgetToMove(t *testing.T) {
	ranked := ranking("key", "a", "b", "c")
	crashed, absent, survivor := ranked[0], ranked[1], ranked[2]
	for _, expiry := range []uint32{0, 60} {
		g := newBacklogGroup(t, level.Highest, 1000)
		g.spendBudgetAtACrash()
		g.join(absent)
		g.members[absent].leave()
		g.enter("ann", command.Connect{ClientID: crashed, Expiry: expiry}).ask(command.Subscribe{}, byTopic)
		g.reload()
		g.survive(survivor, byTopic)

		g.publishKey("key")
		g.crash()
		g.publisher = g.guest("bob")
		g.publishKey("key")
		if got := g.waiting(survivor); got != 0 {
			t.Fatalf("with a session expiry of %d s, %d messages have gone ahead", expiry, got)
		}

		g.reload()
		for check := g.BudgetCheck(); check != nil; check = g.BudgetCheck() {
			for member := range 3 {
				g.apply(member, &command.CaughtUp{Check: check.Index, Answer: command.GoOn})
			}
		}

		var got []string
		for d := range g.ViewQueue(survivor) {
			got = append(got, string(d.Message.Payload))
		}
		if !slices.Equal(got, []string{"1", "2"}) {
			t.Errorf("with a session expiry of %d s, the surviving member gets %v", expiry, got)
		}
	}
}

func TestACrashCountsWhatItHasNoBudgetToMove(t *testing.T) {
	ways := map[string]func(g *backlogGroup){
		"the member has left": func(g *backlogGroup) {
			g.reload()
			g.survive("survivor", byTopic)
			g.unsubscribe("crashed")
		},
		"no other member is connected": func(g *backlogGroup) {
			g.join("absent")
			g.members["absent"].leave()
		},
		"an absent member ranks higher": func(g *backlogGroup) {
			ranked := ranking("key", append(series(20, "w%d"), "crashed")...)
			if ranked[0] == "crashed" {
				t.Fatal("the test needs another key")
			}
			g.join(ranked[0])
			g.members[ranked[0]].leave()
			g.reload()
			g.survive("survivor", byTopic)
		},
	}
	for name, prepare := range ways {
		g := newBacklogGroup(t, level.Highest, 1000)
		g.spendBudgetAtACrash()
		g.join("crashed")
		g.publishKey("key")

		prepare(g)
		g.crash()
		if counts := g.Counts(); counts.LastDiverted != byTopic {
			t.Errorf("%s: %d are counted, and the last is in %q", name, counts.SharedDiverted, counts.LastDiverted)
		}
	}
}

func TestASuspendedHolderGetsNothingAtQoS2(t *testing.T) {
	g := newKeyedGroup(t, level.Highest, byTopic, 0, 100)
	ranked := ranking("key", "a", "b")
	suspended, permitted := ranked[0], ranked[1]

	g.join(suspended)
	g.send("key", 1)
	g.steer(suspended, false)
	g.members[suspended].leave()
	g.join(permitted)
	g.members[permitted].leave()

	// No other member could take it from the holder.
	g.send("key", 2)
	g.send("key", 1)
	if held, others := g.waiting(suspended), g.waiting(permitted); held != 2 || others != 1 {
		t.Errorf("the suspended member has %d messages and the other %d, want 2 and 1", held, others)
	}
}

func TestWhatStaysWithASuspendedMemberIsCounted(t *testing.T) {
	g := newKeyedGroup(t, level.Highest, byTopic, 0, 4)
	ranked := ranking("key", "b", "c")
	for _, id := range []string{ranked[1], ranked[0]} {
		g.join(id)
		for range 3 {
			g.send("key", 1)
		}
	}

	g.steer(ranked[0], false)
	if kept, counted := g.waiting(ranked[0]), g.Counts().SharedDiverted; kept != 2 || counted != 2 {
		t.Errorf("%d messages stay, and %d are counted", kept, counted)
	}
}
