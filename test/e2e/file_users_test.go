package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// startWithDoor starts nodes whose users.toml has the user door, who may not use vault/#.
func startWithDoor(t *testing.T, nodes int, flags ...string) (c *cluster.Cluster, password string) {
	password, hash := users.NewSecret()
	return cluster.New(t, cluster.Config{Nodes: nodes, Flags: flags, Files: map[string]string{
		"users.toml":       trustDoor["users.toml"] + users.Record("door", hash),
		"permissions.toml": "[[permissions.door.topic]]\nfilter = 'vault/#'\n",
	}}), password
}

func TestAUserThatIsRemovedFromTheFileGainsNoRights(t *testing.T) {
	c, _ := startWithDoor(t, 1)
	node := c.Nodes[0]
	file := filepath.Join(c.Dir(), "users.toml")
	logIn := func(password []byte, vault mqtt.ReasonCode) *kit.Raw {
		door := kit.Connect(t, node.MQTT, mqtt.Connect{CleanStart: true, Username: "door", Password: password})
		expectPuback(t, door, "door/state", mqtt.Success)
		expectPuback(t, door, "vault/open", vault)
		return door
	}

	c.Stop(0)
	kit.Must(t, users.Remove(file, "door"))
	kit.Must(t, os.Remove(filepath.Join(c.Dir(), "permissions.toml")))
	c.Restart(0)
	c.WaitReady(0)
	logIn(nil, mqtt.NotAuthorized)

	operate(t, node, "user", "add", "--cluster", "door", "secret")
	operate(t, node, "user", "permit", "--cluster", "door", "all #")
	logIn([]byte("secret"), mqtt.Success)
	door := logIn(nil, mqtt.NotAuthorized)

	kit.Must(t, users.Forget(file, "door"))
	kit.Await(t, "the user is forgotten", func() bool {
		_, may := node.Request(node.Token(), http.MethodGet, "/v1/may?user=door&action=publish&topic=vault/open", nil)
		return !strings.Contains(string(may), "removed from users.toml")
	})
	expectPuback(t, door, "vault/open", mqtt.Success)
}

func TestRulesOfARemovedUserOutlastDamagedData(t *testing.T) {
	c, _ := startWithDoor(t, 4)
	c.Stop(0)
	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	kit.Must(t, os.Remove(filepath.Join(c.Dir(), "permissions.toml")))
	kit.Must(t, os.WriteFile(filepath.Join(c.DataDir(0), "state.db"), make([]byte, 64<<10), 0o600))
	kit.Must(t, os.RemoveAll(filepath.Join(c.DataDir(0), "log"))) // or the state is rebuilt from it
	c.Restart(0)
	c.WaitReady(0)
	c.Nodes[0].ExpectSaidOnce("it is kept aside")

	door := kit.Connect(t, c.Nodes[0].MQTT, mqtt.Connect{CleanStart: true, Username: "door"})
	expectPuback(t, door, "vault/open", mqtt.NotAuthorized)
}

func TestAUserThatMovesToTheClusterHasTheLimitsThere(t *testing.T) {
	_, hash := users.NewSecret()
	c := cluster.New(t, cluster.Config{Nodes: 1, Files: map[string]string{
		"users.toml": users.Record("other", hash) + users.Record("door", hash) + "max-connections = 1\n",
	}})
	node := c.Nodes[0]
	c.Stop(0)
	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	c.Restart(0)
	c.WaitReady(0)

	operate(t, node, "user", "add", "--cluster", "door", "secret")
	for range 2 {
		kit.Connect(t, node.MQTT, mqtt.Connect{CleanStart: true, Username: "door", Password: []byte("secret")})
	}
}

func TestAUserThatMovesToASourceHasTheRightsThere(t *testing.T) {
	password, hash := users.NewSecret()
	passwords := filepath.Join(t.TempDir(), "passwords")
	kit.Must(t, os.WriteFile(passwords, fmt.Appendf(nil, "moved:%s\n", hash), 0o600))
	acl := filepath.Join(t.TempDir(), "acl")
	kit.Must(t, os.WriteFile(acl, []byte("pattern readwrite vault/#\n"), 0o600))

	const source = "[[source]]\nname = 'listed'\ntype = 'mosquitto'\npassword-file = %q\n" +
		"[[source]]\nname = 'others'\ntype = 'mosquitto'\nunlisted-users = 'all'\nacl-file = %q"
	c := cluster.New(t, cluster.Config{Nodes: 1, Files: map[string]string{
		"users.toml":       users.Record("gone", hash) + users.Record("moved", hash) + "max-connections = 1\n",
		"permissions.toml": "default = 'deny'",
		"foxmq.toml":       fmt.Sprintf(source, passwords, acl),
	}})
	c.Stop(0)
	kit.Must(t, os.Remove(filepath.Join(c.Dir(), "users.toml")))
	c.Restart(0)
	c.WaitReady(0)

	logIn := func(name string) *kit.Raw {
		return kit.Connect(t, c.Nodes[0].MQTT,
			mqtt.Connect{CleanStart: true, Username: name, Password: []byte(password)})
	}
	for range 2 {
		expectPuback(t, logIn("moved"), "vault/open", mqtt.Success)
	}
	operate(t, c.Nodes[0], "user", "may", "moved", "publish", "vault/open")
	expectPuback(t, logIn("gone"), "vault/open", mqtt.NotAuthorized)
}

func TestAWipedNodeTakesACopyOfTheRulesOfRemovedUsers(t *testing.T) {
	c, _ := startWithDoor(t, 4)
	c.Stop(0)
	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	kit.Must(t, os.Remove(filepath.Join(c.Dir(), "permissions.toml")))

	kept := t.TempDir()
	kit.Must(t, removed.Copy(c.DataDir(0), kept))
	c.Wipe(0)
	kit.Must(t, os.MkdirAll(c.DataDir(0), 0o700))
	kit.Must(t, removed.Copy(kept, c.DataDir(0)))
	c.Restart(0)
	c.WaitReady(0)

	door := kit.Connect(t, c.Nodes[0].MQTT, mqtt.Connect{CleanStart: true, Username: "door"})
	expectPuback(t, door, "vault/open", mqtt.NotAuthorized)
}

func TestWipedAndNewNodesGetTheRulesOfRemovedUsers(t *testing.T) {
	c, _ := startWithDoor(t, 4)
	c.Stop(0)
	kit.Must(t, users.Remove(filepath.Join(c.Dir(), "users.toml"), "door"))
	for _, n := range c.Nodes[1:] {
		awaitSaid(n, "rules of removed users still limit")
	}
	kit.Must(t, os.WriteFile(filepath.Join(c.Dir(), "permissions.toml"), []byte("default = 'allow'"), 0o600))

	c.Wipe(0)
	c.Restart(0)
	c.WaitReady(0)
	for _, node := range []int{0, c.AddFollower(c.Invite())} {
		c.WaitReady(node)
		door := kit.Connect(t, c.Nodes[node].MQTT, mqtt.Connect{CleanStart: true, Username: "door"})
		expectPuback(t, door, "door/state", mqtt.Success)
		expectPuback(t, door, "vault/open", mqtt.NotAuthorized)
	}
}

func TestStatusShowsNoSecretOfADeniedTopic(t *testing.T) {
	c, password := startWithDoor(t, 1)
	node := c.Nodes[0]
	var public []byte
	kit.Await(t, "the problem", func() bool {
		door := kit.Connect(t, node.MQTT, mqtt.Connect{
			Version: mqtt.V311, ClientID: "d", CleanStart: true, Username: "door", Password: []byte(password),
		})
		door.MustSend(&mqtt.Publish{Topic: "vault/sesame/" + password})
		_, _ = door.Next() // waits for the close

		_, public, _ = node.Get("/status")
		return strings.Contains(string(public), "client_closed_repeatedly")
	})

	if strings.Contains(string(public), "sesame") {
		t.Errorf("the status without a token is %s", public)
	}
	own, _ := exec.Command(cluster.Binary(t), "status", node.Admin).CombinedOutput()
	if !strings.Contains(string(own), "vault/sesame/***") || strings.Contains(node.Said(), password) {
		t.Errorf("the operator sees:\n%s\n%s", own, node.Said())
	}
}

// Without marks in the replicated state, a node asks the members at every start.
func TestAMemberWithoutALinkToAnotherAdmitsTrustedClients(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, cluster.Config{Nodes: 3, Behind: true, Files: trustDoor, Flags: []string{
		"--hold-level", "--connect-timeout", "1m",
	}})
	c.Stop(0)
	c.Network.Set(0, 1, cluster.Link{Cut: true})
	c.Network.Set(1, 0, cluster.Link{Cut: true})
	c.Restart(0)
	c.WaitReady(0)

	door := kit.Connect(t, c.Nodes[0].MQTT, mqtt.Connect{CleanStart: true, Username: "door"})
	expectPuback(t, door, "door/state", mqtt.Success)
}
