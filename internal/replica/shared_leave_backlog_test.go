package replica_test

import (
	"fmt"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
)

func (g *backlogGroup) publishTimes(key string, times int) {
	for range times {
		g.publishKey(key)
	}
}

// keyRankedAs returns a key for which the members rank in the given order.
func keyRankedAs(ids ...string) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("key-", i); fmt.Sprint(ranking(key, ids...)) == fmt.Sprint(ids) {
			return key
		}
	}
}

func TestAKeyKeepsItsOrderIfItsNextMemberIsFull(t *testing.T) {
	const room = 10
	for _, ids := range [][]string{{"absent", "gone", "full"}, {"gone", "full", "absent"}} {
		g := newBacklogGroup(t, level.Highest, room, "absent")
		g.join("gone", "full")
		key, own := keyRankedAs(ids...), keyRankedAs("full", "gone", "absent")
		g.publishTimes(own, room)
		g.publishTimes(key, 6)

		g.reload()
		g.unchecked = false
		g.members["gone"].leave()
		g.handle("full")
		g.publishKey(key)
		g.drain("full")
		g.expectAllHandled()
	}
}

func TestAMemberThatInheritsKeysKeepsRoomForItsOwn(t *testing.T) {
	const room = 10
	g := newBacklogGroup(t, level.Highest, room)
	g.join("gone", "next")
	g.publishTimes(keyRankedAs("gone", "next"), room)

	g.members["gone"].leave()
	g.publishTimes(keyRankedAs("next", "gone"), room/2)
	g.drain("next")
	g.expectAllHandled()
}

func TestASmallMessageDoesNotOvertakeOneThatFoundNoRoom(t *testing.T) {
	g := newBacklogGroup(t, level.Highest, 100)
	g.join("gone", "next")
	key := keyRankedAs("gone", "next")

	// A backlog may fill half of the 32 MiB.
	for range 15 {
		g.publisher.send(letter(keyRankedAs("next", "gone"), 1<<20, false))
	}
	g.publisher.send(letter(key, 1<<20, false))
	g.publisher.send(letter(key, 1, false))

	g.members["gone"].leave()
	if got := g.waiting("gone"); got != 2 {
		t.Errorf("%d messages stay, want both", got)
	}
}

func TestAKeyKeepsItsOrderWhoeverReturnsAfterTheLastMember(t *testing.T) {
	for _, back := range []string{"first", "last", "new"} {
		g := newBacklogGroup(t, level.Highest, 100, "first")
		g.join("last")
		g.publish(3)

		g.reload()
		g.unchecked = false
		g.crash()

		g.unchecked = true
		g.publisher = g.guest("bob")
		g.publish(1)
		g.join(back)
		g.drain(back)
		g.expectAllHandled()
	}
}

func TestTheOldestStayAndAreCountedIfTheHolderOfTheirKeyIsFull(t *testing.T) {
	const room = 10
	g := newBacklogGroup(t, level.Highest, room, "first")
	key := keyRankedAs("first", "last")
	g.publishTimes(key, room)
	g.join("last")
	g.take("last")
	g.publishTimes(key, 3)

	g.members["last"].leave()
	if kept, counted := g.waiting("last"), g.Counts().SharedDiverted; kept != 3 || counted != 3 {
		t.Errorf("%d messages stay, and %d are counted", kept, counted)
	}

	g.join("last")
	g.drain("last")
	if g.handled[key] != room+3 {
		t.Errorf("%d of %d messages were handled", g.handled[key], room+3)
	}
}

// At QoS 2 a delivery would stay with the absent member, and end with its session.
func TestAMemberThatGoesPassesNothingToAnAbsentOneAtQoS2(t *testing.T) {
	g := newBacklogGroup(t, level.Highest, 100, "absent")
	g.members["gone"] = g.enter("ann", command.Connect{ClientID: "gone", Expiry: 60})
	g.members["gone"].ask(command.Subscribe{}, byTopic)
	for range 3 {
		g.send(keyRankedAs("absent", "gone"), 2)
	}

	g.members["gone"].leave()
	if kept, counted := g.waiting("gone"), g.Counts().SharedDiverted; kept != 3 || counted != 3 {
		t.Errorf("%d messages stay, and %d are counted", kept, counted)
	}
}

func TestNewRulesDoNotCountABacklogAsDivertedAgain(t *testing.T) {
	s := newTestbed(t)
	atQoS2, atQoS1 := subscription(2, byTopic), subscription(1, byTopic)
	atQoS2.Subscriptions[0].QoS = 2
	atQoS1.Subscriptions[0].QoS = 1
	key := keyRankedAs("open-absent", "open-gone")
	publish := &command.Publish{Connection: 1, Message: command.Message{Topic: key, QoS: 2}}

	s.allow(onBase, connectAs(2, "dispatcher", "open-absent"), atQoS2, &command.End{Connection: 2})
	s.allow(onBase, connectAs(1, "dispatcher", "open-gone"), atQoS1, publish, &command.End{Connection: 1})
	before := s.Counts().SharedDiverted

	s.enact()
	s.finishReview()
	if after := s.Counts().SharedDiverted; before == 0 || after != before || len(s.Shares("open-gone")) != 1 {
		t.Errorf("%d are counted, after %d; the holder has %q", after, before, s.Shares("open-gone"))
	}
}
