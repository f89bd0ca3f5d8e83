package interop

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// await is kit.Await for conditions that cost the cluster some work.
func (s *swarm) await(what string, holds func() bool) {
	s.t.Helper()
	kit.Await(s.t, what, func() bool {
		if holds() {
			return true
		}
		time.Sleep(200 * time.Millisecond)
		return false
	})
}

// retained returns the payloads of a snapshot, by the part of their topics after the prefix.
func (s *swarm) retained(prefix string) map[string]string {
	c := kit.Connect(s.t, s.witness.MQTT, mqtt.Connect{CleanStart: true})
	defer c.Close()
	c.MustSend(&mqtt.Subscribe{
		PacketID:       1,
		Subscriptions:  []mqtt.Subscription{{Filter: prefix + "#"}},
		UserProperties: mqtt.UserProperties(nil).Add("foxmq-snapshot", "1"),
	})

	payloads := map[string]string{}
	for {
		m, ok := c.MustNext().(*mqtt.Publish)
		switch {
		case !ok:
		case m.Topic == "$foxmq/snapshot":
			return payloads
		case len(m.Payload) == 0:
			delete(payloads, strings.TrimPrefix(m.Topic, prefix))
		default:
			payloads[strings.Clone(strings.TrimPrefix(m.Topic, prefix))] = string(m.Payload)
		}
	}
}

type claimRow struct {
	Name, Holder  string
	Token         uint64
	Node, Waiting int
}

// claim returns the leaders' claim, or the zero value if the name is free.
func (s *swarm) claim() claimRow {
	var answer struct{ Claims [1]claimRow }
	s.ask(s.witness, http.MethodGet, "/v1/claims", nil, &answer)
	return answer.Claims[0]
}

type queueRow struct {
	Name                   string
	Members, Waiting, Dead int
	InFlight               int `json:"in_flight"`
}

// queue returns a queue, or the zero value if it does not exist.
func (s *swarm) queue(name string) queueRow {
	var answer struct{ Queues []queueRow }
	s.ask(s.witness, http.MethodGet, "/v1/queues", nil, &answer)
	for _, queue := range answer.Queues {
		if queue.Name == name {
			return queue
		}
	}
	return queueRow{}
}

func (s *swarm) ask(node *cluster.Node, method, path string, body, answer any) {
	s.t.Helper()
	code, text := node.Request(node.Token(), method, path, body)
	if code >= http.StatusMultipleChoices {
		s.t.Fatalf("%s %s: %d %s", method, path, code, text)
	}
	if answer != nil {
		kit.Must(s.t, json.Unmarshal(text, answer))
	}
}
