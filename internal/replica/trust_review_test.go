package replica_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

func TestNewRulesEndWhatTheyForbid(t *testing.T) {
	for _, slowly := range []bool{false, true} {
		s := newTestbed(t)
		if slowly {
			s.configure((*replica.Machine).ReviewSlowly)
		}
		asleep := leaving("forbidden", connectAs(6, "robot-1", "open-asleep"))
		asleep.WillDelay = 60
		s.allow(onRobot1,
			leaving("forbidden", connectAs(1, "stranger", "user")),
			leaving("forbidden", connectAs(2, "dispatcher", "open-node")),
			leaving("state/robot-1/id", connectAs(3, "robot-1", "id")),
			leaving("state/robot-1", connectAs(4, "robot-1", "open-claim")), subscription(4, "$foxmq/claim/other"),
			leaving("forbidden", connectAs(5, "robot-1", "robot-1")), subscription(5, "$foxmq/claim/leader"),
			subscription(5, "$queue/other/t", "$queue/jobs/job", "$share/h/u", "$share/g/work/1"),
			asleep, subscription(6, "$queue/other/t", "$share/h/t", "plain"),
			&command.End{Connection: 6, PublishWill: true})
		s.allow(onBase, connectAs(1, "dispatcher", "dispatcher"), publishOf("t", false, nil),
			subscription(1, "$queue/other/t", "$share/h/t"))

		effects := s.enact().Effects
		effects = append(effects, s.finishReview()...)
		s.now += 100 * second
		effects = append(effects, s.allow(onRobot1, &command.End{Connection: 5, PublishWill: true}).Effects...)

		var ended, served []string
		for _, e := range effects {
			if e.Kind == effect.Dismissed && e.Forbidden && s.Stored(e.ClientID) {
				ended = append(ended, e.ClientID)
			}
			if e.Delivery != nil {
				served = append(served, e.ClientID)
			}
		}
		for what, lists := range map[string][2][]string{
			"ended connections":         {ended, {"user", "open-node", "id", "open-claim"}},
			"wills":                     {topicsIn(effects), {"state/robot-1"}},
			"takers of job and message": {served, {"dispatcher", "dispatcher"}},
			"shares of the robot":       {s.Shares("robot-1"), {"$queue/jobs/job", "$share/g/work/1"}},
			"shares of the sleeper":     {s.Shares("open-asleep"), nil},
			"subscribers of plain":      {s.Subscribers("plain"), {"open-asleep"}},
		} {
			if !slices.Equal(lists[0], lists[1]) {
				t.Errorf("slowly %t: the %s are %q, want %q", slowly, what, lists[0], lists[1])
			}
		}
	}
}

// A testbed is reloaded after each command.
func TestASessionRemembersALostGroupUntilItsNextConnect(t *testing.T) {
	s := newTestbed(t)
	s.allow(onRobot1, connectAs(1, "robot-1", "robot-1"), subscription(1, "$share/h/t"), &command.End{Connection: 1})
	s.enact()
	s.finishReview()

	for n, want := range []bool{true, false} {
		effects := s.allow(onRobot1, connectAs(uint64(2+n), "robot-1", "robot-1")).Effects
		told := slices.ContainsFunc(effects, func(e effect.Effect) bool {
			return e.Kind == effect.Connected && e.Session.LostShare
		})
		if told != want {
			t.Errorf("return %d: told is %v, want %v", n+1, told, want)
		}
	}
}

func TestNothingForbiddenIsPublishedBeforeItsReview(t *testing.T) {
	s := newTestbed(t)
	s.configure((*replica.Machine).ReviewSlowly)
	visitor := leaving("state/robot-1", connectAs(2, "robot-1", "robot-1"))
	visitor.Mark = &command.Mark{Gone: true}
	s.allow(onBase, connectAs(1, "robot-1", "robot-1"), &command.End{Connection: 1}, connectAs(2, "robot-1", "id"),
		leaving("allowed", connectAs(3, "dispatcher", "dispatcher")))
	s.allow(onRobot1, leaving("state/robot-1", connectAs(1, "robot-1", "open-1")), visitor,
		leaving("state/robot-1", connectAs(3, "robot-1", "open-3")), subscription(3, "$share/h/t"),
		leaving("state/robot-1", connectAs(4, "robot-1", "open-4")))
	s.enact(unnameRobot1)

	s.forbid(onRobot1, publishOn(1, "state/robot-1"), publishOn(2, "state/robot-1"), subscription(1, "t"))
	s.forbid(onBase, publishOn(2, "state/robot-1"))
	effects := slices.Concat(
		s.apply(onRobot1, &command.End{Connection: 1, PublishWill: true}).Effects,
		s.allow(onRobot1, &command.End{Connection: 2, PublishWill: true}).Effects,
		s.allow(onBase, connectAs(4, "robot-1", "open-3")).Effects,
		s.allow(onBase, &command.Disconnect{ClientID: "open-4"}).Effects,
		s.allow(onBase, &command.End{Connection: 3, PublishWill: true}).Effects)
	if got := topicsIn(effects); !slices.Equal(got, []string{"allowed"}) || s.Shares("open-3") != nil {
		t.Errorf("the wills are %q, and the resumed session has %q", got, s.Shares("open-3"))
	}

	s.finishReview()
	s.forbid(onRobot1, publishOn(3, "state/robot-1")) // it was taken over
}

func TestAForbiddenConnectionEndsAtItsNextCommand(t *testing.T) {
	for _, cmd := range []command.Command{
		&command.Ack{Connection: 1, Done: []uint64{0}},
		&command.Unsubscribe{Connection: 1, Filters: []string{"t"}},
		&command.End{Connection: 1, PublishWill: true, HasExpiry: true},
	} {
		s := newTestbed(t)
		s.configure((*replica.Machine).ReviewSlowly)
		s.allow(onBase, connectAs(1, "dispatcher", "dispatcher"))
		s.allow(onRobot1, leaving("state/robot-1", connectAs(1, "robot-1", "robot-1")), subscription(1, "t"))
		s.enact(unnameRobot1)
		s.allow(onBase, publishOf("t", false, nil))
		if !s.Connected("robot-1") {
			t.Fatal("the review has reached the connection already")
		}

		res := s.apply(onRobot1, cmd)
		if res.Outcome != effect.Stale || len(res.Effects) != 1 || !res.Effects[0].Forbidden {
			t.Errorf("%T is %s, with %+v", cmd, outcomes[res.Outcome], res.Effects)
		}

		s.finishReview()
		if v, _ := s.ViewSession("robot-1"); v.Waiting != 1 || v.Subscriptions != 1 {
			t.Errorf("after %T, the session is %+v", cmd, v)
		}
	}
}

// A session remembers only the number of its last node, which a replacement inherits.
func TestAProgramInheritsNoGroupFromTheOperator(t *testing.T) {
	const id = "$foxmq/durable/robot-1"
	s := newTestbed(t)
	s.enact()
	s.allow(onSpare, connectAs(1, "", id), subscription(1, "$share/h/t"), &command.End{Connection: 1})

	keys := testbedMembers.Keys()
	keys[onSpare], keys[onRobot1] = keys[onRobot1], keys[onSpare]
	s.configure(func(m *replica.Machine) { m.SetMembers(membership.Founding(keys)) })

	s.allow(onSpare, connectAs(2, "robot-1", id))
	if got := s.Shares(id); got != nil {
		t.Errorf("the robot takes from %q", got)
	}
}

func TestASessionWithoutAUserIsCheckedWhenItResumes(t *testing.T) {
	s := newTestbedAt(t, level.First)
	s.allow(onBase, leaving("w", connectAs(1, "", "open")), subscription(1, "t", "$share/h/u", "$share/g/work/1"),
		publishOf("t", false, nil))
	s.raise(level.Highest)

	wills := topicsIn(s.enact().Effects)
	if v, _ := s.ViewSession("open"); v.Connected || v.Will != nil || wills != nil || v.Subscriptions != 3 {
		t.Fatalf("the session is %+v, and the wills are %q", v, wills)
	}

	s.allow(onRobot1, connectAs(1, "robot-1", "open"))
	if v, _ := s.ViewSession("open"); v.Waiting != 1 || !slices.Equal(s.Shares("open"), []string{"$share/g/work/1"}) {
		t.Errorf("the resumed session is %+v, with %q", v, s.Shares("open"))
	}
	s.refuse(effect.Refused, onBase, connectAs(2, "dispatcher", "open"))
}

func TestTheReviewOfManySessionsIsSliced(t *testing.T) {
	p := newPriced(t)
	p.crowd(1, 20_000, command.Connect{User: "crowd", Will: &news().Message}, nil)

	for p.must(0, p.lastVote()); p.ReviewsSessions(); p.must(0, &command.Tick{}) {
		beat, _, _ := p.Beat()
		p.now += beat
		if p.Price() > replica.BaseBudget/5 {
			break
		}
	}
	if p.Price() > replica.BaseBudget/5 || p.Counts().Connections > 0 {
		t.Errorf("a transaction counts %v, and %d connections are left", p.Price(), p.Counts().Connections)
	}
}

// A loaded machine behaves the same, also in the middle of a review.
func TestAnyCommandsWhileRulesChange(t *testing.T) {
	for seed := range uint64(20) {
		s := newTestbed(t)
		s.configure((*replica.Machine).ReviewSlowly)
		s.every = 3
		x := anyFields{rand.New(rand.NewPCG(seed, 4)), s.Machine}
		some := func(all ...string) []string {
			return slices.DeleteFunc(all, func(string) bool { return x.IntN(4) == 0 })
		}

		for range 10 {
			for range 40 {
				s.now += anyOf[int64](x, 0, 0, 0, 1e5, 3e8)
				s.apply(anyOf(x, onBase, onSpare, onSpare, onRobot2), x.command())
			}

			scope := trust.Scope{
				Users:   append(some("", "v"), "u"),
				Nodes:   some("spare", "robot-2"),
				Clients: some("a", "b", "c"),
				Publish: some("t", "t/+", "$to/#"),
				Take:    some("$queue/q", "$share/g/#", "$foxmq/claim/t"),
			}
			s.enact(func(spec *trust.Spec) { spec.Scopes[0] = scope },
				anyOf(x, switchOff, deposeSpare, withoutTopics, promoteRobot1))
		}
	}
}

func TestNewRulesApplyToAConnectionThatStays(t *testing.T) {
	eachRobot(t, func(s testbed, node int, user string) {
		old, later := publishOn(1, "state/"+user), publishOn(1, "later")
		s.allow(node, old)
		s.forbid(node, later)

		s.enact(func(spec *trust.Spec) { spec.Scopes[0].Publish = []string{"later"} })
		s.forbid(node, old)
		s.allow(node, later)
	})
}

func TestASessionInAnotherSpellingStaysItsUsers(t *testing.T) {
	for _, row := range []struct {
		stored, listed string
		same           bool
	}{
		{"zoe\u0308", "zo\u00eb", true},
		{"\u1112\u1161\u11ab", "\ud55c", true},
		{"zoe\u0301", "zo\u00eb", false},
		{"zoe\u0308\u32ff", "zo\u00eb\u32ff", false}, // Unicode 12.1
	} {
		s := newTestbed(t)
		s.allow(onBase, connectAs(1, row.stored, "open"))
		s.enact(func(spec *trust.Spec) { spec.Scopes[1].Users = []string{row.listed} })

		s.forbid(onBase, connectAs(2, row.stored, "open"))
		s.forbid(onRobot1, connectAs(1, row.listed, "open"))
		if row.same {
			s.refuse(effect.Refused, onRobot1, connectAs(2, "robot-1", "open"))
		}
		if got := s.resumes(onBase, connectAs(3, row.listed, "open")); got != row.same {
			t.Errorf("%+q resumes the session of %+q: %v", row.listed, row.stored, got)
		}
	}
}

func TestNewRulesSpareOnlyTheWillOfAnElection(t *testing.T) {
	const id = "foxmq/robot-1/durable/log"
	for _, row := range []struct {
		client, topic, payload string
		published              bool
	}{
		{id, id, "free", true},
		{id, "$election/" + id, "free", true},
		{id, id, "held by me", false},
		{id, "foxmq/dispatcher/durable/log", "free", false},
		{"door", "door", "free", false},
	} {
		for _, slowly := range []bool{false, true} {
			s := newTestbed(t)
			if slowly {
				s.configure((*replica.Machine).ReviewSlowly)
			}
			c := connectAs(1, "robot-1", row.client)
			c.Will = &command.Message{Topic: row.topic, Payload: []byte(row.payload), Retain: true}
			s.allow(onBase, connectAs(1, "dispatcher", "dispatcher"))
			s.allow(onRobot1, c)

			got := topicsIn(s.enact(unnameRobot1).Effects)
			got = append(got, topicsIn(s.apply(onRobot1, &command.End{Connection: 1, PublishWill: true}).Effects)...)
			got = append(got, topicsIn(s.finishReview())...)
			if slices.Contains(got, row.topic) != row.published {
				t.Errorf("%+v, slowly %v: published on %q", row, slowly, got)
			}
		}
	}
}
