package main

import (
	"os"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
)

const (
	denyByDefault = "default = 'deny'\n"
	entryOfDoor   = "[permissions.door]\ntopic = [{ filter = 'door/#', allowed = ['publish'] }]\n"
)

func doorAndOffice() string {
	_, hash := users.NewSecret()
	return users.Record("door", hash) + users.Record("office", hash)
}

// onlyHint runs a command that must print exactly one hint, and returns it.
func onlyHint(t *testing.T, line string) string {
	t.Helper()
	code, said := typed(t, line)
	parts := strings.Split(said, "foxmq: hint: ")
	if code != exit.OK || len(parts) != 2 || strings.Count(said, "warning") > 1 {
		t.Fatalf("foxmq %s: exit %d\n%s", line, code, said)
	}
	return parts[1]
}

func TestRemovalFromTheFileAdvisesOneThing(t *testing.T) {
	const trust = "[[access]]\naction = 'trust'\nnetworks = ['10.0.0.0/8']\n"
	for _, c := range []struct{ access, entry, settings, hint string }{
		{hint: "foxmq session remove --user door"},
		{entry: entryOfDoor, hint: "delete the user's entry"},
		{access: trust, hint: "foxmq ban add user door"},
		{access: trust, entry: entryOfDoor, hint: "foxmq ban add user door"},
		{access: trust + "users = ['office']", hint: "foxmq session remove --user door"},
		{access: trust, entry: entryOfDoor, settings: "unlisted-names = 'refuse'", hint: "delete the user's entry"},
	} {
		t.Chdir(t.TempDir())
		writeTree(t, map[string]string{
			"foxmq.d/users.toml":       doorAndOffice() + c.access,
			"foxmq.d/permissions.toml": denyByDefault + c.entry,
			"foxmq.d/foxmq.toml":       c.settings,
		})
		_, before := typed(t, "check")

		hint := onlyHint(t, "user remove door")
		if !strings.HasPrefix(hint, c.hint) {
			t.Errorf("%+v: the hint is %s", c, hint)
		}
		if strings.HasPrefix(hint, "delete") {
			writeTree(t, map[string]string{"foxmq.d/permissions.toml": denyByDefault})
		}
		if _, after := typed(t, "check"); after != before {
			t.Errorf("%+v: check now says\n%s", c, after)
		}
	}
}

func TestRemovalInASiteAdvisesOneThing(t *testing.T) {
	t.Chdir(t.TempDir())
	writeTree(t, map[string]string{
		"site/setup.toml":              "",
		"site/common/users.toml":       doorAndOffice(),
		"site/common/permissions.toml": denyByDefault + entryOfDoor,
	})

	for _, command := range []string{"remove", "forget"} {
		hint := onlyHint(t, "user "+command+" door -f site/common/users.toml")
		if !strings.HasPrefix(hint, "delete the user's entry") || !strings.Contains(hint, "foxmq deploy site") {
			t.Errorf("%s: the hint is %s", command, hint)
		}
	}
}

func TestListsNameTheRemovedUsersOfTheClusterThatTheyBringBack(t *testing.T) {
	o := startWithMosquittoFiles(t, "")
	kit.Must(t, os.WriteFile("names", []byte("plug\nfan\n"), 0o600))
	if out := o.prints("added 1 users", "user import --cluster passwords"); strings.Contains(out, "removed") {
		t.Errorf("a new user is called removed:\n%s", out)
	}

	for _, command := range []string{"user import --cluster passwords", "user add --cluster --names-file names"} {
		o.prints("removed user", "user remove --cluster plug")
		o.prints("removed users are back, and their rules are now those of '*': \"plug\"\n", command)
	}
}

func TestAListNamesTheRemovedUsersOfTheFileThatItBringsBack(t *testing.T) {
	t.Chdir(t.TempDir())
	writeTree(t, map[string]string{"names": "door\nfan\noffice\n", "foxmq.d/permissions.toml": entryOfDoor})
	if _, said := typed(t, "user add --names-file names"); strings.Contains(said, "removed") {
		t.Errorf("new users are called removed:\n%s", said)
	}

	for _, command := range []string{"remove door", "remove fan", "forget fan"} {
		expectTyped(t, "user "+command, exit.OK, "")
	}
	expectTyped(t, "user add --names-file names", exit.OK, "has their entries: \"door\"\n"+
		"foxmq: warning: removed users are back, and their rules are now those of '*': \"fan\"\n")
}
