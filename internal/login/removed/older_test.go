package removed

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/users"
)

func (n *node) askWith(ctx context.Context, ask func(context.Context, int, *Request) (Page, error)) {
	n.Ask = ask
	n.askMembers(ctx)
}

// ask gets a member's page. Stopped members do not answer.
func (s *testbed) ask(ctx context.Context, member int, r *Request) (Page, error) {
	if s.nodes[member].Users == nil {
		return Page{}, errors.New("no link")
	}
	return s.nodes[member].Page(ctx, r)
}

func (s *testbed) firstPage(n *node) Page {
	page, err := n.Page(s.t.Context(), &Request{})
	s.must(err)
	return page
}

// newOldTestbed returns a cluster below level.Marks that has removed door. Node 0 has just started
// without data.
func newOldTestbed(t *testing.T) *testbed {
	s := newTestbed(t)
	s.oldLevel = true
	s.add("door", "ab")
	s.retire("door")
	s.wipe(s.nodes[0])
	s.start(s.nodes[0])
	return s
}

// Release 0.6.0 believes a mark only if enough members send the same bytes.
func TestAPageHasTheBytesOfTheLastRelease(t *testing.T) {
	s := newTestbed(t)
	const entry = `{"rules":[{"publish":true,"filter":"a"}],"open":true}`
	const mark = `{"publish-rate":7,"entry":` + entry + `,"removed":true,"forgets":1`
	n := s.nodes[0]
	s.must(os.WriteFile(path(n.dir), []byte(`{"door":`+mark+`,"missed":{"open":true}}}`), 0o600))
	n.accounts.forgets = map[string]int{"door": 1}
	s.start(n)

	got, err := json.Marshal(s.firstPage(n))
	s.must(err)
	if want := `{"users":{"door":` + mark + `}},"missed":{"door":{"open":true}}}`; string(got) != want {
		t.Errorf("the page is\n%s, want\n%s", got, want)
	}
}

func TestANodeWithoutMarksAsksTheMembersForAllPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 1000
		s := newTestbed(t)
		s.oldLevel = true
		for i := range count {
			s.accounts.rates[fmt.Sprint("door", i)] = 5
		}
		s.deploy()
		clear(s.accounts.rates)
		s.deploy()

		n := s.nodes[follower]
		s.wipe(n)
		s.start(n)
		if !s.firstPage(n).Wiped {
			t.Error("its empty page claims to be complete")
		}

		n.askWith(t.Context(), s.ask)
		if got := len(n.own.Load().removed); got != count || s.firstPage(n).Wiped || !n.Await(t.Context()) {
			t.Errorf("it knows %d users", got)
		}
	})
}

func TestALiarsAnswerOnlyNarrows(t *testing.T) {
	const open = `{"publish-rate":-1,"entry":{"open":true},"forgets":9}`
	for lie, want := range map[string]string{open: "ab", `{"entry":{}}`: "", `7`: ""} {
		synctest.Test(t, func(t *testing.T) {
			s := newOldTestbed(t)
			ask := func(ctx context.Context, member int, r *Request) (Page, error) {
				if member == 3 {
					return Page{Users: map[string]json.RawMessage{"door": []byte(lie)}, Last: r.After + "x"}, nil
				}
				return s.ask(ctx, member, r)
			}

			s.nodes[0].askWith(t.Context(), ask)
			if got := s.nodes[0].answer("door"); got != want {
				t.Errorf("after %s, door may use %q", lie, got)
			}
		})
	}
}

func TestLoginsGoOnWithoutSilentMembersAndGetTheirAnswersLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOldTestbed(t)
		n := s.nodes[0]
		back := time.Now().Add(time.Hour)
		n.Ask = func(ctx context.Context, member int, r *Request) (Page, error) {
			if time.Now().Before(back) {
				return Page{}, errors.New("no link")
			}
			return s.ask(ctx, member, r)
		}

		go n.keepAsking(t.Context())
		time.Sleep(patience - time.Second)
		if n.informed.Err() != nil {
			t.Error("logins do not wait")
		}

		s.accounts.forgets["gate"] = 1
		s.copyUsers(n)
		time.Sleep(2 * time.Second)
		if n.informed.Err() == nil {
			t.Error("a forget has made logins wait longer")
		}

		ceilings := n.Live("door")
		if got := allowed("door", ceilings()); got != halls {
			t.Errorf("logins have waited for the answers, and may use %q", got)
		}
		time.Sleep(2 * time.Hour)
		if got := allowed("door", ceilings()); got != "ab" {
			t.Errorf("an open login may use %q", got)
		}
	})
}

func TestUsersThatWereRemovedAtAnOlderLevelGetTheirMarksAtTheRise(t *testing.T) {
	s := newOldTestbed(t)
	s.oldLevel = false
	for _, n := range s.nodes {
		n.Wake()
	}
	s.settle()
	s.expect("door", "ab")
}

func TestANodeThatRestartsBeforeTheAnswersWaitsAgain(t *testing.T) {
	s := newOldTestbed(t)
	s.add("other", "a")
	s.start(s.nodes[0])
	if !s.firstPage(s.nodes[0]).Wiped {
		t.Error("the node counts as informed")
	}

	// It has saved its own marks all the same.
	s.stop(s.nodes[0])
	s.retire("other")
	s.start(s.nodes[0])
	s.expect("other", "a")

	s.nodes[0].askWith(t.Context(), s.ask)
	s.settle()
	s.start(s.nodes[0])
	if s.firstPage(s.nodes[0]).Wiped {
		t.Error("the node waits again after the answers")
	}
}

func TestASlowMemberDelaysNoOtherAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOldTestbed(t)
		linked := time.Now().Add(time.Second)
		ask := func(ctx context.Context, member int, r *Request) (Page, error) {
			if member == 3 {
				time.Sleep(time.Hour)
			}
			if time.Now().Before(linked) {
				return Page{}, errors.New("no link")
			}
			return s.ask(ctx, member, r)
		}

		var asking sync.WaitGroup
		defer asking.Wait()
		asking.Go(func() { s.nodes[0].askWith(t.Context(), ask) })
		s.nodes[0].Await(t.Context())
		s.expect("door", "ab")
	})
}

func TestOneMemberThatIsNoAdministratorIsNotBelieved(t *testing.T) {
	s := newOldTestbed(t)
	s.demoted = map[int]bool{0: true, 1: true, 2: true, 3: true}
	s.oldLevel = false
	s.nodes[3].learn(map[string]*mark{"stranger": {Entry: &users.Rules{}}})
	s.nodes[0].askWith(t.Context(), s.ask)

	if door, stranger := s.nodes[0].answer("door"), s.nodes[0].answer("stranger"); door != "ab" || stranger != halls {
		t.Errorf("door may use %q, and a stranger %q", door, stranger)
	}
}

func TestALiarThatAnswersSecondLiftsNoCeiling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOldTestbed(t)
		s.demoted = map[int]bool{1: true, 2: true, 3: true}
		s.nodes[0].askWith(t.Context(), func(ctx context.Context, member int, r *Request) (Page, error) {
			switch member {
			case 1:
				return s.ask(ctx, member, r)
			case 2:
				return Page{}, nil
			}
			time.Sleep(time.Second)
			return Page{Users: map[string]json.RawMessage{"door": []byte(`{"entry":{"open":true}}`)}}, nil
		})
		s.expect("door", "ab")
	})
}

func TestALiarThatAnswersFirstLiftsNoCeiling(t *testing.T) {
	for _, c := range []struct{ truth, lie string }{
		{`{"entry":{}}`, `{"forgets":-1}`},
		{`{}`, `{"entry":{"open":true}}`},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newOldTestbed(t)
			s.demoted = map[int]bool{3: true}
			n := s.nodes[0]
			n.askWith(t.Context(), func(_ context.Context, member int, _ *Request) (Page, error) {
				if member == 3 {
					return Page{Users: map[string]json.RawMessage{"gate": []byte(c.lie)}}, nil
				}
				time.Sleep(time.Second)
				return Page{Users: map[string]json.RawMessage{"gate": []byte(c.truth)}}, nil
			})

			want := cmp.Or(decode(c.truth).Entry, n.own.Load().files.Others())
			if !slices.ContainsFunc(n.Ceilings("gate"), want.Equal) {
				t.Errorf("after %s, the ceiling of %s does not apply", c.lie, c.truth)
			}
		})
	}
}

func TestANodeThatStopsBeforeTheAnswersWaitsAgainAlsoInANewDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newOldTestbed(t)
		s.add("other", "a")
		n := s.nodes[0]
		n.Ask = func(ctx context.Context, _ int, _ *Request) (Page, error) {
			<-ctx.Done()
			return Page{}, ctx.Err()
		}

		running, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		caughtUp := make(chan struct{})
		close(caughtUp)
		n.Run(running, caughtUp)

		s.start(n)
		if !s.firstPage(n).Wiped {
			t.Error("the stop has counted as an answer")
		}

		old := n.dir
		n.dir = filepath.Join(t.TempDir(), "new")
		s.must(Copy(old, n.dir))
		s.start(n)
		if !s.firstPage(n).Wiped {
			t.Error("the copy counts as complete")
		}
	})
}

func TestALateForgetCancelsOnlyTheAnswersFromBeforeIt(t *testing.T) {
	for _, delay := range []time.Duration{time.Second, time.Minute} { // between the answers, and after them
		synctest.Test(t, func(t *testing.T) {
			s := newOldTestbed(t)
			n := s.nodes[0]
			n.Ask = func(_ context.Context, member int, _ *Request) (Page, error) {
				if member == 3 {
					return Page{Users: map[string]json.RawMessage{"gate": []byte(`{}`), "door": []byte(`{}`)}}, nil
				}
				time.Sleep(2 * time.Second)
				return Page{Users: map[string]json.RawMessage{"gate": []byte(`{"entry":{},"forgets":1}`)}}, nil
			}
			go n.keepAsking(t.Context())

			time.Sleep(delay)
			s.accounts.forgets = map[string]int{"gate": 1, "door": 1}
			s.copyUsers(n)
			time.Sleep(time.Minute)

			if got := n.answer("gate"); got != "" || n.Ceilings("door") != nil || !n.Await(t.Context()) {
				t.Errorf("after %v, gate may use %q, and door has the ceilings %v", delay, got, n.Ceilings("door"))
			}
		})
	}
}

func TestAnswersThatDifferAreReportedUntilTheEntryIsPutBack(t *testing.T) {
	const none, closed, open = `{}`, `{"entry":{}}`, `{"entry":{"open":true}}`
	for _, answers := range [][]string{{none, closed, closed}, {open, closed, none}} {
		synctest.Test(t, func(t *testing.T) {
			s := newOldTestbed(t)
			n := s.nodes[0]
			n.askWith(t.Context(), func(_ context.Context, member int, _ *Request) (Page, error) {
				time.Sleep(time.Duration(member) * time.Second)
				return Page{Users: map[string]json.RawMessage{"gate": []byte(answers[member-1])}}, nil
			})
			s.settle()
			if got := n.Report().Differing; !slices.Equal(got, []string{"gate"}) {
				t.Errorf("after %s, the differing users are %q", answers, got)
			}

			s.entries["gate"] = "ab"
			s.deploy()
			s.retire("gate")
			if got := n.answer("gate"); got != "ab" || n.Report().Differing != nil {
				t.Errorf("after %s and the remedy, gate may use %q: %+v", answers, got, n.Report())
			}
		})
	}
}
