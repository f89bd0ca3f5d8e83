package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestNewRulesDropTheWillsOfPasswordLogins(t *testing.T) {
	password, hash := users.NewSecret()
	passwords, acl := filepath.Join(t.TempDir(), "passwords"), filepath.Join(t.TempDir(), "acl")
	replaceFile(t, passwords, "hatch:"+hash)
	replaceFile(t, acl, "user hatch\ntopic #")

	// A name that contains its password is hidden.
	c := cluster.New(t, cluster.Config{Nodes: 1, Files: map[string]string{
		"users.toml": users.Record("door", hash) + users.Record("door-"+password, hash) + users.Record("watcher", hash),
		"foxmq.toml": fmt.Sprintf("[[source]]\ntype = 'mosquitto'\npassword-file = %q\nacl-file = %q", passwords, acl),
	}})
	node := c.Nodes[0]
	awaitFeature(t, c, level.DeniedWills)

	for kind, user := range map[string]string{"cluster": "gate", "NFD": "tu\u0308r", "hidden": "gate-" + password} {
		t.Run(kind, func(t *testing.T) {
			operate(t, node, "user", "add", "--cluster", user, password)
			operate(t, node, "user", "permit", "--cluster", user, "all #")
			expectDroppedWills(t, node, user, password, func(denied string) {
				operate(t, node, "user", "permit", "--cluster", user,
					"deny all "+denied, "all door/%u", "all vault/#")
			})
		})
	}

	for kind, user := range map[string]string{"file": "door", "hidden in the file": "door-" + password} {
		t.Run(kind, func(t *testing.T) {
			expectDroppedWills(t, node, user, password, func(denied string) {
				rules := fmt.Sprintf("[[permissions.%s.topic]]\nfilter = %q", user, denied)
				replaceFile(t, filepath.Join(c.Dir(), "permissions.toml"), rules)
			})
		})
	}

	t.Run("Mosquitto", func(t *testing.T) {
		expectDroppedWills(t, node, "hatch", password, func(denied string) {
			replaceFile(t, acl, "user hatch\ntopic #\ntopic deny "+denied)
		})
	})
}

func TestANewFileDropsTheWillsOfANodeThatIsAway(t *testing.T) {
	t.Parallel()
	t.Run("reload", func(t *testing.T) { denyWillOfAbsentNode(t, false) })
	t.Run("restart", func(t *testing.T) { denyWillOfAbsentNode(t, true) })
}

func denyWillOfAbsentNode(t *testing.T, restart bool) {
	t.Parallel()
	c := cluster.New(t, cluster.Config{Nodes: 1, Followers: 1, Flags: []string{"--node-timeout=0"}})
	member := c.Nodes[0]
	awaitFeature(t, c, level.DeniedWills)

	for _, id := range []string{"vault", "door"} {
		kit.Connect(t, c.Nodes[1].MQTT, mqtt.Connect{ClientID: id, SessionExpiry: 3600, Will: &mqtt.Will{Topic: id}})
	}

	c.Kill(1)
	if restart {
		c.Stop(0)
	}
	replaceFile(t, filepath.Join(c.Dir(), "permissions.toml"),
		"[[permissions.'*'.topic]]\nfilter = 'vault'\nallowed = ['subscribe']")
	if restart {
		c.Restart(0)
		member.WaitReady()
	}
	awaitDroppedWill(t, member, "vault")

	watcher := kit.Connect(t, member.MQTT, mqtt.Connect{CleanStart: true})
	watcher.Subscribe("#", 0)
	c.Restart(1)
	if p, ok := watcher.MustNext().(*mqtt.Publish); !ok || p.Topic != "door" {
		t.Errorf("the first will is %v", p)
	}
}

func replaceFile(t *testing.T, path, text string) {
	t.Helper()
	kit.Must(t, files.Write(files.File{Path: path, Data: []byte(text + "\n"), Mode: 0o600}))
}

func awaitDroppedWill(t *testing.T, node *cluster.Node, id string) {
	t.Helper()
	kit.Await(t, "the will of "+id+" is dropped", func() bool {
		code, session := node.Request(node.Token(), http.MethodGet, "/v1/clients/"+url.PathEscape(id), nil)
		return code == http.StatusOK && !strings.Contains(string(session), `"will":`)
	})
}

// expectDroppedWills checks the wills of connected and absent clients after a change that denies
// vault/# to their user.
func expectDroppedWills(t *testing.T, node *cluster.Node, user, password string, deny func(filter string)) {
	connect := func(user, id string, will *mqtt.Will) *kit.Raw {
		return kit.Connect(t, node.MQTT, mqtt.Connect{
			ClientID: id, CleanStart: true, SessionExpiry: 3600, Username: user, Password: []byte(password), Will: will,
		})
	}
	watcher := connect("watcher", "watcher", nil)
	watcher.Subscribe("#", 0)

	absent := []string{"vault/" + user, "door/" + user}
	for _, name := range absent {
		device := connect(user, name, &mqtt.Will{Topic: name, Delay: 3600})
		device.MustSend(&mqtt.Disconnect{Code: mqtt.DisconnectWithWill})
		_, _ = device.Next() // waits for the close
	}
	present := connect(user, "present", &mqtt.Will{Topic: "vault/present"})

	deny("vault/#")
	awaitDroppedWill(t, node, absent[0])
	awaitDroppedWill(t, node, "present")
	present.Subscribe("door/"+user, 0) // it keeps its connection and its other rights

	deny("cellar")
	if p, ok := present.MustNext().(*mqtt.Disconnect); !ok || p.Code != mqtt.NotAuthorized {
		t.Fatalf("the client whose will is permitted again gets %v", p)
	}

	for _, name := range absent {
		connect("watcher", name, nil) // ends the session, which publishes its will
	}
	if p, ok := watcher.MustNext().(*mqtt.Publish); !ok || p.Topic != absent[1] {
		t.Errorf("the first will is %v", p)
	}
}
