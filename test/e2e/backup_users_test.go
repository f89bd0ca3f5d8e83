package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
)

func TestABackupHasTheRulesOfRemovedUsers(t *testing.T) {
	t.Parallel()
	c, _ := startWithDoor(t, 1, "--keep-stream", "1h")
	awaitFeature(t, c, level.SavedMarks)

	before, after := filepath.Join(t.TempDir(), "before"), filepath.Join(t.TempDir(), "after")
	expectSaid(t, c, 0, "", "backup", before)
	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	awaitSaid(c.Nodes[0], "rules of removed users still limit")
	expectSaid(t, c, 0, "", "backup", "--history", after)
	kit.Must(t, os.Remove(filepath.Join(c.Dir(), "permissions.toml")))

	for _, saved := range []string{before, after} {
		c.Stop(0)
		c.Wipe(0)
		if out := expectSaid(t, c, 0, "restored in", "restore", saved); strings.Contains(out, removed.File) {
			t.Errorf("a needless warning:\n%s", out)
		}
		c.Restart(0)
		c.WaitReady(0)

		door := kit.Connect(t, c.Nodes[0].MQTT, mqtt.Connect{CleanStart: true, Username: "door"})
		expectPuback(t, door, "door/state", mqtt.Success)
		expectPuback(t, door, "vault/open", mqtt.NotAuthorized)
	}
}

func TestARestoreKeepsTheRulesOfRemovedUsersOrWarns(t *testing.T) {
	t.Parallel()
	c, _ := startWithDoor(t, 1, "--hold-level") // its backups lack the rules
	saved, kept := filepath.Join(t.TempDir(), "saved"), t.TempDir()
	expectSaid(t, c, 0, "", "backup", saved)
	c.Stop(0)

	// A copy from before the removal is enough, since it has the present users too.
	kit.Must(t, removed.Copy(c.DataDir(0), kept))
	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	kit.Must(t, os.Remove(filepath.Join(c.Dir(), "permissions.toml")))

	expectVault := func(want mqtt.ReasonCode) {
		t.Helper()
		c.Restart(0)
		c.WaitReady(0)
		door := kit.Connect(t, c.Nodes[0].MQTT, mqtt.Connect{CleanStart: true, Username: "door"})
		expectPuback(t, door, "door/state", mqtt.Success)
		expectPuback(t, door, "vault/open", want)
		c.Stop(0)
	}

	c.Wipe(0)
	const warning = "knows of no user that was removed"
	kit.Must(t, os.MkdirAll(c.DataDir(0), 0o700))
	kit.Must(t, os.WriteFile(filepath.Join(c.DataDir(0), removed.File), []byte("{"), 0o600))
	expectSaid(t, c, 0, "put back an intact, readable copy", "restore", saved)

	c.Wipe(0)
	kit.Must(t, os.MkdirAll(c.DataDir(0), 0o700))
	kit.Must(t, removed.Copy(kept, c.DataDir(0)))
	expectSaid(t, c, 0, "restored in", "restore", saved)
	expectVault(mqtt.NotAuthorized)

	// A restore over intact data keeps the file.
	if out := expectSaid(t, c, 0, "restored in", "restore", saved); strings.Contains(out, warning) {
		t.Errorf("a needless warning:\n%s", out)
	}
	expectVault(mqtt.NotAuthorized)

	c.Wipe(0)
	expectSaid(t, c, 0, warning, "restore", saved)
	expectVault(mqtt.Success)

	// The remedy for an operator without a copy.
	c.Restart(0)
	c.WaitReady(0)
	operate(t, c.Nodes[0], "ban", "add", "user", "door")
	if !kit.TryConnect(t, c.Nodes[0].MQTT, mqtt.Connect{CleanStart: true, Username: "door"}).Connack.Code.Failed() {
		t.Error("the banned user is admitted")
	}
}
