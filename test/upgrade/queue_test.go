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
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// fullQueue is a queue that holds one message and has room for no more. While a release takes part,
// all nodes must drop the same messages. Only from level 7 on can the queue refuse them.
type fullQueue struct {
	t       *testing.T
	s       *trial.Trial
	created bool
}

// newFullQueue creates the queue now if the release has queues. Otherwise assertCanRefuse
// creates it.
func newFullQueue(t *testing.T, s *trial.Trial, from release) *fullQueue {
	q := &fullQueue{t: t, s: s}
	if from.level >= level.Queues {
		s.Until("all nodes are at the release's level", func() bool {
			return !slices.ContainsFunc(levels(s), func(l cluster.Level) bool { return l.Level != from.level })
		})
		q.create()
	}
	return q
}

func (q *fullQueue) create() {
	q.set(0, "", http.StatusNoContent, "")
	q.publish("PUBACK")
	q.created = true
}

// assertDrops fails unless an upgraded node declines to set the queue to refuse, and a further
// message is acknowledged.
func (q *fullQueue) assertDrops(upgraded int) {
	if q.created {
		q.set(upgraded, "drop", http.StatusNoContent, "")
		q.set(upgraded, "refuse", http.StatusConflict, "from machine level 7 on")
		q.publish("PUBACK")
	}
}

func (q *fullQueue) assertCanRefuse() {
	if !q.created {
		q.create()
	}
	q.set(0, "refuse", http.StatusNoContent, "")
	q.publish("PUBACK 97")
}

func (q *fullQueue) set(node int, atLimit string, status int, want string) {
	q.t.Helper()
	n, settings := q.s.Nodes[node], admin.QueueSettings{Filter: "jobs", MaxMessages: 1, AtLimit: atLimit}
	code, answer := n.Request(n.Token(), http.MethodPut, "/v1/queues/jobs", settings)
	if code != status || !strings.Contains(string(answer), want) {
		q.t.Fatalf("at-limit %q: %d %s", atLimit, code, answer)
	}
}

func (q *fullQueue) publish(want string) {
	q.t.Helper()
	p := kit.Connect(q.t, q.s.Nodes[1].MQTT, mqtt.Connect{ClientID: "jobs"})
	defer p.Close()
	p.Expect(want, &mqtt.Publish{Topic: "jobs", QoS: 1, PacketID: 1})
}
