package interop

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
)

const examplePermissions = "/examples/permissions.toml"

// exampleUsers are the users of testExamples. Each may connect to any node.
var exampleUsers = strings.Fields(`seller dispatcher a b late owner heir first second third one two early watcher
	leaver stayer low high equal joker cheat robot worker copier liar mute slow huge other`)

// exampleCluster has four members, the examples' own permissions, and no anonymous clients. Of the
// embedded clients, testExamples uses only that of node 0.
type exampleCluster struct {
	*foxmqtest.Cluster
	dir      string // the configuration of all nodes
	password string // of all users
}

func startExampleCluster(t *testing.T, root string, change ...func(*foxmq.Options)) *exampleCluster {
	permissions, err := os.ReadFile(root + examplePermissions)
	kit.Must(t, err)

	password, hash := users.NewSecret()
	var records []byte
	for _, name := range exampleUsers {
		records = append(records, users.Record(name, hash)...)
	}

	c := &exampleCluster{password: password}
	c.Cluster = foxmqtest.Start(t, 4, append(change, func(o *foxmq.Options) {
		o.AllowAnonymousLogin = false
		if c.dir == "" {
			c.dir = o.Dir
			kit.Must(t, os.WriteFile(filepath.Join(c.dir, "users.toml"), records, 0o600))
			kit.Must(t, os.WriteFile(filepath.Join(c.dir, "permissions.toml"), permissions, 0o600))
		}
	})...)
	return c
}

// launch runs an example, which logs in under the name in its first argument.
func (c *exampleCluster) launch(t *testing.T, l language, example string, args ...string) *running {
	t.Helper()
	env := append(exampleEnv(l.root), "FOXMQ_PASSWORD="+c.password)
	if example == "counter" || example == "transfer" {
		// They do not flush their lines, by which linesOfBoth sees their progress.
		env = append(env, "PYTHONUNBUFFERED=1")
	}
	return launchWith(t, env, l.program, append([]string{fmt.Sprintf(l.example, example)}, args...)...)
}

// publish publishes as a user, and waits until the message is ordered.
func (c *exampleCluster) publish(t *testing.T, user, topic, payload string, retain bool) {
	t.Helper()
	login := client.DialOptions{Servers: []string{c.Addr(0)}, User: user, Password: c.password}
	sender, err := client.Dial(kit.Context(t), login)
	kit.Must(t, err)
	defer sender.Close()

	m := client.Message{Topic: topic, Payload: []byte(payload), QoS: 1, Retain: retain}
	_, err = sender.Publish(kit.Context(t), m)
	kit.Must(t, err)
}

func (c *exampleCluster) first(t *testing.T, user, topic, payload string) {
	t.Helper()
	c.publish(t, user, "$foxmq/first/"+topic, payload, false)
}

func (c *exampleCluster) get(t *testing.T, topic string) string {
	t.Helper()
	got, err := c.Client(0).Get(kit.Context(t), topic)
	kit.Must(t, err)
	return string(got.Payload)
}

func TestTheGuideQuotesThePermissionsOfTheExamples(t *testing.T) {
	file, err := os.ReadFile(thisCheckout + examplePermissions)
	kit.Must(t, err)
	guide, err := os.ReadFile("../../docs/coordinating.md")
	kit.Must(t, err)

	_, quote, found := strings.Cut(string(guide), "```toml\n")
	if !found {
		t.Fatal("the guide has no permissions")
	}
	quote, _, _ = strings.Cut(quote, "```")

	rest := string(file)
	for line := range strings.Lines(quote) {
		_, rest, found = strings.Cut(rest, line)
		if !found {
			t.Fatalf("%s lacks %q, or has it earlier", examplePermissions, line)
		}
	}
}
