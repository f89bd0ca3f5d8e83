package e2e

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestQuotasHoldOnAllNodes(t *testing.T) {
	c := cluster.New(t, cluster.Config{
		Nodes: 4,
		Flags: []string{"--bind-client-ids", "--allow-anonymous-login"},
		Files: map[string]string{
			"users.toml": fmt.Sprintf("[users.bob]\npassword-hash = %[1]q\n[users.eve]\npassword-hash = %[1]q\n",
				passwords.New([]byte("secret"))),
		},
	})
	kit.Await(t, "the level that has shares", func() bool {
		s, err := c.Status(0)
		return err == nil && s.Node.Level.Level >= level.Shares
	})
	says := func(node int, line, want string) {
		t.Helper()
		var out []byte
		if !kit.Comes(kit.Patience, func() bool {
			args := append(strings.Fields(line), "--admin-addr", c.Nodes[node].Admin)
			if line == "status" {
				args = []string{line, "http://" + c.Nodes[node].Admin}
			}
			out, _ = exec.CommandContext(kit.Context(t), cluster.Binary(t), args...).CombinedOutput()
			return strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) &&
				(want != "" || len(out) == 0)
		}) {
			t.Fatalf("foxmq %s: %s; want %q", line, out, want)
		}
	}
	retained := func(topic string) mqtt.Packet {
		return &mqtt.Publish{Topic: topic, Payload: []byte("x"), QoS: 1, PacketID: 1, Retain: true}
	}
	says(0, "quota set --anonymous --retained 1 --waiting-bytes 2MiB", "")
	says(0, "quota set --anonymous --queues 0", "")
	says(0, "quota set eve/1 --sessions 5", "")
	connectAs(t, c.Nodes[1], "first", 0).Expect("PUBACK", retained("a"))
	second := connectAs(t, c.Nodes[2], "second", 0)
	second.Expect("PUBACK 97", retained("b"))
	second.Expect("PUBACK", retained("a"))
	second.Expect("SUBACK 97", subscriptionTo("$queue/q/jobs"))
	says(3, "status", `ool "retained" of user "(anonymous)"`)
	if log := strings.Join(c.Nodes[3].Log(), "\n"); strings.Contains(log, "lost 1 message") {
		t.Errorf("a refusal is reported as a loss: %s", log)
	}

	logIn := func(node int, user string, want mqtt.ReasonCode) {
		t.Helper()
		p, ack, err := kit.Enter(c.Nodes[node].MQTT, &mqtt.Connect{
			ClientID:      "truck",
			SessionExpiry: 600,
			HasUsername:   true,
			Username:      user,
			HasPassword:   true,
			Password:      []byte("secret"),
		})
		if err != nil || ack.Code != want {
			t.Fatalf("%s gets %+v, %v; want %v", user, ack, err, want)
		}
		p.Close()
	}
	logIn(0, "bob", mqtt.Success)

	c.Kill(3)
	c.Restart(3)
	says(3, "quota list", "(anonymous) retained 1 1 1048576")
	c.WaitReady(3)
	logIn(3, "eve", mqtt.ClientIdentifierNotValid)
	logIn(3, "bob", mqtt.Success)
	says(3, "quota list eve/1", "POOL SIZE eve/1 sessions 0 5 1048576")
	says(0, "quota set --anonymous --retained none", "")
	second.Expect("PUBACK", retained("b"))
	second.Expect("SUBACK 97", subscriptionTo("$queue/q/jobs"))
	says(0, "quota remove --anonymous", "")
	second.Expect("SUBACK 01", subscriptionTo("$queue/q/jobs"))
	says(0, "queue list --json", `"(anonymous)"`)

	says(0, "quota set --sessions 1", "either a user or --anonymous")
	says(0, "quota set eve", "at least one quota")
	says(0, "quota set eve --sessions 1KiB", "--sessions: want a whole number")
	for _, body := range []map[string]any{
		{"quota": map[string]int{"sessions": 1}},
		{"user": "eve"},
		{"user": "eve", "quota": map[string]int{"session": 1}},
		{"user": "eve", "quota": map[string]int{"sessions": -2}},
	} {
		code, answer := c.Nodes[0].Request(c.Nodes[0].Token(), http.MethodPut, "/v1/quotas", body)
		if code != http.StatusBadRequest {
			t.Errorf("%v: %d %s", body, code, answer)
		}
	}
}
