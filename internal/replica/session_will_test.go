package replica_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

func TestDropWillDiscardsOnlyTheWillThatWasJudged(t *testing.T) {
	c := newContest(t)
	drop := func(index uint64, want effect.Outcome, effects int) {
		t.Helper()
		res := c.apply(1, &command.DropWill{ClientID: "d", Index: index})
		if res.Outcome != want || len(res.Effects) != effects {
			t.Fatalf("the drop is %s", show(res))
		}
	}

	first := c.do(0, "connect 1 d will=t:first", "applied connected").Index
	drop(first, effect.Applied, 1)
	drop(first, effect.Unknown, 0)

	c.do(0, "connect 2 d will=t:second", "applied superseded connected")
	drop(first, effect.Unknown, 0)

	third := c.do(0, "connect 3 d expiry=60 will=t:third delay=5", "applied superseded second connected").Index
	c.do(0, "end 3 will", "applied ended")
	drop(third, effect.Applied, 0)
	c.now += 100 * second
	c.do(0, "connect 4 d", "applied connected")
}

func TestAFollowerDropsOnlyItsOwnClientsWills(t *testing.T) {
	p := newPriced(t)
	p.followers(1)
	for node, want := range map[int]effect.Outcome{0: effect.Refused, 256: effect.Applied} {
		p.must(node, &command.Connect{Connection: 9, ClientID: "d", Will: &command.Message{Topic: "t"}})
		p.expect(want, 256, &command.DropWill{ClientID: "d", Index: p.Index()})
	}
}

func TestAWillOfAnyEarlierLevelGetsOneCheck(t *testing.T) {
	limits := limit.Defaults
	limits.SessionBytes = 10_000
	check := &command.CheckWill{Connection: 1, Check: command.WillCheck{Topic: "sent", NormalUser: "ann"}}
	long := &command.CheckWill{Connection: 1, Check: command.WillCheck{Topic: padded(0, 10_000)}}

	for _, before := range []int{level.First, level.DeniedWills - 1} {
		s := testbed{newReloaded(t, before, limits)}
		s.allow(0, leaving("t", connectAs(1, "", "d")), connectAs(2, "", "without"))
		s.refuse(effect.Invalid, 0, check)

		s.raise(level.DeniedWills)
		s.allow(0, &command.Tick{})
		s.refuse(effect.Stale, 1, check)
		s.refuse(effect.Full, 0, long)
		s.allow(0, check)
		s.refuse(effect.Unknown, 0, check, &command.CheckWill{Connection: 2})

		if wills := slices.Collect(s.twin.RespelledWills); len(wills) != 1 || wills[0].Check != check.Check {
			t.Errorf("from level %d: a loaded machine has the wills %+v", before, wills)
		}
	}
}

// listsAllWills reports whether the users' lists have the same wills as the sessions.
func listsAllWills(m *replica.Machine) bool {
	byClient := func(a, b replica.CheckedWill) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) }
	byUser := map[string][]replica.CheckedWill{}
	for _, w := range slices.SortedFunc(m.CheckedWills, byClient) {
		byUser[w.User] = append(byUser[w.User], w)
	}

	for user, want := range byUser {
		if !slices.Equal(slices.SortedFunc(m.CheckedWillsOfUser(user), byClient), want) {
			return false
		}
	}
	return true
}

// dropOfAVisitor returns the DropWill for one of the visitors' wills, always the same, or nil.
func dropOfAVisitor(m *replica.Machine) (first *command.DropWill) {
	for w := range m.CheckedWills {
		if w.Drop.Visitor != 0 && (first == nil || fmt.Sprint(w.Drop) < fmt.Sprint(*first)) {
			first = &w.Drop
		}
	}
	return first
}
