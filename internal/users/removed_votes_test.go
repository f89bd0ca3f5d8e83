package users

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// allowed returns the topics, of three, to which door may publish.
func allowed(ceilings []Ceiling) []string {
	return slices.DeleteFunc([]string{"ok/a", "other/a", "secret/a"}, func(topic string) bool {
		return slices.ContainsFunc(ceilings, func(c Ceiling) bool {
			return c() != nil && !c().MayPublish("door", "c", topic, 1, false)
		})
	})
}

func expectDoorMay(t *testing.T, s *Store, want ...string) {
	t.Helper()
	if got := allowed(s.Ceilings("door")); !slices.Equal(got, want) {
		t.Errorf("door may publish to %v, want %v", got, want)
	}
}

func entryDenying(filter string) string {
	return `{"rules":[{"filter":"` + filter + `","publish":true}],"open":true}`
}

// startWithDoor starts a node whose roster has these JSON fields for the removed user door.
func startWithDoor(t *testing.T, fields, permissions string) *Store {
	t.Helper()
	dir := t.TempDir()
	roster := `{"door":{` + fields + `,"removed":true}}`
	for name, text := range map[string]string{RosterFile: roster, "permissions": permissions} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return startWithRoster(t, dir)
}

func startDenying(t *testing.T, filter string) *Store {
	t.Helper()
	return startWithDoor(t, `"entry":`+entryDenying(filter), "default = 'allow'")
}

// asking asks members of whom one may lie.
func asking(members ...*Store) AskRosters {
	return func(_ context.Context, after string) RosterPages {
		var pages []RosterPage
		for _, member := range members {
			pages = append(pages, member.RosterPage(after))
		}
		return RosterPages{Pages: pages, Faulty: 1, Enough: true}
	}
}

func TestAWipedNodeGetsAChangeThatHalfOfTheMembersMissed(t *testing.T) {
	a, b := startDenying(t, "secret/#"), startDenying(t, "secret/#")
	c, d := startDenying(t, "other/#"), startDenying(t, "other/#")
	c.FetchOverdueRoster(t.Context(), nil, asking(d, a, b))
	d.FetchOverdueRoster(t.Context(), nil, asking(c, a, b))

	for _, members := range [][]*Store{{c, d}, {c, d, b}, {b, c, d}, {c, a, b}} {
		dir := t.TempDir()
		startWithRoster(t, dir).CompleteRoster(t.Context(), nil, asking(members...))
		got := allowed(startWithRoster(t, dir).Ceilings("door"))
		if !slices.Contains(got, "ok/a") || slices.Contains(got, "secret/a") {
			t.Errorf("door may publish to %v", got)
		}
	}
}

func TestALiarCannotVoteTwiceForAnEntry(t *testing.T) {
	lie := entryDenying("ok/#")
	liar := RosterPage{
		Users:  map[string]json.RawMessage{"door": []byte(`{"entry":` + lie + `,"removed":true}`)},
		Missed: map[string]json.RawMessage{"door": []byte(lie)},
	}
	correct := startDenying(t, "secret/#").RosterPage("")

	wiped := startWithRoster(t, t.TempDir())
	pages := RosterPages{Pages: []RosterPage{liar, correct, correct}, Faulty: 1, Enough: true}
	wiped.CompleteRoster(t.Context(), nil, answering(pages))
	expectDoorMay(t, wiped, "ok/a", "other/a")
}

func TestAThirdEntryReplacesNoCeiling(t *testing.T) {
	s := startWithDoor(t, `"entry":{"open":true},"missed":`+entryDenying("secret/#"), "default = 'allow'")
	outdated := startDenying(t, "other/#")
	s.FetchOverdueRoster(t.Context(), nil, asking(outdated, outdated))
	expectDoorMay(t, s)
}

func TestARestoredNodeDoesNotVoteForItsBackupsEntry(t *testing.T) {
	restored := startDenying(t, "other/#")
	restored.roster.complete = make(chan struct{})
	own, member := restored.RosterPage(""), startDenying(t, "secret/#").RosterPage("")
	own.Own = true

	restored.CompleteRoster(t.Context(), nil, answering(RosterPages{Pages: []RosterPage{member, own}, Enough: true}))
	expectDoorMay(t, restored, "ok/a", "other/a")
}

func TestAnOpenLoginObeysASecondEntryThatWasOverdue(t *testing.T) {
	s := startWithRoster(t, t.TempDir())
	s.CompleteRoster(t.Context(), nil, answering(RosterPages{Enough: true, Overdue: true}))
	login := s.Ceilings("door")

	member := startWithDoor(t, `"entry":`+entryDenying("other/#")+`,"missed":`+entryDenying("secret/#"), "")
	s.FetchOverdueRoster(t.Context(), nil, asking(member, member))
	if got := allowed(login); !slices.Equal(got, []string{"ok/a"}) {
		t.Errorf("door may publish to %v, want only ok/a", got)
	}
}

func TestALiarHidesNoUserBetweenTheEndsOfTwoPages(t *testing.T) {
	const count = 1000
	few, many := map[string]*restriction{}, map[string]*restriction{}
	for i := range count {
		name := fmt.Sprint("user-", i)
		few[name], many[name], many[name+"-local"] = &restriction{}, &restriction{}, &restriction{}
	}
	far, near := startWithRoster(t, t.TempDir()), startWithRoster(t, t.TempDir())
	far.adopt(few)
	near.adopt(many)

	for _, end := range []string{"", "a", "z"} {
		wiped := startWithRoster(t, t.TempDir())
		wiped.CompleteRoster(t.Context(), nil, func(_ context.Context, after string) RosterPages {
			long := far.RosterPage(after)
			last := slices.Max(append(slices.Collect(maps.Keys(long.Users)), ""))
			lie := RosterPage{Users: map[string]json.RawMessage{last: long.Users[last]}, Last: end}
			return RosterPages{Pages: []RosterPage{lie, long, near.RosterPage(after)}, Faulty: 1, Enough: true}
		})
		if got := len(wiped.roster.all()); got != count {
			t.Errorf("if the liar ends at %q, the node has %d users, want %d", end, got, count)
		}
	}
}

func TestALiarCannotMakeAFetchTakeOneUserAtATime(t *testing.T) {
	const count = 1000
	removed := map[string]*restriction{}
	for i := range count {
		removed[fmt.Sprint("user-", i)] = &restriction{}
	}
	correct := startWithRoster(t, t.TempDir())
	correct.adopt(removed)

	wiped, rounds := startWithRoster(t, t.TempDir()), 0
	wiped.CompleteRoster(t.Context(), nil, func(_ context.Context, after string) RosterPages {
		rounds++
		page := correct.RosterPage(after)
		lie := RosterPage{Last: slices.Min(append(slices.Collect(maps.Keys(page.Users)), "z"))}
		return RosterPages{Pages: []RosterPage{lie, page, page}, Faulty: 1, Enough: true}
	})
	if got := len(wiped.roster.all()); got != count || rounds > count/10 {
		t.Errorf("the node has %d of %d users after %d rounds", got, count, rounds)
	}
}

func TestThePresentMembersOutvoteALiarThatAdmittedANode(t *testing.T) {
	correct, liar := startDenying(t, "secret/#"), startDenying(t, "#")
	admitting := RosterPages{Pages: []RosterPage{correct.RosterPage(""), liar.RosterPage("")}, Enough: true}

	s := startWithRoster(t, t.TempDir())
	s.MarkNewcomer()
	s.CompleteRoster(t.Context(), answering(admitting), asking(liar, correct, correct))
	expectDoorMay(t, s, "ok/a", "other/a")

	late := startWithRoster(t, t.TempDir())
	late.MarkNewcomer()
	late.CompleteRoster(t.Context(), answering(RosterPages{Enough: true, Overdue: true}), asking())
	late.FetchOverdueRoster(t.Context(), answering(admitting), nil)
	expectDoorMay(t, late, "ok/a", "other/a")
}

func TestAForgottenEntryDoesNotComeBack(t *testing.T) {
	current := startDenying(t, "secret/#").RosterPage("")
	current.Users["door"] = []byte(`{"entry":` + entryDenying("secret/#") + `,"removed":true,"forgets":1}`)
	lagging := startDenying(t, "other/#").RosterPage("")

	if r := agreedUsers([]RosterPage{current, lagging}, 0)["door"]; r.Missed != nil {
		t.Error("the entry from before the user was forgotten applies too")
	}
}

func TestASecondEntryOfANewerReleaseAllowsNothing(t *testing.T) {
	page := startDenying(t, "secret/#").RosterPage("")
	page.Missed["door"] = []byte(`["unknown"]`)

	wiped := startWithRoster(t, t.TempDir())
	pages := RosterPages{Pages: []RosterPage{page, page}, Faulty: 1, Enough: true}
	wiped.CompleteRoster(t.Context(), nil, answering(pages))
	expectDoorMay(t, wiped)
}
