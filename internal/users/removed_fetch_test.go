package users

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

func startWithRoster(t *testing.T, dir string) *Store {
	t.Helper()
	s, err := Open(Config{UsersFile: filepath.Join(dir, "users"), PermissionsFile: filepath.Join(dir, "permissions")})
	if err == nil {
		err = s.KeepRoster(&Roster{}, filepath.Join(dir, RosterFile))
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func answering(pages RosterPages) AskRosters {
	return func(context.Context, string) RosterPages { return pages }
}

func TestALiarNeitherAddsNorHidesRemovedUsers(t *testing.T) {
	const count = 1000
	removed := map[string]*restriction{}
	for i := range count {
		removed[fmt.Sprint("user-", i)] = &restriction{Entry: &Rules{}}
	}
	correct := startWithRoster(t, t.TempDir())
	correct.adopt(removed)

	for name, end := range map[string]func(after string) string{
		"ends at once": func(string) string { return "" },
		"never ends":   func(after string) string { return after + "!" },
		"skips ahead":  func(string) string { return "z" },
	} {
		dir := t.TempDir()
		wiped := startWithRoster(t, dir)
		wiped.CompleteRoster(t.Context(), nil, func(_ context.Context, after string) RosterPages {
			lie := RosterPage{Users: map[string]json.RawMessage{"victim": []byte(`{"entry":{}}`)}, Last: end(after)}
			pages := []RosterPage{lie, correct.RosterPage(after), correct.RosterPage(after)}
			return RosterPages{Pages: pages, Faulty: 1, Enough: true}
		})

		restarted := startWithRoster(t, dir)
		if got := len(restarted.roster.all()); got != count || restarted.removed("victim") != nil {
			t.Errorf("with a liar that %s, the node has %d users, want %d", name, got, count)
		}
	}
}

func TestARosterStaysPartialUntilTheMembersHaveAnswered(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	dir := t.TempDir()
	for _, answered := range []bool{false, true} {
		s := startWithRoster(t, dir)
		s.roster.set(map[string]*restriction{"door": {Removed: true}})
		s.saveRoster()
		s.CompleteRoster(ended, nil, answering(RosterPages{Enough: answered}))

		if complete := startWithRoster(t, dir).AwaitRoster(ended); complete != answered {
			t.Errorf("answered: %v; complete after a restart: %v", answered, complete)
		}
	}
}

// fetchFrom returns a wiped node that has asked members with these removed users, of whom one may lie.
func fetchFrom(t *testing.T, rosters ...map[string]*restriction) *Store {
	var members []*Store
	for _, removed := range rosters {
		member := startWithRoster(t, t.TempDir())
		member.adopt(removed)
		members = append(members, member)
	}

	wiped := startWithRoster(t, t.TempDir())
	wiped.CompleteRoster(t.Context(), nil, asking(members...))
	return wiped
}

func TestMembersThatDifferOnARemovedUserDoNotFreeIt(t *testing.T) {
	closed := map[string]*restriction{"door": {Entry: &Rules{}}}
	open := map[string]*restriction{"door": {}}

	if c := fetchFrom(t, closed, open).ceiling("door"); c == nil || c.MayPublish("door", "c", "t", 0, false) {
		t.Error("the user may do what a member denies")
	}
	if !fetchFrom(t, closed, open, open).ceiling("door").MayPublish("door", "c", "t", 0, false) {
		t.Error("one member has outvoted two")
	}
}

func TestPagesThatEndAtDifferentNamesHideNoRemovedUser(t *testing.T) {
	for _, count := range []int{200, 1000} {
		few, many := map[string]*restriction{}, map[string]*restriction{}
		for i := range count {
			name := fmt.Sprint("user-", i)
			few[name] = &restriction{}
			many[name] = &restriction{}
			many[name+"-local"] = &restriction{}
		}
		if got := len(fetchFrom(t, few, many).roster.all()); got != count {
			t.Errorf("the node has %d users, want %d", got, count)
		}
	}
}

func TestARestoreAddsOnlyUnknownUsersToTheRoster(t *testing.T) {
	const saved = `{"ann": {"max-connections": 1}, "bob": {"max-connections": 1}}`
	expect := func(s *Store, ann, bob int) {
		t.Helper()
		if s.RemovedLimits("ann").Connections != ann || s.RemovedLimits("bob").Connections != bob {
			t.Errorf("ann has %+v, bob %+v; want %d and %d", s.RemovedLimits("ann"), s.RemovedLimits("bob"), ann, bob)
		}
	}
	restore := func(dir string) *Store {
		if err := RestoreRoster(dir, []byte(saved)); err != nil {
			t.Fatal(err)
		}
		return startWithRoster(t, dir)
	}
	newer := map[string]*restriction{"ann": {Limits: Limits{Connections: 2}}}

	intact := t.TempDir()
	if err := writeRoster(filepath.Join(intact, RosterFile), newer, true); err != nil {
		t.Fatal(err)
	}
	expect(restore(intact), 2, 1)

	// A wiped node still asks the members, who may know better.
	wiped := restore(t.TempDir())
	expect(wiped, 1, 1)
	wiped.adopt(newer)
	expect(wiped, 2, 1)

	for _, damaged := range []string{"{", "null", `{"ann": 1}`} {
		if RestoreRoster(t.TempDir(), []byte(damaged)) == nil {
			t.Errorf("%s is accepted", damaged)
		}
	}
}

// The newcomers that a lone member has admitted are most of the next list.
func TestANewcomerPassesOnWhatItsAdmittersKnowAlsoAfterRestarts(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	old := RosterPage{Users: map[string]json.RawMessage{"door": []byte(`{"entry":{}}`)}}
	lone := answering(RosterPages{Pages: []RosterPage{old}, Enough: true})
	silent := answering(RosterPages{Faulty: 1})
	empty := answering(RosterPages{Faulty: 1, Enough: true})

	dir := t.TempDir()
	startWithRoster(t, dir).MarkNewcomer()
	startWithRoster(t, dir).CompleteRoster(ended, silent, empty)
	s := startWithRoster(t, dir)
	if !s.IsNewcomer() {
		t.Fatal("a restart before any answer ends the newcomer's fetch")
	}

	s.CompleteRoster(ended, lone, silent)
	for _, s := range []*Store{s, startWithRoster(t, dir)} {
		if page := s.RosterPage(""); s.IsNewcomer() || len(page.Users) != 1 || s.AwaitRoster(ended) {
			t.Errorf("newcomer: %v; complete: %v; the page: %+v", s.IsNewcomer(), s.AwaitRoster(ended), page)
		}
	}

	s = startWithRoster(t, dir)
	if !s.CompleteRoster(t.Context(), silent, empty) {
		t.Error("the user is not found")
	}
	s.MarkNewcomer()
	if s.IsNewcomer() {
		t.Error("a node with a complete roster would never answer")
	}
}

func TestOverdueRulesReachOpenLoginsAlsoAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := startWithRoster(t, dir)
		s.MarkNewcomer()
		newer := RosterPage{Users: map[string]json.RawMessage{"ann": []byte(`{"max-connections": 2}`)}}
		s.CompleteRoster(t.Context(), answering(RosterPages{Enough: true, Overdue: true}),
			answering(RosterPages{Pages: []RosterPage{newer}, Enough: true}))

		s = startWithRoster(t, dir)
		login := s.Ceilings("door")
		if !s.AwaitRoster(t.Context()) || s.IsNewcomer() || len(login) != 2 || login[0]() != nil {
			t.Fatalf("newcomer: %v; ceilings: %d", s.IsNewcomer(), len(login))
		}

		old := RosterPage{Users: map[string]json.RawMessage{
			"door": []byte(`{"entry":{}}`), "ann": []byte(`{"max-connections": 1}`),
		}}
		if !s.RosterPage("").Overdue {
			t.Error("the node does not tell others that it waits")
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		unfinished := answering(RosterPages{Pages: []RosterPage{old}, Enough: true, Overdue: true})
		if s.FetchOverdueRoster(ctx, unfinished, nil) || login[0]() != nil {
			t.Error("a liar in the admitting list could add users again and again")
		}

		found := s.FetchOverdueRoster(t.Context(), answering(RosterPages{Pages: []RosterPage{old}, Enough: true}), nil)
		if !found || login[0]() == nil || s.RemovedLimits("ann").Connections != 2 {
			t.Errorf("found: %v; door has %v, ann %+v", found, login[0](), s.RemovedLimits("ann"))
		}
		if s = startWithRoster(t, dir); s.RosterPage("").Overdue || s.removed("door") == nil {
			t.Error("the answer is not saved")
		}
	})
}

func TestANodeKeepsAskingMembersThatWaitThemselves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ann := RosterPage{Users: map[string]json.RawMessage{"ann": []byte(`{"max-connections": 2}`)}}
		door := RosterPage{Users: map[string]json.RawMessage{"door": []byte(`{"entry":{}}`)}}

		dir := t.TempDir()
		s := startWithRoster(t, dir)
		first := RosterPages{Pages: []RosterPage{ann}, Enough: true, Overdue: true}
		s.CompleteRoster(t.Context(), nil, answering(first))
		login := s.Ceilings("door")
		if !s.AwaitRoster(t.Context()) || s.RosterPage("").Overdue || len(login) != 2 {
			t.Fatalf("the page: %+v; ceilings: %d", s.RosterPage(""), len(login))
		}
		if pace.Closed(startWithRoster(t, dir).roster.complete) {
			t.Error("a restart would end the fetch")
		}

		// An operator has copied the file to the members, which go on waiting.
		answer := RosterPages{Pages: []RosterPage{door}, Enough: true, Overdue: true}
		if found := s.FetchOverdueRoster(t.Context(), nil, answering(answer)); !found || login[0]() == nil {
			t.Errorf("found: %v; door has %v", found, login[0]())
		}

		answer.Overdue = false
		if s.FetchOverdueRoster(t.Context(), nil, answering(answer)) {
			t.Error("door is found again")
		}
		if s = startWithRoster(t, dir); !pace.Closed(s.roster.complete) || s.removed("door") == nil {
			t.Error("the answer is not saved")
		}
	})
}

func TestARestartedNodeKeepsAskingWhileTooFewMembersAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		if err := writeRoster(filepath.Join(dir, RosterFile), map[string]*restriction{"bob": {}}, true); err != nil {
			t.Fatal(err)
		}
		s := startWithRoster(t, dir)
		login := s.Ceilings("door")

		door := RosterPage{Users: map[string]json.RawMessage{"door": []byte(`{"entry":{}}`)}}
		questions := 0
		members := func(context.Context, string) RosterPages {
			if questions++; questions < 5 {
				return RosterPages{Pages: []RosterPage{door}, Faulty: 1, Enough: true, Overdue: true}
			}
			return RosterPages{Pages: []RosterPage{door, door}, Faulty: 1, Enough: true}
		}

		if found := s.FetchOverdueRoster(t.Context(), nil, members); !found || login[0]() == nil {
			t.Errorf("found: %v; door has %v", found, login[0]())
		}
		if s.FetchOverdueRoster(t.Context(), nil, members) || questions != 5 {
			t.Errorf("the node has asked %d times, want 5", questions)
		}
		if s = startWithRoster(t, dir); !pace.Closed(s.roster.complete) || s.removed("door") == nil {
			t.Error("the answer is not saved")
		}
	})
}

func TestRulesThatChangedWhileANodeWasStoppedApplyBesideItsOwn(t *testing.T) {
	const (
		own    = `{"entry":{"rules":[{"filter":"other/#","publish":true}],"open":true},"removed":true}`
		theirs = `{"entry":{"rules":[{"filter":"secret/#","publish":true}],"open":true},"removed":true}`
	)
	page := RosterPage{Users: map[string]json.RawMessage{"door": []byte(theirs)}}
	members := answering(RosterPages{Pages: []RosterPage{page, page}, Faulty: 1, Enough: true})

	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, RosterFile), []byte(`{"door":`+own+`}`), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startWithRoster(t, dir)
	earlyLogin, claim := s.Ceilings("door"), s.RosterPage("").Users["door"]
	if !s.FetchOverdueRoster(t.Context(), nil, members) {
		t.Error("open connections are not checked again")
	}

	restarted := startWithRoster(t, dir)
	for _, login := range [][]Ceiling{earlyLogin, s.Ceilings("door"), restarted.Ceilings("door")} {
		if got := allowed(login); !slices.Equal(got, []string{"ok/a"}) {
			t.Errorf("door may publish to %v, want only ok/a", got)
		}
	}
	if now := s.RosterPage("").Users["door"]; string(now) != string(claim) {
		t.Errorf("the node's vote is %s, want %s", now, claim)
	}
	if restarted.FetchOverdueRoster(t.Context(), nil, members) {
		t.Error("the rules are found again")
	}

	backup, err := os.ReadFile(filepath.Join(dir, RosterFile))
	empty := t.TempDir()
	if err := errors.Join(err, RestoreRoster(empty, backup)); err != nil {
		t.Fatal(err)
	}
	restored := startWithRoster(t, empty)
	alike := restored.RosterPage("")
	restored.CompleteRoster(t.Context(), nil, answering(RosterPages{Pages: []RosterPage{alike}, Enough: true}))
	if got := allowed(restored.Ceilings("door")); !slices.Equal(got, []string{"ok/a"}) {
		t.Errorf("after a restore, door may publish to %v", got)
	}

	entry := "default = 'allow'\n[[permissions.door.topic]]\nfilter = 'other/#'\n"
	if err := os.WriteFile(filepath.Join(dir, "permissions"), []byte(entry), 0o600); err != nil {
		t.Fatal(err)
	}
	s = startWithRoster(t, dir)
	s.FetchOverdueRoster(t.Context(), nil, members)
	if got := allowed(s.Ceilings("door")); !slices.Equal(got, []string{"ok/a", "secret/a"}) {
		t.Errorf("with an entry in the file, door may publish to %v", got)
	}
}

// One member has an older claim, and a liar makes up another.
func TestALiarShapesNoCeilingOfANodeThatHasARoster(t *testing.T) {
	claims := func(door string) RosterPage {
		return RosterPage{Users: map[string]json.RawMessage{"door": []byte(door), "ann": []byte(`{"entry":{}}`)}}
	}
	members := answering(RosterPages{Faulty: 1, Enough: true, Pages: []RosterPage{
		claims(`{"max-connections": 99}`), claims(`{"max-connections": 1}`),
	}})

	dir := t.TempDir()
	if err := writeRoster(filepath.Join(dir, RosterFile), map[string]*restriction{"bob": {}}, true); err != nil {
		t.Fatal(err)
	}
	s := startWithRoster(t, dir)
	login := s.Ceilings("ann")
	if !s.FetchOverdueRoster(t.Context(), nil, members) || login[0]() == nil || s.removed("door") != nil {
		t.Errorf("ann has %v, door %+v", login[0](), s.removed("door"))
	}

	dir = t.TempDir()
	if err := RestoreRoster(dir, []byte(`{"door": {"max-connections": 2}}`)); err != nil {
		t.Fatal(err)
	}
	s = startWithRoster(t, dir)
	s.CompleteRoster(t.Context(), nil, members)
	if got := s.RemovedLimits("door").Connections; got != 2 {
		t.Errorf("door may have %d connections, want 2", got)
	}
}

func TestAWipedNodeSaysSoUntilItsFetchAlsoAfterARestart(t *testing.T) {
	dir := t.TempDir()
	startWithRoster(t, dir).MarkWiped()
	s := startWithRoster(t, dir)
	if !s.RosterPage("").Wiped {
		t.Error("after a restart, the empty page counts as a vote")
	}

	s.CompleteRoster(t.Context(), nil, answering(RosterPages{Enough: true, Overdue: true}))
	if s.RosterPage("").Wiped || startWithRoster(t, dir).RosterPage("").Wiped {
		t.Error("the mark outlasts the fetch")
	}
}

func TestARestoredOrCopiedRosterIsNotWiped(t *testing.T) {
	const saved = `{"door": {"entry": {}, "removed": true}}`
	for name, fill := range map[string]func(dir string) error{
		"restored":         func(dir string) error { return RestoreRoster(dir, []byte(saved)) },
		"restored, absent": func(dir string) error { return RestoreRoster(dir, nil) },
		"copied": func(dir string) error {
			return writeRoster(filepath.Join(dir, RosterFile), map[string]*restriction{"door": {Removed: true}}, false)
		},
	} {
		dir := t.TempDir()
		startWithRoster(t, dir).MarkWiped()
		if err := fill(dir); err != nil || startWithRoster(t, dir).RosterPage("").Wiped {
			t.Errorf("%s: the page does not count, or an error: %v", name, err)
		}
	}
}

func TestANegativeLimitInABackupLiftsNone(t *testing.T) {
	dir := t.TempDir()
	const saved = `{"ann": {"max-connections": -1, "publish-rate": -1, "publish-bytes": 3}}`
	if err := RestoreRoster(dir, []byte(saved)); err != nil {
		t.Fatal(err)
	}

	got := Limits{Connections: 2, PublishBytes: 4}.Within(startWithRoster(t, dir).RemovedLimits("ann"))
	if want := (Limits{Connections: 2, PublishBytes: 3}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAUserWithDifferingClaimsIsUnconfirmed(t *testing.T) {
	narrow := RosterPage{Users: map[string]json.RawMessage{"door": []byte(`{"entry":{}}`)}}
	wide := RosterPage{Users: map[string]json.RawMessage{"door": []byte(`{"entry":{"open":true}}`)}}
	if !HasUnconfirmed([]RosterPage{narrow, wide}, 1) {
		t.Error("the fetch would not wait for the deciding vote")
	}
	if HasUnconfirmed([]RosterPage{narrow, wide, narrow}, 1) {
		t.Error("two equal claims of three are not enough")
	}
}

func TestARosterThatCouldNotBeSavedIsSavedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := startWithRoster(t, dir)
		obstacle := filepath.Join(dir, RosterFile)
		if err := os.Mkdir(obstacle, 0o700); err != nil {
			t.Fatal(err)
		}
		s.CompleteRoster(t.Context(), nil, asking(startDenying(t, "secret/#"), startDenying(t, "secret/#")))

		go func() { _ = s.Run(t.Context(), func() {}) }() // it returns nil
		time.Sleep(time.Minute)
		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		expectDoorMay(t, startWithRoster(t, dir), "ok/a", "other/a")
	})
}
