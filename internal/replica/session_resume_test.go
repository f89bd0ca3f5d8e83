package replica_test

import (
	"math"
	"runtime"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// listSessions reads a resumed session as its node does, in small windows, and fills in the lists
// that the result has by itself below level.ShortResumes.
func listSessions(m *replica.Machine, res *effect.Result) {
	for _, e := range res.Effects {
		s := e.Session
		if s == nil || m.Level() < level.ShortResumes {
			continue
		}

		for next, current := uint64(0), true; current && next < s.Next; {
			var w replica.Window
			w, current = m.Window(e.Conn, next, s.Next, 2)
			s.Unfinished = append(s.Unfinished, w.Deliveries...)
			next = w.Next
		}

		ids := m.Resumption(e.ClientID).Unreleased
		for id := 1; ids != nil && id <= math.MaxUint16; id++ {
			if ids.Has(uint16(id)) {
				s.Unreleased = append(s.Unreleased, uint16(id))
			}
		}
	}
}

// resumptionCost returns the bytes that are allocated and digested when a session is resumed and
// left. It has a backlog of expiring messages, and as many of its publishes wait for PUBREL.
func resumptionCost(t *testing.T, at int, filter string, backlog int) (allocated uint64, digested int) {
	m := replica.New(1, limit.Defaults)
	m.Raise(at)
	var res effect.Result
	apply := func(cmd command.Command) {
		m.Apply(second, 0, cmd.Append(command.Header{Incarnation: 1, Number: m.Index()}.Append(nil)), &res)
		if res.Outcome != effect.Applied {
			t.Fatalf("%+v has the outcome %d", cmd, res.Outcome)
		}
	}

	connect := &command.Connect{Connection: 1, ClientID: "twin", Expiry: 60}
	end := &command.End{Connection: 1, HasUnsent: true}
	apply(connect)
	apply(&command.Subscribe{Connection: 1, Subscriptions: []command.Subscription{{Filter: filter, QoS: 1}}})
	message := command.Message{Topic: "t", QoS: 2, HasExpiry: true, Expiry: 60}
	for i := range backlog {
		apply(&command.Publish{Connection: 1, PacketID: uint16(1 + i), Message: message})
	}
	apply(end)

	const rounds = 20
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range rounds {
		apply(connect)
		if got := res.Effects[0].Session.Waiting; got != backlog {
			t.Fatalf("%d messages wait, want %d", got, backlog)
		}
		digested = len(res.AppendDigest(nil))
		apply(end)
	}
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) / rounds, digested
}

func TestResumingCostsTheSameForAnyBacklog(t *testing.T) {
	for _, filter := range []string{"t", "$share/g/t"} {
		small, _ := resumptionCost(t, level.ShortResumes, filter, 1)
		large, digested := resumptionCost(t, level.ShortResumes, filter, 60_000)
		if large > small+2048 || digested > 32 {
			t.Errorf("%s: %d bytes are allocated instead of %d, and %d digested", filter, large, small, digested)
		}
	}

	if _, digested := resumptionCost(t, level.Shares, "t", 100); digested < 1000 {
		t.Errorf("the digest of level 7 has only %d bytes, so it does not list the queue", digested)
	}
}

func TestOverdueDeliveriesExpireWhenTheyAreWithdrawn(t *testing.T) {
	for _, at := range []int{level.Shares, level.ShortResumes} {
		r := newReloaded(t, at, limit.Defaults)
		r.every = 101
		connect := &command.Connect{Connection: 1, ClientID: "c", Expiry: 60}
		r.apply(0, connect)
		r.apply(0, &command.Subscribe{Connection: 1, Subscriptions: []command.Subscription{{Filter: "t", QoS: 1}}})
		for range 200 {
			message := command.Message{Topic: "t", QoS: 1, HasExpiry: true, Expiry: 1}
			r.apply(0, &command.Publish{Connection: 1, Message: message})
		}

		r.now += 2 * second
		for _, unsent := range []uint64{200, 150, 150, 149, 64, 3, 0} {
			r.apply(0, &command.End{Connection: 1, HasUnsent: true, Unsent: unsent})
			if got := r.apply(0, connect).Effects[0].Session.Waiting; got != int(unsent) {
				t.Fatalf("level %d: %d messages wait, want the %d that were sent", at, got, unsent)
			}
		}
	}
}

func TestOnlyOtherMembersCheckARecalledDelivery(t *testing.T) {
	r := newReloaded(t, level.OwnRecalls, limit.Defaults)
	connect := &command.Connect{Connection: 1, ClientID: "c", Expiry: 60}
	message := command.Message{Topic: "t/1", QoS: 1}
	r.apply(0, connect)
	version := r.apply(0, subscribeFrom(1, 1)).Index

	// The first delivery is recalled. The second is parked, so every node has seen its message.
	past := []command.Past{{Position: command.Position{Index: 1}, Message: &message}}
	r.apply(0, &command.Recall{
		Connection: 1, Version: version, To: command.Start{Index: 2}, Near: true, Messages: past,
	})
	parked := r.apply(0, &command.Publish{Connection: 1, Message: message}).Index
	r.apply(0, &command.Recall{Connection: 1, Version: version, To: command.Start{Index: parked}})

	for _, member := range []int{1, 2, 0} {
		effects := r.apply(member, connect).Effects
		if _, current := r.Window(effects[0].Conn, 0, 2, 2); current {
			t.Error("a superseded connection can read the queue")
		}

		w, _ := r.twin.Window(effects[1].Conn, 0, 2, 2)
		var unchecked []bool
		for _, u := range w.Deliveries {
			unchecked = append(unchecked, u.Unchecked)
		}
		if !slices.Equal(unchecked, []bool{member != 0, false}) {
			t.Errorf("member %d has to check %v", member, unchecked)
		}
	}

	r.Resettle(4)
	r.reload()
	conn := r.apply(3, connect).Effects[0].Conn
	if w, _ := r.Window(conn, 0, 2, 2); w.Deliveries[0].Unchecked {
		t.Error("a new cluster remembers a member of the old one")
	}
}

func TestANewClusterUnderRulesChecksWhatWasRecalled(t *testing.T) {
	s := newTestbed(t)
	s.enact()
	version := s.allow(onRobot1, connectAs(1, "robot-1", "robot-1"), subscribeFrom(1, 1)).Index
	past := []command.Past{{Position: command.Position{Index: 1}, Message: &command.Message{Topic: "t/1", QoS: 1}}}
	s.allow(onRobot1, &command.Recall{Connection: 1, Version: version, To: command.Start{Index: 2}, Messages: past})

	s.Resettle(4)
	s.reload()
	s.configure(func(m *replica.Machine) { m.SetMembers(testbedMembers) })
	for i := range s.headers {
		s.headers[i].Number = 0
	}
	s.enact()

	conn := s.allow(onBase, connectAs(1, "robot-1", "robot-1")).Effects[0].Conn
	if w, _ := s.twin.Window(conn, 0, 1, 1); !w.Deliveries[0].Unchecked || !w.Deliveries[0].Restored {
		t.Errorf("got %+v", w.Deliveries[0])
	}
}

func TestReplacementChecksWhatItsPredecessorRecalled(t *testing.T) {
	p := newPriced(t)
	resume := func(connection uint64) (unchecked bool) {
		p.must(3, &command.Connect{Connection: connection, ClientID: "reader", Expiry: 60})
		w, _ := p.Window(command.Conn{Node: 3, Incarnation: 1, Number: connection}, 0, 1, 1)
		return len(w.Deliveries) == 1 && w.Deliveries[0].Unchecked
	}

	resume(1)
	cmd := subscription(1, "t")
	cmd.From = &command.Start{}
	p.must(3, cmd)
	past := []command.Past{{
		Position: command.Position{Index: 1}, ClientID: "own", Message: &command.Message{Topic: "t", QoS: 1},
	}}
	p.must(3, &command.Recall{Connection: 1, Version: p.Index(), To: command.Start{Index: 2}, Messages: past})
	if resume(2) {
		t.Error("a node checks what it has read itself")
	}

	larger, _ := p.nextList(1)
	keys := larger.Keys()
	next, err := membership.Founding(keys[:4]).Next(nil, []membership.Member{{Number: 3, Key: keys[4]}})
	if err != nil {
		t.Fatal(err)
	}
	for member := range 3 {
		p.must(member, &command.Approve{List: next, Until: 2 * p.now})
	}
	p.SetMembers(p.Poll().Decided)
	p.must(0, &command.Tick{})
	p.reload()

	p.headers[3].Number = 0
	if !resume(1) {
		t.Error("the new member trusts the old one's message")
	}
}
