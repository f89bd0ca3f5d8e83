package replica_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// waitingReplayPrices returns what a SUBSCRIBE costs whose retained message must wait, after the client
// has acknowledged one of its four blocks.
func waitingReplayPrices(t *testing.T, at int) (running, loaded time.Duration) {
	var prices [2]time.Duration
	for i, loads := range []bool{false, true} {
		p := newPricedAt(t, 4, at)
		p.retain(1, "r%d")
		p.backlog(200, "t")
		p.must(0, &command.Ack{Connection: 1, Done: p.FactsOf("own").Deliveries[:64]})
		p.must(0, quotaOf("ann", limit.PoolWaiting, 136))
		if loads {
			p.reload()
		}

		p.must(0, subscription(1, "r0"))
		prices[i] = p.Price()
	}
	return prices[0], prices[1]
}

func TestALoadKeepsThePriceOfAWaitingReplay(t *testing.T) {
	if running, loaded := waitingReplayPrices(t, level.StoredPrices); running != loaded {
		t.Errorf("it costs %v, but %v after a load", running, loaded)
	}

	// Any other price would part from the nodes and the logs of release 0.5.0.
	if running, loaded := waitingReplayPrices(t, level.PacedReplays); running-loaded != 25*time.Nanosecond {
		t.Errorf("at level 9 it costs %v, and %v after a load; want one step less", running, loaded)
	}
}

// A faulty node keeps a visitor until the state has forgotten its client, and then connects that
// client without a mark. Whether its will is published must not depend on a restart.
func TestAVisitorLeavesNothingUnstoredInASessionWithoutAMark(t *testing.T) {
	for _, at := range []int{level.LateConnects, level.Highest} {
		r := newReloaded(t, at, limit.Defaults)
		r.every = math.MaxUint64
		for member := range 4 {
			r.apply(member, &command.OfferMemory{Bytes: 1 << 20}) // so that few clients are remembered
		}

		visit := func(connection uint64) {
			mark := &command.Mark{Time: r.now, Gone: true}
			r.apply(0, &command.Connect{Connection: connection, ClientID: "a", Mark: mark})
		}
		comeAndGo := func(client string) {
			mark := &command.Mark{Index: r.Index(), Time: r.now}
			r.apply(0, &command.Connect{Connection: 9, ClientID: client, Mark: mark})
			r.apply(0, &command.End{Connection: 9})
		}

		comeAndGo("a")
		visit(1)
		for i := range 300 {
			comeAndGo(fmt.Sprint(i))
		}

		r.every = 1
		r.apply(0, &command.Connect{Connection: 9, ClientID: "a", Will: &command.Message{Topic: "will"}})
		r.apply(0, &command.Publish{Connection: 1, Message: command.Message{Topic: "t"}})
		visit(2)
		r.apply(0, &command.Connect{Connection: 10, ClientID: "a"})
	}
}

// A member is left alone with more overdue wills than one transaction publishes. They count against
// its connections only while they wait for a budget.
func TestOverdueWillsOfALoneMemberRefuseNoConnection(t *testing.T) {
	const most = 100

	p := newPricedAt(t, 2, level.TimersAlone)
	p.costlyGroups()
	p.crowd(0, 2*most, command.Connect{Will: &command.Message{Topic: "t", QoS: 1}}, nil)
	p.Overload(0)

	p.SetMembers(firstTestbedMembers(2))
	alone, err := firstTestbedMembers(2).Next([]int{1}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for member := range 2 {
		p.must(member, &command.AskLimits{Values: limit.Values{limit.Connections: most}})
		p.must(member, &command.Approve{List: alone, Until: p.now + second})
	}

	p.SetMembers(alone)
	p.expect(effect.Applied, 0, &command.Connect{Connection: 2, ClientID: "new"})
	if at, _, _ := p.Deadline(); at > p.now {
		t.Error("the machine asks for no transaction to publish the other wills")
	}
}

// Copies from the first level have no position, so two of one topic cannot be told apart by it.
func TestOldCopiesOfARetainedMessageLoadAlike(t *testing.T) {
	r := newReloaded(t, level.First, limit.Defaults)
	r.apply(0, &command.Connect{Connection: 1, ClientID: "a", Expiry: 99})
	r.apply(0, &command.Connect{Connection: 2, ClientID: "b", Expiry: 99})

	for _, conn := range []uint64{2, 1} { // a load reads the sessions in the other order
		r.apply(0, &command.Publish{Connection: conn, Message: *letter("t", 1, true)})
		r.apply(0, subscription(conn, "t"))
	}
}
