package replica_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

const inTurns = "$share/g/t"

// What a member does with its messages while it is disconnected.
const yields, keeps = true, false

// yieldingGroup is a group that takes turns, with the part of its members' nodes. Its messages count
// upwards.
type yieldingGroup struct {
	*town
	publisher          visitor
	published, handled int
}

func newYieldingGroup(t *testing.T, room int) *yieldingGroup {
	w := newTown(t, level.Yields, func(l *limit.Limits) { l.Queue = room })
	return &yieldingGroup{town: w, publisher: w.guest("bob")}
}

func (g *yieldingGroup) join(id string, yields bool) visitor {
	v := g.enter("ann", command.Connect{ClientID: id, Expiry: 60, Yields: yields})
	v.subscribe(inTurns)
	return v
}

func (g *yieldingGroup) publish(count int) {
	for range count {
		g.published++
		g.publisher.send(&command.Message{Topic: "t", Payload: fmt.Append(nil, g.published), QoS: 1})
	}
}

// take asks for the next batch, and reports whether more may wait.
func (g *yieldingGroup) take(v visitor) (more bool) {
	cmd, state := g.SearchBacklog(v.id, g.FactsOf(v.id).Conn, inTurns, new(replica.BacklogSearch))
	if cmd != nil {
		g.do(cmd)
	}
	return state != replica.SearchDone
}

func (g *yieldingGroup) waitingFor(v visitor) (count int) {
	for range g.ViewQueue(v.id) {
		count++
	}
	return count
}

// handle acknowledges up to so many of a member's messages, which must be the next ones.
func (g *yieldingGroup) handle(v visitor, most int) {
	g.t.Helper()
	ack := &command.Ack{Connection: v.number}
	for d := range g.ViewQueue(v.id) {
		if len(ack.Done) == most {
			break
		}

		g.handled++
		if got := string(d.Message.Payload); got != fmt.Sprint(g.handled) {
			g.t.Fatalf("%s gets message %s, want %d", v.id, got, g.handled)
		}
		ack.Done = append(ack.Done, d.Number)
	}
	if len(ack.Done) > 0 {
		g.do(ack)
	}
}

func (g *yieldingGroup) expectAll(v visitor) {
	g.t.Helper()
	for more := true; more; {
		more = g.take(v)
		g.handle(v, g.published)
	}
	if g.handled != g.published || len(g.drops) > 0 {
		g.t.Errorf("handled %d of %d; dropped %v", g.handled, g.published, g.drops)
	}
}

func TestASuccessorGetsTheBacklogBeforeNewerMessages(t *testing.T) {
	g := newYieldingGroup(t, 10)
	dead := g.join("dead", yields)
	g.publish(2)
	dead.leave()
	g.publish(8)

	// The dead member's session is full, so these have to make room.
	successor := g.join("successor", keeps)
	g.publish(7)
	g.expectAll(successor)

	g.publish(1)
	if g.waitingFor(successor) != 1 {
		t.Error("without a backlog, a new message does not go straight to the connected member")
	}
}

func TestABacklogThatFillsTheQuotaCostsItsSuccessorsNoNewMessage(t *testing.T) {
	for pool, quota := range map[limit.Pool]int64{limit.PoolWaiting: 20, limit.PoolWaitingBytes: 20_000} {
		g := newYieldingGroup(t, 1000)
		g.do(quotaOf("ann", pool, quota))
		g.join("dead", yields).leave()
		for len(g.drops) == 0 {
			g.publish(1)
		}
		g.published--
		g.drops = nil

		// This one dies too, while its user is above the quota.
		second := g.join("second", yields)
		g.take(second)
		g.publish(5)
		second.leave()

		third := g.join("third", yields)
		g.take(third)
		g.publish(2)
		g.expectAll(third)
	}
}

func TestAMemberThatDoesNotYieldKeepsItsMessages(t *testing.T) {
	g := newYieldingGroup(t, 10)
	absent := g.join("absent", keeps).leave()
	g.publish(2)

	other := g.join("other", yields)
	g.take(other)
	g.publish(1)
	if own, others := g.waitingFor(absent), g.waitingFor(other); own != 2 || others != 1 {
		t.Errorf("%d messages wait for the absent member, and %d for the other", own, others)
	}
}

func TestAMemberAtQoS0GetsNewMessagesAndLeavesTheBacklog(t *testing.T) {
	g := newYieldingGroup(t, 10)
	g.join("dead", yields).leave()
	g.publish(5)

	onlooker := g.guest("ann")
	g.do(&command.Subscribe{Connection: onlooker.number, Subscriptions: []command.Subscription{{Filter: inTurns}}})
	if g.take(onlooker) {
		t.Error("its node goes on asking for the backlog")
	}
	if sent := g.publisher.delivers("t", 1); len(sent) != 1 {
		t.Errorf("it gets %d new messages, want 1", len(sent))
	}

	successor := g.join("successor", yields)
	g.publish(10) // these have to make room
	g.expectAll(successor)
}

func TestAMemberThatRaisesItsQoSIsToldOfTheBacklog(t *testing.T) {
	g := newYieldingGroup(t, 10)
	g.join("dead", yields).leave()
	g.publish(1)

	member := g.guest("ann")
	g.do(&command.Subscribe{Connection: member.number, Subscriptions: []command.Subscription{{Filter: inTurns}}})
	g.NewBacklogs(func(string, command.Conn, string) {})

	isTold := false
	member.subscribe(inTurns)
	g.NewBacklogs(func(client string, _ command.Conn, _ string) { isTold = isTold || client == member.id })
	if !isTold {
		t.Error("its node does not look for the backlog")
	}
}

func TestConnectedMembersShareABacklog(t *testing.T) {
	g := newYieldingGroup(t, 100)
	g.join("dead", yields).leave()
	g.publish(20)

	a, b := g.join("a", keeps), g.join("b", keeps)
	g.take(a)
	if g.waitingFor(a) != 10 || g.waitingFor(b) != 10 || g.HasBacklog(inTurns) {
		t.Errorf("the members have %d and %d messages", g.waitingFor(a), g.waitingFor(b))
	}
}

func TestWhatAFullMemberCannotTakeDoesNotStayWithADeadOne(t *testing.T) {
	g := newYieldingGroup(t, 10)
	g.join("dead", yields).leave()
	slow := g.join("slow", yields)
	g.publish(15)

	g.handle(slow, 10)
	g.publish(1)
	g.expectAll(slow)
}

// A group's only program is killed, restarted and reconnected at random, and its old sessions expire.
func TestAProgramThatRestartsGetsAllMessagesInOrder(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		g := newYieldingGroup(t, 1000)
		program := g.join("0", yields)

		for range 30 {
			for range random.IntN(4) {
				g.publish(random.IntN(3))
				if random.IntN(2) == 0 {
					g.take(program)
				}
				g.handle(program, random.IntN(3))
			}

			program.leave()
			g.publish(random.IntN(3))
			g.now += random.Int64N(40) * second
			g.publish(random.IntN(3))

			id := program.id
			if random.IntN(3) > 0 {
				id = fmt.Sprint(g.Index())
			}
			program = g.join(id, yields)
		}
		g.expectAll(program)
	}
}

func TestYieldsWaitForTheirLevel(t *testing.T) {
	w := newTown(t, level.Yields-1, func(*limit.Limits) {})
	v := w.resident("ann")
	for _, cmd := range []command.Command{
		&command.Connect{Connection: 99, ClientID: "x", Yields: true},
		&command.TakeBacklog{Connection: v.number, Filter: inTurns},
	} {
		if got := w.do(cmd).Outcome; got != effect.Invalid {
			t.Errorf("%+v has the outcome %d", cmd, got)
		}
	}
}
