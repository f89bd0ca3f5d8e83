package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/test/kit"
)

func TestCheckGivesARemedyForDataThatItCannotRead(t *testing.T) {
	t.Chdir(t.TempDir())
	writeTree(t, map[string]string{"etc/users.toml": "", "etc/data/0/VERSION": ""})
	kit.Must(t, os.Chmod("etc/data/0/VERSION", 0))

	asOwner(func() {
		expectTyped(t, "check etc", exit.Failed, "hint: let the user who runs foxmq use etc/data/0/VERSION")
	})
}

// nodeID is the user and the group of a node. It has no account.
const nodeID = 54321

// ownedByNode writes a configuration below the working directory, and gives all of it to nodeID.
func ownedByNode(t *testing.T, tree map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	writeTree(t, tree)
	if os.Geteuid() != 0 || os.Chown(".", nodeID, nodeID) != nil {
		t.Skip("only root can give files away")
	}
	kit.Must(t, files.InheritOwners("."))
}

func giveToRoot(t *testing.T, path string, group int, mode os.FileMode) {
	t.Helper()
	kit.Must(t, os.Chown(path, 0, group))
	kit.Must(t, os.Chmod(path, mode))
}

func expectAllReadable(t *testing.T, line string) {
	t.Helper()
	if code, said := typed(t, line); code != exit.OK || strings.Contains(said, "cannot") {
		t.Errorf("foxmq %s: exit code %d and\n%s", line, code, said)
	}
}

func TestCheckNamesWhatTheNodesUserCannotRead(t *testing.T) {
	const chown, setfacl = "hint: run chown 54321 ", "hint: run setfacl -m u:54321:"
	for path, remedy := range map[string]string{
		"etc/foxmq.toml":       chown,
		"etc/users.toml":       chown,
		"etc/permissions.toml": chown,
		"etc/secrets/password": chown,
		"etc/secrets":          "hint: run chown -R 54321 ",
		"etc/data/0/history/1": chown,
		"other/admin-token":    setfacl + "r ",
		"other/passwd":         setfacl + "r ",
		"other":                setfacl + "x ",
		"linked":               setfacl + "x ",
	} {
		t.Run(path, func(t *testing.T) {
			ownedByNode(t, map[string]string{
				"etc/foxmq.toml": "admin-token-file = 'other/admin-token'\n" +
					"[[source]]\ntype = 'jwt'\nsecret = { file = 'etc/secret' }\n" +
					"[[source]]\ntype = 'mosquitto'\npassword-file = 'other/passwd'\n",
				"etc/users.toml": "#", "etc/permissions.toml": "#", "etc/secrets/password": "a",
				"etc/data/0/history/1": "", "other/passwd": "#",
				"other/admin-token": strings.Repeat("a", 32), "linked/secret": strings.Repeat("a", 32),
			})
			kit.Must(t, os.Symlink("../linked/secret", "etc/secret"))
			expectAllReadable(t, "check etc")

			giveToRoot(t, path, 0, 0o700)
			code, said := typed(t, "check etc")
			if code != exit.OK || strings.Count(said, "user 54321") != 1 ||
				!strings.Contains(said, path+": user 54321") || !strings.Contains(said, remedy+path) {
				t.Errorf("exit code %d and\n%s", code, said)
			}

			giveToRoot(t, path, nodeID, 0o750)
			expectAllReadable(t, "check etc")
		})
	}
}

func TestCheckTakesTheUserFromTheNodesData(t *testing.T) {
	ownedByNode(t, map[string]string{"etc/users.toml": "#", "var/LOCK": "", "var/lost+found/1": ""})
	giveToRoot(t, "etc/users.toml", 0, 0o600)
	giveToRoot(t, "var/lost+found", 0, 0o700)
	expectTyped(t, "check etc", exit.OK, "etc/users.toml: user 54321, who owns etc, cannot read it")

	giveToRoot(t, "etc", 0, 0o755)
	expectAllReadable(t, "check etc")
	expectTyped(t, "check etc --data-dir var", exit.OK, "etc/users.toml: user 54321, who owns the node's data")

	// A node that runs as root may use another user's directories.
	kit.Must(t, os.Chown("etc", nodeID, nodeID))
	giveToRoot(t, "var/LOCK", 0, 0o600)
	expectAllReadable(t, "check etc --data-dir var")
}

func TestCheckAsksSystemdForTheServicesUser(t *testing.T) {
	ownedByNode(t, map[string]string{"etc/users.toml": "#"})
	kit.Must(t, os.Chmod(".", 0o755))
	kit.Must(t, os.Chmod("etc", 0o755))
	giveToRoot(t, "etc/users.toml", nodeID+1, 0o640)

	before := remote.Service
	t.Cleanup(func() { remote.Service = before })
	remote.Service.Dir = "etc"

	bin := t.TempDir()
	t.Setenv("PATH", bin)
	show := func(properties string) {
		script := "#!/bin/sh\necho 'LoadState=loaded\n" + properties + "\nExecStart={ path=/usr/bin/foxmq ; " +
			"argv[]=/usr/bin/foxmq run /etc/foxmq --data-dir /var/lib/foxmq ; ignore_errors=no }'\n"
		kit.Must(t, os.WriteFile(filepath.Join(bin, "systemctl"), []byte(script), 0o700))
	}

	show("User=nobody")
	expectTyped(t, "check etc", exit.OK, "etc/users.toml: user nobody, who runs the service, cannot read it")
	show("User=nobody\nSupplementaryGroups=54322")
	expectAllReadable(t, "check etc")
	show("User=")
	expectAllReadable(t, "check etc")
}
