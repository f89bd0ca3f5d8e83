package replica_test

import (
	"crypto/ecdsa"
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// The nodes of a testbed. Base and spare are the administrators.
const (
	onBase = iota
	onSpare
	onRobot1
	onUnnamed
	onRobot2 = follower.FirstNumber
)

var testbedMembers = membership.Founding([]*ecdsa.PublicKey{
	&testSecret(0).PublicKey, &testSecret(1).PublicKey, &testSecret(2).PublicKey, &testSecret(5).PublicKey,
})

// testbedRules returns the rules of a testbed, after some changes. The robots have the first scope.
func testbedRules(t testing.TB, changes ...func(*trust.Spec)) *trust.Rules {
	t.Helper()
	member := func(number int) trust.Fingerprint { return trust.FingerprintOfKey(testbedMembers.Members[number].Key) }
	invitation := testToken(0).Invitation()
	spec := trust.Spec{
		Nodes: []trust.Node{
			{Name: "base", Fingerprint: member(onBase), Administrator: true},
			{Name: "spare", Fingerprint: member(onSpare), Administrator: true},
			{Name: "robot-1", Fingerprint: member(onRobot1)},
			{Name: "robot-2", Fingerprint: trust.FingerprintOf(invitation[:])},
		},
		Scopes: []trust.Scope{
			{
				Users:   []string{"robot-*"},
				Nodes:   []string{"%u"},
				Clients: []string{"open*", "$foxmq/durable/%u"},
				Publish: []string{"state/%u/#", "$to/dispatcher", "spBv1.0/g/NBIRTH/%u"},
				First:   []string{"winner"},
				Take:    []string{"$queue/jobs", "$queue/missing", "$share/g/work/+", "$foxmq/claim/leader"},
			},
			{Users: []string{"dispatcher", ""}, Clients: []string{"open*"}},
		},
	}
	for _, change := range changes {
		change(&spec)
	}

	rules, err := trust.New(spec)
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

func switchOff(s *trust.Spec)     { s.Off = true }
func deposeSpare(s *trust.Spec)   { s.Nodes[onSpare].Administrator = false }
func promoteRobot1(s *trust.Spec) { s.Nodes[onRobot1].Administrator = true }
func unnameRobot1(s *trust.Spec)  { s.Nodes = slices.Delete(s.Nodes, onRobot1, onRobot1+1) }

func withoutTopics(s *trust.Spec) {
	robots := &s.Scopes[0]
	robots.Publish, robots.First, robots.Take = nil, nil, nil
}

// largestRules has as many nodes and scopes as fit. Each variant is different.
func largestRules(t testing.TB, variant int) *trust.Rules {
	return testbedRules(t, func(s *trust.Spec) {
		for i := len(s.Nodes); i < trust.MaxNodes; i++ {
			name := padded(i+variant, trust.MaxName)
			s.Nodes = append(s.Nodes, trust.Node{Name: name, Fingerprint: trust.FingerprintOf([]byte(name))})
		}
		for range (trust.MaxScopeBytes - 300) / 9 {
			s.Scopes = append(s.Scopes, trust.Scope{Users: []string{"x"}})
		}
	})
}

// testbed is a reloaded machine that knows its members' keys.
type testbed struct{ *reloaded }

func newTestbedAt(t *testing.T, at int) testbed {
	s := testbed{newReloaded(t, at, limit.Defaults)}
	s.configure(func(m *replica.Machine) { m.SetMembers(testbedMembers) })
	return s
}

// newTestbed returns a testbed with a follower and the queue jobs, but without rules.
func newTestbed(t *testing.T) testbed {
	s := newTestbedAt(t, level.Highest)
	s.allow(onBase, invitationOf(0, 0), admissionOf(0, madeUpKey(1)), &command.SetQueue{Name: "jobs", Filter: "job"})
	s.allow(onRobot2, &command.StartFollower{})
	return s
}

// enact puts rules in force, and returns the result of the deciding vote.
func (s testbed) enact(changes ...func(*trust.Spec)) *effect.Result {
	ask := &command.AskTrust{Rules: testbedRules(s.t, changes...)}
	s.allow(onUnnamed, ask)
	s.allow(onSpare, ask)
	return s.allow(onBase, ask)
}

// allow wants all commands to be applied, and returns the last result.
func (s testbed) allow(node int, commands ...command.Command) (res *effect.Result) {
	s.t.Helper()
	for _, cmd := range commands {
		res = s.apply(node, cmd)
		if res.Outcome != effect.Applied {
			s.t.Fatalf("%T %+v of node %d is %s", cmd, cmd, node, outcomes[res.Outcome])
		}
	}
	return res
}

// refuse wants each command to have the outcome, and to change nothing.
func (s testbed) refuse(want effect.Outcome, node int, commands ...command.Command) {
	s.t.Helper()
	contents := func() records {
		all := maps.Clone(s.disk)
		for key := range all {
			if replica.IsBookkeeping(key) {
				delete(all, key)
			}
		}
		return all
	}

	for _, cmd := range commands {
		before := contents()
		res := s.apply(node, cmd)
		if res.Outcome != want || len(res.Effects) > 0 || !reflect.DeepEqual(before, contents()) {
			s.t.Errorf("%T %+v of node %d is %s, want %s without any change",
				cmd, cmd, node, outcomes[res.Outcome], outcomes[want])
		}
	}
}

func (s testbed) forbid(node int, commands ...command.Command) {
	s.t.Helper()
	s.refuse(effect.Forbidden, node, commands...)
}

// resumes applies a CONNECT, and reports whether its session was present.
func (s testbed) resumes(node int, c *command.Connect) bool {
	s.t.Helper()
	return slices.ContainsFunc(s.allow(node, c).Effects, func(e effect.Effect) bool {
		return e.Kind == effect.Connected && e.Session.Present
	})
}

// finishReview ticks when the machine asks for it, and returns all effects.
func (s testbed) finishReview() (effects []effect.Effect) {
	for s.ReviewsSessions() {
		beat, _, wanted := s.Beat()
		if !wanted || beat > second {
			s.t.Fatal("the review asks for no transaction")
		}
		s.now += beat
		effects = append(effects, s.allow(onBase, &command.Tick{}).Effects...)
	}
	return effects
}

func connectAs(connection uint64, user, client string) *command.Connect {
	return &command.Connect{Connection: connection, User: user, ClientID: client, Expiry: 3600}
}

func leaving(will string, c *command.Connect) *command.Connect {
	c.Will = &command.Message{Topic: will}
	return c
}

func publishOn(connection uint64, name string) *command.Publish {
	return &command.Publish{Connection: connection, Message: command.Message{Topic: name}}
}

func topicsIn(effects []effect.Effect) (topics []string) {
	for _, e := range effects {
		if e.Kind == effect.Deliver {
			topics = append(topics, e.Message.Topic)
		}
	}
	return topics
}

// lastVote has all members but 0 that are needed vote for rules, and returns the deciding vote.
func (p *priced) lastVote(changes ...func(*trust.Spec)) *command.AskTrust {
	p.SetMembers(testbedMembers)
	ask := &command.AskTrust{Rules: testbedRules(p.t, changes...)}
	p.must(1, ask)
	p.must(2, ask)
	return ask
}

// limitAnn gives the session "own" a scope with n filters for each right.
func (p *priced) limitAnn(n int) {
	p.must(0, p.lastVote(func(s *trust.Spec) {
		s.Scopes[0] = trust.Scope{
			Users:   []string{"ann"},
			Clients: []string{"own"},
			Publish: series(n, "+/%d"),
			Take:    series(n, "$share/+/%d"),
		}
	}))
}
