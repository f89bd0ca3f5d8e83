package e2e

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/trace/graph"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// asked returns a node's answer to its administrator.
func asked[T any](t *testing.T, n *cluster.Node, method, path string, body any) (answer T) {
	t.Helper()
	code, text := n.Request(n.Token(), method, path, body)
	if code != http.StatusOK || json.Unmarshal(text, &answer) != nil {
		t.Fatalf("%s %s: %d %s", method, path, code, text)
	}
	return answer
}

// startTrace starts a trace on all nodes but so many. Nodes are ready before all of their
// links are.
func startTrace(t *testing.T, n *cluster.Node, spec trace.Spec, down int) (path string) {
	t.Helper()
	n.Await("the trace on all nodes", func() bool {
		path = "/v1/traces/" + asked[trace.Trace](t, n, "POST", "/v1/traces", spec).Name
		all := len(asked[trace.Log](t, n, "GET", path, nil).Silent) == down
		if !all {
			n.Request(n.Token(), "DELETE", path, nil)
		}
		return all
	})
	return path
}

// awaitWay repeats something until a message of the trace has taken exactly these steps on
// the nodes.
func awaitWay(t *testing.T, n *cluster.Node, path string, repeat func(), want ...string) trace.Message {
	t.Helper()
	got := make([]string, len(want))
	for end := time.Now().Add(kit.Patience); time.Now().Before(end); {
		repeat()
		time.Sleep(200 * time.Millisecond)
		for _, m := range asked[trace.Log](t, n, "GET", path, nil).Messages {
			clear(got)
			for _, s := range m.Steps {
				got[s.Node] = strings.TrimSpace(got[s.Node] + " " + string(s.Kind))
			}
			if slices.Equal(got, want) {
				return m
			}
		}
	}
	t.Fatalf("the last message has %q, want %q", got, want)
	return trace.Message{}
}

func TestTraceOnFourNodes(t *testing.T) {
	const (
		origin    = "received pooled packed sent decided applied answered"
		passes    = "arrived decided applied"
		delivered = passes + " queued written acknowledged"
	)
	c := cluster.Start(t, 4)
	asks, ignore := c.Nodes[1], func(*mqtt.Publish) {}
	lasting := client.Options{ClientID: "lasting", Resume: true, SessionExpiry: 600, OnMessage: ignore}
	away := kit.Dial(t, c.Nodes[2].MQTT, lasting)
	kit.Subscribe(t, away, "a/#", 2)
	kit.Subscribe(t, kit.Dial(t, c.Nodes[3].MQTT, client.Options{ClientID: "local", OnMessage: ignore}), "a/#", 1)
	pub := kit.Dial(t, c.Nodes[0].MQTT, client.Options{ClientID: "pub"})
	publish := func() { kit.Publish(t, pub, "a/b", "secret", 2, false) }

	byTopic := trace.Spec{Type: "topic", Topic: "a/+"}
	for _, spec := range []trace.Spec{
		byTopic, {Type: "clientid", ClientID: "local"}, {Type: "ip_address", IPAddress: "127.0.0.1"},
	} {
		path := startTrace(t, asks, spec, 0)
		m := awaitWay(t, asks, path, publish, origin, passes, delivered+" completed", delivered)
		if m.Content != (trace.Content{Topic: "a/b", ClientID: "pub", QoS: 2, Size: 6}) ||
			m.Steps[0].Kind != trace.Received || len(m.Clocks) != 4 {
			t.Errorf("by %s: %+v", spec.Type, m)
		}
		e := asked[graph.Graph](t, c.Nodes[3], "GET", fmt.Sprint("/v1/graph?limit=1&index=", m.Index), nil).Events[0]
		if e.Ref != m.Event.Ref || e.OrderedIn != m.Event.OrderedIn || e.Messages[0].Index != m.Index {
			t.Errorf("the graph has %+v, the trace %+v", e, m.Event)
		}
		asks.Request(asks.Token(), "DELETE", path, nil)
	}

	c.Stop(3)
	path := startTrace(t, asks, byTopic, 1)
	away.Close()
	awaitWay(t, asks, path, publish, origin, passes, passes)
	kit.Dial(t, c.Nodes[1].MQTT, lasting)
	awaitWay(t, asks, path, func() {}, origin, delivered+" completed", passes)
}

// TestTraceCommand follows a message on a lone node until Ctrl-C.
func TestTraceCommand(t *testing.T) {
	c := cluster.Start(t, 1)
	n := c.Nodes[0]
	device := kit.Dial(t, n.MQTT, client.Options{ClientID: "pump\u202e", OnMessage: func(*mqtt.Publish) {}})
	kit.Subscribe(t, device, "#", 1)
	cmd := exec.CommandContext(t.Context(), cluster.Binary(t), "trace", "topic",
		"#", "--payload", "text", "--admin-addr", n.Admin)
	var out bytes.Buffer
	cmd.Stdout = &out
	said, _ := cmd.StderrPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var name string
	line, _ := bufio.NewReader(said).ReadString('\n')
	if _, err := fmt.Sscanf(line, "foxmq: trace %s is on", &name); err != nil {
		t.Fatal(line)
	}
	kit.Publish(t, device, "a", "\x1b[2J\n", 0, false)
	awaitWay(t, n, "/v1/traces/"+name, func() {}, "received pooled packed stored decided applied queued written")

	token, err := exec.Command(cluster.Binary(t), "token", "add", "guest", "--role", "viewer", c.Dir()).Output()
	if err != nil {
		t.Fatal(err)
	}
	n.Await("the viewer's token", func() bool {
		code, text := n.Request(strings.TrimSpace(string(token)), "GET", "/v1/traces/"+name, nil)
		if bytes.Contains(text, []byte("[2J")) {
			t.Fatalf("a viewer sees the payload: %s", text)
		}
		return code == http.StatusOK
	})

	cmd.Process.Signal(os.Interrupt)
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	for _, want := range []string{
		`"a" from "pump\u202e", QoS 0, 5 B`, `payload: "\x1b[2J\n"`, "of member 0", `ms to "pump\u202e": checks`,
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %s in\n%s", want, &out)
		}
	}
	if left := asked[trace.List](t, n, "GET", "/v1/traces", nil).Data; len(left) > 0 {
		t.Errorf("left behind: %+v", left)
	}
}
