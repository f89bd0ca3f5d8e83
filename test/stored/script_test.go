package stored

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// never is the longest interval that MQTT knows, and as the expiry of a session none.
const never = math.MaxUint32

// script drives nodes: it stores things with a release, and checks them with the program
// under test.
type script struct {
	release   // whose data it writes or checks
	t         *testing.T
	program   string // that the nodes run
	dir       string // their configuration directory, with the data
	nodes     []*cluster.Node
	publisher *peer // receives the wills by which it knows that a client is gone
	alice     *peer // a user who may publish to $to
	carol     *peer // a user with a quota
	remote    *peer // a client of the follower
	restored  bool  // the data is from a backup
}

func (s *script) node(i int) *cluster.Node { return s.nodes[i%len(s.nodes)] }

// session connects a client with a persistent session.
func (s *script) session(i int, client string, subscriptions ...mqtt.Subscription) *peer {
	p, _ := connect(s.t, s.node(i), mqtt.Connect{
		ClientID: client, SessionExpiry: never, Will: &mqtt.Will{Topic: "gone", Payload: []byte(client)},
	})
	if len(subscriptions) > 0 {
		p.ask(&mqtt.Subscribe{PacketID: 1, SubscriptionID: 7, Subscriptions: subscriptions})
	}
	return p
}

// leave ends a connection and waits until that is ordered.
func (s *script) leave(p *peer) {
	p.Close()
	s.publisher.until("gone")
}

// publish publishes messages at any QoS, and waits until all are ordered.
func (s *script) publish(messages ...mqtt.Publish) {
	id := uint16(0)
	for _, m := range messages {
		if m.QoS > 0 {
			id++
			m.PacketID = id
		}
		s.publisher.MustSend(&m)
	}
	for ; id > 0; id-- {
		if rec, ok := s.publisher.MustNext().(*mqtt.Pubrec); ok {
			s.publisher.ask(&mqtt.Pubrel{PacketID: rec.PacketID})
		}
	}
}

func message(topic, payload string, qos byte) mqtt.Publish {
	return mqtt.Publish{Topic: topic, Payload: []byte(payload), QoS: qos}
}

func retained(m mqtt.Publish) mqtt.Publish {
	m.Retain = true
	return m
}

// everything is a message with all properties that there are.
func everything(topic, payload string, qos byte) mqtt.Publish {
	m := message(topic, payload, qos)
	m.HasExpiry, m.Expiry = true, never
	m.Forward = (&mqtt.Forwarded{
		Text: true, ContentType: "text/plain", ResponseTopic: "answer/here", CorrelationData: []byte{0, 1, 255},
		UserProperties: mqtt.UserProperties(nil).Add("k", "v").Add("k", "w"),
	}).Append(nil)
	return m
}

// begin makes what the checkpoint holds.
func (s *script) begin() {
	s.publisher, _ = connect(s.t, s.node(0), mqtt.Connect{ClientID: "publisher", CleanStart: true})
	s.publisher.ask(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "gone"}}})
	s.publish(
		retained(message("retained/zero", "at 0", 0)), retained(message("retained/changed", "old", 1)),
		retained(message("retained/cleared", "old", 1)), retained(everything("retained/everything", "at 2", 2)),
		retained(message("retained/"+strings.Repeat("long", 200), "long", 1)),
	)
	reader := s.session(1, "reader", mqtt.Subscription{Filter: "queue/#", QoS: 2, RetainAsPublished: true})
	s.publish(message("queue/1", "acknowledged", 1), message("queue/2", "sent", 1),
		message("queue/3", "received", 2), message("queue/4", "sent", 2))
	for range 4 {
		reader.MustNext()
	}
	reader.MustSend(&mqtt.Puback{PacketID: 1}, &mqtt.Pubrec{PacketID: 3})
	reader.MustNext() // PUBREL
	s.leave(reader)
	s.publish(message("queue/5", "nobody waits for this", 0), message("queue/6", "waits", 1),
		retained(everything("queue/7", "waits", 2)))

	writer := s.session(2, "writer")
	writer.ask(&mqtt.Publish{Topic: "written/1", Payload: []byte("x"), QoS: 2, PacketID: 11},
		&mqtt.Publish{Topic: "written/2", Payload: []byte("x"), QoS: 2, PacketID: 300})
	s.leave(writer)

	ghost, _ := connect(s.t, s.node(3), mqtt.Connect{
		ClientID:      "ghost",
		SessionExpiry: never,
		Will:          &mqtt.Will{Topic: "will", Payload: []byte("boo"), QoS: 1, Delay: never},
	})
	ghost.Close()

	for i, client := range []string{"alpha", "beta", "gamma"} {
		s.leave(s.session(i, client, mqtt.Subscription{Filter: "$share/workers/work/#", QoS: 1}))
	}
	s.publish(message("work/1", "", 1), message("work/2", "", 1), message("work/3", "", 2), message("work/4", "", 1))

	s.ban(0, `{"kind": "client", "value": "mallory", "reason": "sends nonsense"}`)
	s.ban(1, `{"kind": "address", "value": "192.0.2.0/24", "seconds": 4294967295}`)
	s.ban(2, `{"kind": "user", "value": "eve"}`)
	if s.level6 {
		s.beginLevel6()
	}
	if s.level7 {
		s.beginLevel7()
	}
	if s.level8 {
		s.beginLevel8()
	}
	if s.level9 {
		s.beginLevel9()
	}
	if s.level10 {
		s.beginLevel10()
	}
}

// goOn makes what stands in the log behind the checkpoint. It must be quick: a second later there
// may be another one.
func (s *script) goOn() {
	var tail []mqtt.Publish
	for i := range tailLength {
		tail = append(tail, message("queue/tail", tailText(i), 1))
	}
	s.publish(tail...)
	s.publish(
		retained(message("retained/changed", "new", 1)), retained(message("retained/cleared", "", 1)),
		retained(message("retained/late", "late", 1)), message("work/5", "", 1),
	)
	old, _ := connect(s.t, s.node(2), mqtt.Connect{
		Version: mqtt.V311, ClientID: "old", KeepAlive: 60, Will: &mqtt.Will{Topic: "gone", Payload: []byte("old")},
	})
	old.ask(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "late/#", QoS: 1}}})
	s.leave(old)
	cut := s.session(3, "cut", mqtt.Subscription{Filter: "late/+", QoS: 1})
	s.publish(message("late/1", "connected when the nodes die", 1))
	cut.MustNext()
	s.ban(3, `{"kind": "user", "value": "oscar"}`)
	s.request(0, http.MethodDelete, "/v1/bans/user/eve", nil)
}

const tailLength = 200

func tailText(i int) string { return fmt.Sprintf("%d %s", i, strings.Repeat("tail ", 100)) }

func (s *script) ban(node int, body string) {
	s.request(node, http.MethodPost, "/v1/bans", json.RawMessage(body))
}
