package users

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"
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
		wiped.CompleteRoster(t.Context(), func(_ context.Context, after string) ([]RosterPage, int, bool) {
			lie := RosterPage{Users: map[string]json.RawMessage{"victim": []byte(`{"entry":{}}`)}, Last: end(after)}
			return []RosterPage{lie, correct.RosterPage(after), correct.RosterPage(after)}, 1, true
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
		s.CompleteRoster(ended, func(context.Context, string) ([]RosterPage, int, bool) { return nil, 0, answered })

		if complete := startWithRoster(t, dir).AwaitRoster(ended); complete != answered {
			t.Errorf("answered: %v; complete after a restart: %v", answered, complete)
		}
	}
}
