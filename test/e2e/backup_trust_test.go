package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

const sleeperScope = "\n[[scope]] # only on administrators\nusers = ['']\nclients = ['sleeper', 'writer']\n"

var sleeperLogin = mqtt.Connect{ClientID: "sleeper", SessionExpiry: 3600}

func TestClientsResumeUnderTrustAfterRestoresAndRecovery(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, cluster.Config{Nodes: 2, Followers: 1})
	c.AgreeOnTrust("administrators = ['node-0']" + c.TrustNodes() + sleeperScope)
	rules := c.Nodes[0].TrustReport().Digest

	sleeper := kit.Connect(t, c.Nodes[0].MQTT, sleeperLogin)
	sleeper.Subscribe("$share/g/jobs", 1)
	kit.Publish(t, kit.Dial(t, c.Nodes[0].MQTT, client.Options{ClientID: "writer"}), "jobs", "waits", 1, false)
	saved := filepath.Join(t.TempDir(), "saved")
	expectSaid(t, c, 1, "", "backup", saved)
	c.Kill(0, 1, 2)

	// The survivor was no administrator.
	dir := filepath.Join(t.TempDir(), "recovered")
	expectSaid(t, c, 1, `as administrator "node-1"`, "members", "recover", "-O", dir)
	if old, err := os.ReadFile(filepath.Join(dir, "trust.toml.old")); !strings.Contains(string(old), sleeperScope) {
		t.Errorf("the survivor's file is lost: %v", err)
	}
	recovered := cluster.NewNode(t, dir, cluster.Program{}, "--require-trust")
	recovered.Start()
	expectSleeper(t, recovered)

	// The same cluster begins a new epoch, and needs no file and no vote.
	file := filepath.Join(c.Dir(), "trust.toml")
	kit.Must(t, os.Remove(file))
	said := expectSaid(t, c, 0, "with the backup's rules", "restore", saved)
	if !strings.Contains(said, "invite revoke") {
		t.Errorf("no warning of revoked invitations:\n%s", said)
	}
	kit.Must(t, os.WriteFile(file, []byte("off = true"), 0o600))
	expectSaid(t, c, 1, "the backup has other rules", "restore", saved)

	// While a member's file is not in force, the backup's rules let nobody in.
	kit.Must(t, os.WriteFile(file, []byte("unknown = true"), 0o600))
	for _, n := range c.Nodes {
		n.Start("--require-trust")
	}
	expectWaitForVote(t, c.Nodes[0])

	kit.Must(t, os.Remove(file))
	expectSleeper(t, c.Nodes[0])
	for i, n := range c.Nodes {
		n.WaitReady()
		if got := n.TrustReport().Digest; got != rules {
			t.Errorf("node %d has the rules %q, want %q", i, got, rules)
		}
	}

	// A new cluster waits until the operator has put the printed fingerprint into the file.
	other := cluster.New(t, cluster.Config{Nodes: 1, Away: []int{0}})
	said = expectSaid(t, other, 0, "serve nobody", "restore", saved, "--new-cluster")
	other.Restart(0)
	other.Nodes[0].Await("the file to be refused", func() bool {
		return strings.Contains(other.Nodes[0].TrustReport().FileError, "no present member")
	})
	other.WaitNotReady(0)

	written, err := os.ReadFile(filepath.Join(other.Dir(), "trust.toml"))
	kit.Must(t, err)
	printed := regexp.MustCompile(`"[0-9a-f]{32}"`).FindString(said)
	other.AgreeOnTrust(regexp.MustCompile(`node-0 = .*`).ReplaceAllString(string(written), "node-0 = "+printed))
	expectSleeper(t, other.Nodes[0])
}

func TestARestoreRevivesNoAdministratorUnasked(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 2)
	withoutRules, withBoth := filepath.Join(t.TempDir(), "saved"), filepath.Join(t.TempDir(), "saved")
	expectSaid(t, c, 0, "", "backup", withoutRules)
	c.AgreeOnTrust("administrators = ['node-0', 'node-1']" + c.TrustNodes() + sleeperScope)
	expectSaid(t, c, 0, "", "backup", withBoth)
	c.AgreeOnTrust("administrators = ['node-0']" + c.TrustNodes() + sleeperScope)
	c.Stop(0)

	for _, saved := range []string{withoutRules, withBoth} {
		out, err := foxmq(t, c, 0, "restore", saved)
		if err == nil || !strings.Contains(out, "member 1 more rights") || strings.Contains(out, "restored in") {
			t.Errorf("got %v:\n%s", err, out)
		}
	}
	expectSaid(t, c, 0, "restored in", "restore", withBoth, "--allow-old-rights")

	// A backup without rules allows the most, so it waits for the vote too. A broken file prevents that vote.
	c.Kill(1)
	for i := range c.Nodes {
		expectSaid(t, c, i, "admits nobody before the vote", "restore", withoutRules, "--allow-old-rights")
	}
	kit.Must(t, os.WriteFile(filepath.Join(c.Dir(), "trust.toml"), []byte("unknown = true"), 0o600))
	for _, n := range c.Nodes {
		n.Start()
	}
	expectWaitForVote(t, c.Nodes[0])
}

func expectWaitForVote(t *testing.T, n *cluster.Node) {
	t.Helper()
	n.Await("the wait for the vote", func() bool {
		_, why, _ := n.Get("/readyz")
		return strings.Contains(string(why), "the backup's rules differ")
	})
	if !kit.TryConnect(t, n.MQTT, sleeperLogin).Connack.Code.Failed() {
		t.Error("a client is admitted under the backup's rules")
	}
}

func TestARestoreRevivesNoInvitation(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, cluster.Config{Nodes: 1, Followers: 1})
	member := c.Nodes[0]
	invitations := func() string {
		_, list := member.Request(member.Token(), "GET", "/v1/invitations", nil)
		return string(list)
	}
	id := regexp.MustCompile(`\b[0-9a-f]{16}\b`).FindString(invitations())
	c.Invite()

	saved := filepath.Join(t.TempDir(), "saved")
	expectSaid(t, c, 0, "", "backup", saved)
	c.Kill(1)
	operate(t, member, "invite", "revoke", id)

	c.Stop(0)
	c.Wipe(0)
	expectSaid(t, c, 0, "restored in", "restore", saved)
	c.Restart(0)
	awaitSaid(member, "revoked again")
	if list := invitations(); !strings.Contains(list, `"revoked"`) || !strings.Contains(list, `"valid"`) {
		t.Errorf("want one revoked and one valid invitation: %s", list)
	}
}

// expectSaid runs a command on the machine of a node. It must succeed, and say the text.
func expectSaid(t *testing.T, c *cluster.Cluster, node int, want string, args ...string) string {
	t.Helper()
	out, err := foxmq(t, c, node, args...)
	if err != nil || !strings.Contains(out, want) {
		t.Fatalf("foxmq %v: %v\n%s\nwant %q", args, err, out, want)
	}
	return out
}

// expectSleeper checks that the session has its message and subscription, and that the scope holds.
func expectSleeper(t *testing.T, n *cluster.Node) {
	t.Helper()
	n.WaitReady()
	sleeper := kit.Connect(t, n.MQTT, sleeperLogin)
	defer sleeper.Close()

	kit.Publish(t, kit.Dial(t, n.MQTT, client.Options{ClientID: "writer"}), "jobs", "new", 1, false)
	for _, want := range []string{"waits", "new"} {
		if p, ok := sleeper.MustNext().(*mqtt.Publish); !ok || string(p.Payload) != want {
			t.Fatalf("got %+v, want the message %q", p, want)
		}
	}
	if !kit.TryConnect(t, n.MQTT, mqtt.Connect{ClientID: "stranger", SessionExpiry: 60}).Connack.Code.Failed() {
		t.Error("a client ID outside the scope is admitted")
	}
}
