package clients

import (
	"net/http"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// swarm is a cluster with an agent in each language. The agents use TLS, and have only the
// permissions that their calls need. The test itself is the user "judge", and passes no gate.
type swarm struct {
	*cluster.Cluster
	t           *testing.T
	gates       []*gate       // by node
	witness     *cluster.Node // a healthy node, which the test asks
	certificate string        // the path of all nodes' certificate
	transcript  string        // the path of the agents' output
	jobs        int           // how many have been published
	counted     int           // the judge's latest number
}

// newSwarm starts the nodes, and opens the first gate.
func newSwarm(t *testing.T, nodes int) *swarm {
	needPrograms(t)
	s := &swarm{t: t, certificate: filepath.Join(t.TempDir(), "cert.pem")}
	key := filepath.Join(t.TempDir(), "key.pem")
	kit.WriteCertificate(t, s.certificate, key)

	config := withUsers(t, "agent/permissions.toml", append([]string{"judge"}, languages...)...)
	config.Nodes = nodes
	config.Behind = true
	config.Doors = true
	config.Flags = append(config.Flags, "--tls-cert-file", s.certificate, "--tls-key-file", key)
	s.Cluster = cluster.New(t, config)
	s.witness = s.Nodes[0]

	for _, node := range s.Nodes {
		s.gates = append(s.gates, newGate(t, node.MQTTS))
	}
	s.gates[0].open.Store(true)
	return s
}

// await repeats a check until it passes. It ends the test at once if an agent has failed.
func (s *swarm) await(check func() error) {
	s.t.Helper()
	var last error
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		for _, r := range s.reports() {
			if r.event == "failed" {
				s.t.Fatalf("%s has failed: %s", r.agent, r.detail)
			}
		}

		err := check()
		waited := time.Since(began).Round(time.Second)
		if err == nil {
			if last != nil && waited >= 3*time.Second {
				s.t.Logf("for %v: %v", waited, last)
			}
			return
		}

		if waited > 2*kit.Patience {
			s.t.Fatal(err)
		}
		last = err
	}
}

// connect connects the judge to the witness.
func (s *swarm) connect(clientID string) *kit.Raw {
	return kit.Connect(s.t, s.witness.MQTT, mqtt.Connect{
		ClientID: clientID, Username: "judge", Password: []byte(password), CleanStart: true, KeepAlive: 600,
	})
}

// retain publishes a retained message.
func (s *swarm) retain(topic, payload string) { s.publish(topic, payload, true) }

// count publishes the judge's next number, which all agents must hear.
func (s *swarm) count() {
	s.counted++
	s.publish("log/judge", strconv.Itoa(s.counted), false)
}

func (s *swarm) publish(topic, payload string, retain bool) {
	c := s.connect("")
	defer c.Close()
	c.Expect("PUBACK", &mqtt.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, PacketID: 1, Retain: retain})
}

// retained returns the payloads of a snapshot, by topic.
func (s *swarm) retained(filter string) map[string]string {
	c := s.connect("")
	defer c.Close()
	snapshot, err := c.Snapshot(filter)
	kit.Must(s.t, err)

	payloads := map[string]string{}
	for topic, m := range snapshot {
		payloads[topic] = m.Payload
	}
	return payloads
}

func (s *swarm) ask(node *cluster.Node, method, path string, body, answer any) {
	s.t.Helper()
	ask(s.t, node, method, path, body, answer)
}

func (s *swarm) createQueue(name, filter string) {
	s.ask(s.witness, http.MethodPut, "/v1/queues/"+name, map[string]string{"filter": filter}, nil)
}

func (s *swarm) queue(name string) queueRow { return queueOn(s.t, s.witness, name) }

// take removes the waiting messages from a queue, and returns their payloads.
func (s *swarm) take(queue string) (payloads []string) {
	waiting := s.queue(queue).Waiting
	c := s.connect("")
	defer c.Close()
	c.Subscribe("$queue/"+queue, 0)

	for range waiting {
		payloads = append(payloads, string(c.Expect("PUBLISH").(*mqtt.Publish).Payload))
	}
	return payloads
}

type claimRow struct {
	Name, User    string
	Token         uint64
	Node, Waiting int
}

// claim returns a claim, or the zero value if the name is free.
func (s *swarm) claim(name string) claimRow {
	var answer struct{ Claims []claimRow }
	s.ask(s.witness, http.MethodGet, "/v1/claims", nil, &answer)
	for _, claim := range answer.Claims {
		if claim.Name == name {
			return claim
		}
	}
	return claimRow{}
}
