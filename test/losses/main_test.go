// Package losses drops acknowledged messages in each way that exists, and looks for them wherever
// an operator would.
//
// Its nodes run inside the test, so that it can lower the limits of the replicated machine. The
// real ones take gibibytes to reach.
package losses

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// Limits in messages.
const (
	sessionHolds = 4
	queuesHold   = 11 // all together
	clusterHolds = 12
	clientHolds  = 5
	timersHold   = 2
)

const retainedBytes = 4000

const token = "0123456789abcdef0123"

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "8") // the tests mostly wait
	limits := &limit.Defaults
	limits.Queue, limits.Queued, limits.RetainedBytes = sessionHolds, clusterHolds, retainedBytes
	limits.Timers = timersHold
	m.Run()
	cluster.Cleanup()
}

// node is a cluster of one node.
type node struct {
	*foxmqtest.Cluster
	server    func() *foxmq.Server
	t         *testing.T
	logFile   string
	dataDir   string
	configDir string
	browser   *http.Client
}

// login lets everybody in. The user "guest" may use no topic.
func login(_ context.Context, l *foxmq.Login) (*foxmq.Grant, error) {
	if l.User == "guest" {
		return &foxmq.Grant{Rules: []foxmq.Rule{{Publish: true, Subscribe: true, Filter: "#"}}}, nil
	}
	return &foxmq.Grant{Open: true}, nil
}

func start(t *testing.T, change ...func(*foxmq.Options)) *node {
	n, configure := newNode(t)
	n.Cluster = foxmqtest.Start(t, 1, append(change, configure)...)
	n.server = func() *foxmq.Server { return n.Server(0) }
	return n
}

// newNode returns a node without a server, and the function that sets the server's options.
func newNode(t *testing.T) (*node, func(*foxmq.Options)) {
	jar, _ := cookiejar.New(nil) // it never fails
	n := &node{t: t, logFile: filepath.Join(t.TempDir(), "log"), dataDir: t.TempDir(), browser: &http.Client{Jar: jar}}
	log, err := os.Create(n.logFile)
	n.must(err)
	t.Cleanup(func() { log.Close() })
	return n, func(o *foxmq.Options) {
		o.AdminAddr, o.AdminToken, o.DataDir, o.MaxQueuedMessages = "127.0.0.1:0", token, n.dataDir, clientHolds
		o.Hooks, o.Logger = []foxmq.Hooks{{Authenticate: login}}, slog.New(slog.NewJSONHandler(log, nil))
		n.configDir = o.Dir
	}
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) adminURL() string { return "http://" + n.server().Addr("admin").String() }

// body reads an answer, which must not be an error.
func (n *node) body(answer *http.Response, err error) string {
	n.t.Helper()
	n.must(err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode >= 300 {
		n.t.Fatalf("%s: %s, %v: %s", answer.Request.URL, answer.Status, err, text)
	}
	return string(text)
}

// ask sends a request to the admin listener, with a body of JSON unless that is nil.
func (n *node) ask(method, path string, body any) string {
	n.t.Helper()
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body) // these are plain structs
	}
	request, err := http.NewRequestWithContext(kit.Context(n.t), method, n.adminURL()+path, bytes.NewReader(text))
	n.must(err)
	request.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
	return n.body(http.DefaultClient.Do(request))
}

// overview logs in, which leads to that page.
func (n *node) overview() string {
	return n.body(n.browser.PostForm(n.adminURL()+"/login", url.Values{"token": {token}}))
}

// run runs a command of foxmq that asks the node.
func (n *node) run(args ...string) (string, error) {
	command := exec.CommandContext(n.t.Context(), cluster.Binary(n.t), args...)
	command.Env = append(os.Environ(), "FOXMQ_ADMIN_TOKEN="+token,
		"FOXMQ_ADMIN_ADDR="+n.server().Addr("admin").String())
	out, err := command.CombinedOutput()
	return string(out), err
}

func (n *node) status() (s status.Status) {
	n.t.Helper()
	n.must(json.Unmarshal([]byte(n.ask("GET", "/status", nil)), &s))
	return s
}

// lost returns the totals of the reasons that have occurred.
func (n *node) lost() []loss.Total {
	return slices.DeleteFunc(n.status().Losses, func(t loss.Total) bool { return t.Count == 0 })
}

// queue creates or changes the queue "jobs", which collects the topic t.
func (n *node) queue(s admin.QueueSettings) {
	s.Filter = "t"
	n.ask("PUT", "/v1/queues/jobs", s)
}

// bridge applies the bridge "link", given without its name.
func (n *node) bridge(format string, args ...any) {
	n.ask("PUT", "/v1/bridges/config", admin.BridgeConfig{
		TOML: "[[bridge]]\nname = \"link\"\n" + fmt.Sprintf(format, args...),
	})
}

// client is a raw client of the node.
type client struct {
	*kit.Raw
	node *node
	id   string
}

func (n *node) connect(c mqtt.Connect) client {
	n.t.Helper()
	return client{kit.Connect(n.t, n.server().Addr("mqtt").String(), c), n, c.ClientID}
}

// takes returns the packet identifier of the next message.
func (c client) takes() uint16 { return c.ExpectMessage("PUBLISH") }

func (c client) subscribe(filter string, qos byte) client {
	c.node.t.Helper()
	c.Subscribe(filter, qos)
	return c
}

// leave breaks the connection off, and waits until the machine knows.
func (c client) leave() {
	c.Close()
	kit.Await(c.node.t, "the end of a connection", func() bool {
		var list struct{ Data []json.RawMessage }
		c.node.must(
			json.Unmarshal([]byte(c.node.ask("GET", "/v1/clients?conn_state=connected&clientid="+c.id, nil)), &list),
		)
		return len(list.Data) == 0
	})
}

func message(topic string) *mqtt.Publish {
	return &mqtt.Publish{Topic: topic, Payload: []byte("x"), QoS: 1, PacketID: 1}
}

// publish has a message acknowledged so many times.
func (n *node) publish(times int, m *mqtt.Publish) {
	n.t.Helper()
	c := n.connect(mqtt.Connect{CleanStart: true})
	for range times {
		c.Expect("PUBACK", m)
	}
	c.Close()
}
