package replica_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

func TestASupermajorityChangesTheRules(t *testing.T) {
	rules, off := testbedRules(t), testbedRules(t, switchOff)
	if res := newTestbedAt(t, level.Bounds).apply(0, &command.AskTrust{Rules: rules}); res.Outcome != effect.Invalid {
		t.Errorf("below its level, a vote is %s", outcomes[res.Outcome])
	}

	s := newTestbed(t)
	s.refuse(effect.Invalid, onRobot2, &command.AskTrust{Rules: rules})
	for i, step := range []struct {
		member     int
		asks, want *trust.Rules
	}{
		{0, rules, nil},
		{0, rules, nil},
		{1, rules, nil},
		{2, off, nil},
		{3, rules, rules},
		{0, nil, rules},
		{1, nil, rules},
		{3, nil, rules},
		{0, off, rules},
		{1, off, off},
	} {
		before := s.Trust()
		s.allow(step.member, &command.AskTrust{Rules: step.asks})

		for _, m := range []*replica.Machine{s.Machine, s.twin} {
			got := m.Trust()
			if !got.Rules().Equal(step.want) || got.Agreed() != (step.want != nil) ||
				!m.TrustVotes()[step.member].Rules.Equal(step.asks) {
				t.Fatalf("step %d: wrong rules or vote", i)
			}
		}
		if before.Rules().Equal(step.want) != (before == s.Trust()) {
			t.Errorf("step %d: the view must change with the rules, and only then", i)
		}
	}
	s.allow(onUnnamed, banOf(1))
}

func TestALeavingMembersVoteOnTheRulesEnds(t *testing.T) {
	c, next, newcomer := newChanging(t, level.Highest)
	ask := &command.AskTrust{Rules: testbedRules(t)}
	c.apply(1, ask, effect.Applied) // it leaves
	c.apply(3, ask, effect.Applied) // it is replaced
	for member := range 4 {
		c.apply(member, &command.Approve{List: next, Until: 2e9}, effect.Applied)
	}
	ready, err := membership.SignReady(next, newcomer, 1e9)
	if err != nil {
		t.Fatal(err)
	}
	c.apply(0, &command.Confirm{List: next.Digest(), Promise: *ready}, effect.Applied)
	c.list = next
	c.machine.SetMembers(next)
	c.apply(0, &command.Tick{}, effect.Applied)

	for _, member := range []int{0, 2, 4} {
		c.apply(member, ask, effect.Applied)
		if agreed := c.machine.Trust().Agreed(); agreed != (member == 4) {
			t.Errorf("after the vote of member %d, agreed is %t", member, agreed)
		}
	}
}

// A full cluster takes the largest file over thin links, and stores it once.
func TestVotesOnTheRulesHaveTheirOwnBound(t *testing.T) {
	p := newPriced(t)
	p.SetMembers(testbedMembers)
	p.offer(tightBound)
	p.fill("Ban")

	before := p.liveBytes()
	for variant := range 10 {
		p.must(3, &command.AskTrust{Rules: largestRules(t, 1+variant)})
	}
	if live := p.liveBytes() - before; live > 2<<20 {
		t.Errorf("one member's votes take %d bytes", live)
	}

	vote := (&command.AskTrust{Rules: largestRules(t, 0)}).Append(nil)
	written := 0
	for member := range 3 {
		for at := 0; at < len(vote); at += command.LongestWhole {
			data := vote[at:min(at+command.LongestWhole, len(vote))]
			p.must(member, &command.Fragment{Span: command.Span{Total: len(vote), Offset: at, Data: data}})
		}
		p.Flush(func(_, value []byte) { written += len(value) })
	}
	if !p.Trust().Agreed() || written > len(vote)+4096 {
		t.Errorf("agreed is %t, and %d bytes are written for %d", p.Trust().Agreed(), written, len(vote))
	}
}

func TestOnlyTheWholeKeyGivesAName(t *testing.T) {
	s := newTestbed(t)
	s.enact(func(spec *trust.Spec) {
		similar := testToken(1).Invitation()
		similar[len(similar)-1]++
		spec.Nodes = append(spec.Nodes, trust.Node{Name: "robot-3", Fingerprint: trust.FingerprintOf(similar[:])})
		spec.Scopes[0].Nodes = []string{"*"}
	})
	s.allow(onBase, invitationOf(1, 0), admissionOf(1, madeUpKey(2)), admissionOf(0, madeUpKey(3)))

	s.allow(onRobot2+1, &command.StartFollower{})
	s.forbid(onRobot2+1, connectAs(1, "robot-3", "robot-3"))
	s.allow(onRobot2+2, &command.StartFollower{}, connectAs(1, "robot-3", "robot-3"))
	s.forbid(onRobot2+2, connectAs(2, "robot-3", "$foxmq/durable/robot-3")) // a program has its node's name

	s.allow(onBase, &command.Revoke{Invitation: testToken(0).Invitation()})
	if n := s.Trust().Node(onRobot2); n.Name != "" {
		t.Errorf("a follower that is gone is %+v", n)
	}
}

func TestResettleKeepsScopesAndNames(t *testing.T) {
	s := newTestbed(t)
	s.configure((*replica.Machine).ReviewSlowly)
	s.allow(onBase, connectAs(1, "", "$foxmq/durable/d"), leaving("w", connectAs(2, "dispatcher", "dispatcher")),
		subscription(1, "$share/h/t"))
	s.enact()

	// A program that restores does not know the old members' keys.
	keyless, err := replica.Load(4, s.limits, s.disk.sorted())
	if err != nil {
		t.Fatal(err)
	}
	keyless.Resettle(4)
	keyless.Flush(func(_, _ []byte) {})
	s.Resettle(4)
	s.reload()
	if keyless.Hash() != s.Hash() {
		t.Fatal("the result depends on the keys")
	}

	s.SetMembers(testbedMembers)
	for i := range s.headers {
		s.headers[i].Number = 0
	}
	if s.Trust().Agreed() || s.TrustVotes()[onBase].Rules != nil {
		t.Error("the votes still count")
	}
	s.forbid(onBase, banOf(1), connectAs(1, "dispatcher", "dispatcher"))
	s.allow(onRobot1, connectAs(1, "robot-1", "robot-1"))

	s.enact()
	s.finishReview()
	if !s.resumes(onSpare, connectAs(1, "", "$foxmq/durable/d")) || len(s.Shares("$foxmq/durable/d")) != 1 {
		t.Error("the operator has lost its session or its group")
	}
}

func TestADeposedAdministratorLosesItsBridges(t *testing.T) {
	s := newTestbed(t)
	s.enact()
	claim := &command.SteerBridge{Name: "b", Action: command.Claim}
	s.allow(onSpare, &command.SetBridges{Specs: []command.BridgeSpec{{Name: "b"}}}, claim)

	s.enact(promoteRobot1)
	s.refuse(effect.Stale, onBase, claim)

	s.enact(deposeSpare)
	s.forbid(onSpare, claim)
	s.allow(onBase, claim)
}
