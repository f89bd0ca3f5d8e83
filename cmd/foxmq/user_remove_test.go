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
	const (
		trust     = "[[access]]\naction = 'trust'\nnetworks = ['10.0.0.0/8']\n"
		refuse    = "unlisted-names = 'refuse'\n"
		mosquitto = "[[source]]\ntype = 'mosquitto'\nacl-file = 'acl'\nunlisted-users = "
	)
	for _, c := range []struct{ access, entry, settings, hint string }{
		{hint: "foxmq session remove --user door"},
		{entry: entryOfDoor, hint: "delete the user's entry"},
		{access: trust, hint: "foxmq ban add user door"},
		{access: trust, entry: entryOfDoor, hint: "foxmq ban add user door"},
		{access: trust + "users = ['office']", hint: "foxmq session remove --user door"},
		{access: trust, entry: entryOfDoor, settings: refuse, hint: "delete the user's entry"},
		{access: trust, settings: refuse, hint: "foxmq session remove --user door"},
		{access: trust, settings: refuse + mosquitto + "'certified'", hint: "foxmq ban add user door"},
		{access: trust, entry: entryOfDoor, settings: refuse + mosquitto + "'certified'", hint: "foxmq ban add"},
		{settings: mosquitto + "'all'", hint: "foxmq ban add user door"},
	} {
		t.Chdir(t.TempDir())
		writeTree(t, map[string]string{
			"foxmq.d/users.toml":       doorAndOffice() + c.access,
			"foxmq.d/permissions.toml": denyByDefault + c.entry,
			"foxmq.d/foxmq.toml":       c.settings,
			"acl":                      "topic read news\n",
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

	hint := onlyHint(t, "user remove door -f site/common/users.toml")
	if !strings.HasPrefix(hint, "delete the user's entry") || !strings.Contains(hint, "foxmq deploy site") {
		t.Errorf("the hint is %s", hint)
	}

	// The entry may now be all that limits a device.
	hint = onlyHint(t, "user forget door -f site/common/users.toml")
	if strings.Contains(hint, "entry") || !strings.Contains(hint, "foxmq deploy site") {
		t.Errorf("forget: the hint is %s", hint)
	}
}

func TestRemovalSaysThatAnEntryStillListsTheName(t *testing.T) {
	t.Chdir(t.TempDir())
	writeTree(t, map[string]string{
		"foxmq.d/users.toml":       doorAndOffice(),
		"foxmq.d/permissions.toml": denyByDefault + entryOfDoor,
		"foxmq.d/foxmq.toml":       "unlisted-names = 'refuse'",
	})
	expectTyped(t, "user remove door", exit.OK, "only once the user's entry is deleted\n")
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

func TestTheAdviceOnARevivedUserRestoresItsCeiling(t *testing.T) {
	o := startWithMosquittoFiles(t, "")
	kit.Must(t, os.WriteFile("names", []byte("plug\n"), 0o600))
	o.run("user", "permit", "--cluster", "*", "all #")
	o.prints("added 1 users", "user import --cluster passwords")
	permit := []string{"user", "permit", "--cluster", "plug", "deny publish own/x", "all own/#"}
	o.run(permit...)
	o.prints("removed user", "user remove --cluster plug")
	before := o.prints("all own/#", "user list --cluster --removed")

	for _, command := range []string{"user import --cluster passwords", "user add --cluster --names-file names"} {
		o.prints("  foxmq user permit --cluster plug 'deny publish own/x' 'all own/#' && "+
			"foxmq user remove --cluster plug\n", command)
		o.run(permit...)
		o.prints("removed user", "user remove --cluster plug")
		o.prints(before, "user list --cluster --removed")
	}
}

func TestAListNamesTheRemovedUsersOfTheFileThatItBringsBack(t *testing.T) {
	for dataDir, settings := range map[string]string{"foxmq.d/data/2": "", "state": "data-dir = 'state'"} {
		t.Chdir(t.TempDir())
		_, hash := users.NewSecret()
		writeTree(t, map[string]string{
			"names":                    "door\nfan\noffice\n",
			"foxmq.d/foxmq.toml":       settings,
			"foxmq.d/users.toml":       users.Record("first", hash),
			"foxmq.d/permissions.toml": entryOfDoor,
		})
		if _, said := typed(t, "user add --names-file names"); strings.Contains(said, "removed") {
			t.Errorf("new users are called removed:\n%s", said)
		}

		for _, command := range []string{"remove door", "remove fan", "forget fan", "remove office"} {
			expectTyped(t, "user "+command, exit.OK, "")
		}
		writeTree(t, map[string]string{dataDir + "/user-rules.json": `{"door": {"removed": true}, "office": {}}`})
		expectTyped(t, "user add --names-file names", exit.OK, "entries in permissions.toml: \"door\"\n"+
			"foxmq: warning: removed users are back, and their rules are now those of '*': \"fan\"\n")
	}
}
