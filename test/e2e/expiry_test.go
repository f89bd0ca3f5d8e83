package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// retainedOn returns the message that a node retains on a topic, after all that was acknowledged.
func retainedOn(n *cluster.Node, topic string) (m inspect.Message, found bool) {
	code, answer := n.Request(n.Token(), http.MethodGet, "/v1/retained/"+topic+"?latest=true", nil)
	return m, code == http.StatusOK && json.Unmarshal(answer, &m) == nil
}

func TestOldMessagesGoAway(t *testing.T) {
	t.Parallel()
	c := startRisen(t, cluster.Config{
		Nodes: 4, Followers: 1,
		Files: map[string]string{"foxmq.toml": `message-expiry = ["sensors/#=1s", "sensors/config/#=never"]`},
	})
	member, follower := c.Nodes[1], c.Nodes[4]
	device := connectPaho(t, follower, "device", true)
	retain := func(topic string) { device.await(device.Publish(topic, 1, true, "v")) }

	t.Log("a rule ends retained and waiting messages of MQTT 3.1.1")
	away := connectPaho(t, c.Nodes[2], "away", false)
	away.granted("sensors/#")
	away.Disconnect(1000)
	retain("sensors/heat")
	retain("sensors/config/unit")
	retain("clock")
	member.Await("the messages to be 2 s old", func() bool {
		out := operate(t, member, "retained", "delete", "clock", "--dry-run", "--older-than", "2s")
		return strings.Contains(out, "to delete: 1")
	})
	member.Await("the expiry", func() bool { _, found := retainedOn(member, "sensors/heat"); return !found })
	connectPaho(t, c.Nodes[3], "away", false).expect("sensors/config/unit")

	t.Log("new rules need no restart")
	kit.Must(t, os.WriteFile(filepath.Join(c.Dir(), "foxmq.toml"), []byte(`message-expiry = "new/#=1h"`), 0o600))
	atMember := connectPaho(t, member, "other", true)
	member.Await("the new rule", func() bool {
		atMember.await(atMember.Publish("new/value", 1, true, "v"))
		m, _ := retainedOn(member, "new/value")
		return !m.ExpiresAt.IsZero()
	})
	member.Await("the number of rules in the log", func() bool { return strings.Contains(member.Said(), "rules=1") })
	if strings.Contains(member.Said(), "restart the node") {
		t.Error("the node asks for a restart")
	}

	t.Log("a message that is replaced after the listing stays")
	retain("old/replaced")
	listed, _ := retainedOn(member, "old/replaced")
	retain("old/replaced")
	_, answer := member.Request(member.Token(), http.MethodPost, "/v1/retained/delete",
		[]admin.RetainedVersion{{Topic: listed.Topic, Version: listed.Version}})
	if _, found := retainedOn(member, "old/replaced"); !found || !strings.Contains(string(answer), `"changed": 1`) {
		t.Errorf("the message is there: %t; the answer is %s", found, answer)
	}

	t.Log("a reserved topic, on which an earlier release may have retained a message, stops no other deletion")
	retain("beside")
	listed, _ = retainedOn(member, "beside")
	_, answer = member.Request(member.Token(), http.MethodPost, "/v1/retained/delete",
		[]admin.RetainedVersion{{Topic: "$foxmq/first/a", Version: "1"}, {Topic: "beside", Version: listed.Version}})
	if _, found := retainedOn(member, "beside"); found || !strings.Contains(string(answer), "delete it alone") {
		t.Errorf("the other message is there: %t; the answer is %s", found, answer)
	}

	t.Log("a filter deletes several pages, but only when confirmed, and nothing that is too young")
	for i := range 2100 {
		device.Publish(fmt.Sprint("old/", i), 1, true, "v")
	}
	retain("old/bell\a")
	retain("$own/old")
	out, err := operatorCommand(t, follower, "retained", "delete", "old/#").CombinedOutput()
	for _, want := range []string{`"old/bell\a"`, "to delete: 2102", "--yes"} {
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("without --yes: %v, and no %s in %.300s", err, want, out)
		}
	}
	for _, step := range []struct{ args, want string }{
		{"# --older-than 1d --yes", "to delete: 0"},
		{"# --dry-run", "old/2099"},
		{"+/+ --yes", "deleted: 2103"}, // with new/value
		{"$own/# --yes", "deleted: 1"},
	} {
		out := operate(t, follower, append([]string{"retained", "delete"}, strings.Fields(step.args)...)...)
		if !strings.Contains(out, step.want) {
			t.Errorf("%s: no %q in …%s", step.args, step.want, out[max(0, len(out)-300):])
		}
	}
	if left := operate(t, follower, "retained", "list", "#"); left != "clock\nsensors/config/unit\n" {
		t.Errorf("these are left: %.300s", left)
	}
}
