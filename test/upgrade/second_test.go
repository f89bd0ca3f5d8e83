package upgrade

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/chaos/trial"
	"github.com/foxmq/foxmq/test/cluster"
	"github.com/foxmq/foxmq/test/kit"
)

// A cluster of the second release gets today's program node by node, under load. While both run it stays at level 6, and a full
// queue drops the same messages on all nodes. After the rise that queue can refuse.
func TestUpgradeFromTheSecondRelease(t *testing.T) {
	release := cluster.Program{Path: cluster.SecondRelease(t)}
	today := cluster.Program{Path: cluster.Binary(t), Flags: []string{"--level-delay", "1s"}}
	s := trial.Start(t, trial.Config{Config: cluster.Config{
		Seed: *seed, Programs: []cluster.Program{release, release, release, release},
	}})
	awaitLevel := func(want uint64) {
		s.Until("all nodes are at the level", func() bool {
			return !slices.ContainsFunc(levels(s), func(l cluster.Level) bool { return l.Level != want })
		})
	}
	setQueue := func(atLimit string, status int, want string) {
		t.Helper()
		n, settings := s.Nodes[0], admin.QueueSettings{Filter: "jobs", MaxMessages: 1, AtLimit: atLimit}
		if code, answer := n.Request(n.Token(), http.MethodPut, "/v1/queues/jobs", settings); code != status || !strings.Contains(string(answer), want) {
			t.Fatalf("at-limit %q: %d %s", atLimit, code, answer)
		}
	}
	publish := func(want string) {
		t.Helper()
		p, _, err := kit.Enter(s.Nodes[1].MQTT, &mqtt.Connect{ClientID: "jobs"})
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		_ = p.Send(&mqtt.Publish{Topic: "jobs", QoS: 1, PacketID: 1}) // the answer tells
		if got, err := p.Next(); kit.Describe(got) != want {
			t.Fatalf("got %s, %v; want %s", kit.Describe(got), err, want)
		}
	}

	awaitLevel(6)
	setQueue("", http.StatusNoContent, "")
	publish("PUBACK")
	replace(s, 0, today)
	replace(s, 3, today)
	setQueue("drop", http.StatusNoContent, "")
	setQueue("refuse", http.StatusConflict, "from machine level 7 on")
	publish("PUBACK")
	s.AwaitOneStream()
	replace(s, 2, today)
	awaitLevel(6)
	replace(s, 1, today)
	awaitLevel(level.Highest)
	setQueue("refuse", http.StatusNoContent, "")
	publish("PUBACK 97")
	s.Finish()
}
