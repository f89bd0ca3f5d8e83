package removed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

func TestItDoesNotMatterWhichFileChangesFirst(t *testing.T) {
	for _, usersFirst := range []bool{false, true} {
		s := newTestbed(t)
		s.add("door", "a")
		delete(s.accounts.rates, "door")
		delete(s.entries, "door")

		for i, n := range s.nodes {
			if usersFirst || i == 0 {
				s.copyUsers(n)
			}
			s.copyEntries(n)
			s.settle()
		}
		s.deploy()
		s.expect("door", "a")
	}
}

func TestAUserWithoutAnEntryKeepsTheRulesOfAllOthersAndItsLimits(t *testing.T) {
	s := newTestbed(t)
	s.accounts.rates["door"] = 7
	s.deploy()
	s.retire("door")
	s.wipe(s.nodes[1:]...)
	s.start(s.nodes[1:]...)

	for _, n := range s.nodes {
		ceilings := n.Ceilings("door")
		if len(ceilings) == 0 || ceilings[0] != n.own.Load().files.Others() || n.Limits("door").PublishRate != 7 {
			t.Errorf("node %d has %v and %v", n.number, ceilings, n.Limits("door"))
		}
	}
}

// missAChange lets a node miss that door's entry changes from ab to bc before its removal.
func (s *testbed) missAChange(n *node, wiped bool) {
	s.add("door", "ab")
	s.stop(n)
	if wiped {
		s.wipe(n)
	}
	s.add("door", "bc")
	s.retire("door")
	s.expect("door", "bc")

	s.start(n)
	s.settle()
}

func TestLastEntriesThatDifferAllApplyUntilAnEntryReplacesThem(t *testing.T) {
	s := newTestbed(t)
	s.missAChange(s.nodes[3], false)
	s.expect("door", "b")
	if got := s.nodes[follower].Report().Differing; !slices.Equal(got, []string{"door"}) {
		t.Errorf("the report names %q", got)
	}

	s.entries["door"] = "bc"
	s.deploy()
	s.retire("door")
	s.expect("door", "bc")
	if got := s.nodes[3].Report().Differing; got != nil {
		t.Errorf("the report still names %q", got)
	}
}

func TestAFollowerOrWipedMemberThatMissedAChangeLocksNobodyOut(t *testing.T) {
	for _, index := range []int{follower, 3} {
		s := newTestbed(t)
		s.missAChange(s.nodes[index], index != follower)
		s.expect("door", "bc")
	}
}

func TestNodesMayHaveDifferentFilesOnPurpose(t *testing.T) {
	s := newTestbed(t)
	s.accounts.rates["door"] = 0
	s.entries["door"] = "ab"
	s.copyUsers(s.nodes[:members]...)
	s.copyEntries(s.nodes[:members]...)
	s.settle()
	if got := s.nodes[follower].answer("door"); got != halls {
		t.Errorf("a follower that never had the user allows %q", got)
	}

	s.entries["door"] = "a"
	s.copyUsers(s.nodes[follower])
	s.copyEntries(s.nodes[follower])
	s.settle()
	s.retire("door")
	if got := s.nodes[follower].answer("door"); got != "a" {
		t.Errorf("a follower with a narrower entry allows %q", got)
	}
}

func TestAUserIsRememberedIfAllDisksAreLostBeforeItsRemoval(t *testing.T) {
	s := newTestbed(t)
	s.add("door", "a")
	s.wipe(s.nodes...)
	s.retire("door")
	s.start(s.nodes...)
	s.settle()
	s.expect("door", "a")
}

func TestAForgottenUserStaysForgottenWithoutItsTable(t *testing.T) {
	s := newTestbed(t)
	for range 2 { // the first table must not cover the second removal
		s.add("door", "a")
		s.retire("door")
		s.expect("door", "a")

		s.accounts.forgets["door"]++
		s.deploy()
		s.expect("door", halls)
	}

	clear(s.accounts.forgets)
	s.deploy()
	s.expect("door", halls)
	if bytes := s.table.CountedBytes(); bytes != 0 {
		t.Errorf("the state keeps %d bytes", bytes)
	}
}

func TestMarksReachAnOpenLogin(t *testing.T) {
	s := newTestbed(t)
	ceilings := s.nodes[follower].Live("door")
	if got := allowed("door", ceilings()); got != halls {
		t.Fatalf("an unknown name may use %q", got)
	}

	s.accounts.rates["door"] = 0
	s.entries["door"] = "a"
	s.copyUsers(s.nodes[0])
	s.copyEntries(s.nodes[0])
	delete(s.accounts.rates, "door")
	s.copyUsers(s.nodes[0])
	s.settle()
	if got := allowed("door", ceilings()); got != "a" {
		t.Errorf("the open login may use %q", got)
	}
}

func TestAnAdministratorDropsTheMarksOfALiarThatHasGone(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		s := newTestbed(t)
		s.add("door", "a")
		s.retire("door")
		s.wipe(s.nodes[3])
		for _, name := range []string{"door", "stranger"} {
			_, err := s.order(3, &command.SetMarks{Marks: []command.UserMark{{Name: name, Member: 3, Value: "?"}}})
			s.must(err)
			s.expect(name, "")
		}
		if err := s.nodes[0].Drop(t.Context(), 3); !errors.Is(err, ErrNoDrop) {
			t.Errorf("dropping a present member's marks: %v", err)
		}

		asked := s.nodes[0]
		if replaced {
			asked = s.nodes[3]
			s.start(asked)
		} else {
			s.members = []int{0, 1, 2}
		}
		s.settle()
		s.must(asked.Drop(t.Context(), 3))
		s.settle()
		s.expect("door", "a")
		s.expect("stranger", halls)
	}
}

func TestTheMarksOfAFormerMemberApplyUntilTheUserIsAddedAgain(t *testing.T) {
	s := newTestbed(t)
	s.accounts.rates["door"] = 0
	s.entries["door"] = "a"
	s.copyUsers(s.nodes[3])
	s.copyEntries(s.nodes[3])
	s.settle()

	open := s.nodes[0].Live("door")
	open()

	s.stop(s.nodes[3])
	s.members = []int{0, 1, 2}
	s.nodes[0].Wake()
	s.settle()
	if got := allowed("door", open()); got != "a" {
		t.Errorf("an open login may use %q", got)
	}
	s.retire("door")
	s.expect("door", "a")

	s.add("door", "b")
	s.retire("door")
	s.expect("door", "b")
}

func TestMarksAreSubmittedInBatchesAndOnlyOnce(t *testing.T) {
	const count = 500
	s := newTestbed(t)
	for i := range count {
		s.accounts.rates[fmt.Sprint("door", i)] = 0
	}
	s.deploy()
	s.deploy()
	if want := members * (count/command.MaxMarks + 1); s.commands != want {
		t.Errorf("%d commands, want %d", s.commands, want)
	}
}

func TestAMemberReportsThatTheStateHasNoRoom(t *testing.T) {
	s := newTestbed(t)
	s.Full = true
	s.add("door", "a")
	s.retire("door")
	s.expect("door", "a")
	if !s.nodes[0].Report().Full {
		t.Error("nothing is reported")
	}

	s.Full = false
	s.deploy()
	if s.nodes[0].Report().Full || s.table.CountedBytes() == 0 {
		t.Error("the marks are not submitted again")
	}
}

func TestARestoreAddsOnlyUnknownUsersToTheFile(t *testing.T) {
	dir := t.TempDir()
	const own = `{"door":{"publish-rate":1,"removed":true}}`
	for _, saved := range []string{own, "", `{"door":{"publish-rate":2},"meter":{},"x":null}`} {
		if err := Restore(dir, []byte(saved)); err != nil {
			t.Fatal(err)
		}
	}
	for _, damaged := range []string{"{", "null", `{"door":{"entry":{"rules":[{"filter":"#/a"}]}}}`} {
		if Restore(dir, []byte(damaged)) == nil {
			t.Errorf("%s is accepted", damaged)
		}
	}

	got, _ := os.ReadFile(path(dir)) // a failure shows below
	if want := strings.TrimSuffix(own, "}") + `,"meter":{"removed":false}}`; string(got) != want {
		t.Errorf("the file is %s", got)
	}
}

func TestAnAdministratorSpeaksForMembersThatAreNoneAnyMore(t *testing.T) {
	s := newTestbed(t)
	s.add("door", "a")
	s.retire("door")

	s.demoted = map[int]bool{1: true, 2: true, 3: true}
	s.add("door", "b")
	s.retire("door")
	s.expect("door", "b")

	// One administrator is enough for a member that has missed a change.
	s.missAChange(s.nodes[3], false)
	s.expect("door", "bc")
}

func TestAMemberWhoseRoomIsFullCanStillMarkARemoval(t *testing.T) {
	s := newTestbed(t)
	s.add("door", "a")
	s.bound = 1
	s.retire("door")

	s.wipe(s.nodes[follower])
	s.start(s.nodes[follower])
	s.expect("door", "a")
}

func TestARemovalIsReportedWhileAnOrderWaitsForAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestbed(t)
		n := s.nodes[0]
		n.Ask = func(context.Context, int, *Request) (Page, error) { return Page{}, errors.New("no answer") }
		n.config.Order = func(ctx context.Context, _ command.Command) ([]effect.Outcome, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		s.accounts.rates = map[string]int{"door": 1, "gate": 1}
		s.copyUsers(n)

		caughtUp := make(chan struct{})
		close(caughtUp)
		go n.Run(t.Context(), caughtUp)

		// The first removal meets the order of the present users' marks, the second that of a removal.
		for _, name := range []string{"door", "gate"} {
			synctest.Wait()
			delete(s.accounts.rates, name)
			s.copyUsers(n)

			synctest.Wait()
			if got := n.Report().Removed; !slices.Contains(got, name) {
				t.Errorf("after %s was removed, the report has %v", name, got)
			}
		}
	})
}
