package agreement_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// senderProperties returns a message's user properties, except for its position.
func senderProperties(m *mqtt.Publish) string {
	var all []string
	for name, value := range mqtt.UserProperties(m.Forward).All() {
		if !slices.Contains([]string{"foxmq-index", "foxmq-time", "foxmq-number"}, name) {
			all = append(all, name+"="+value)
		}
	}
	return strings.Join(all, " ")
}

func TestSendersComeByEveryWayAndCannotBeForged(t *testing.T) {
	t.Parallel()
	c := foxmqtest.Start(t, 1, func(o *foxmq.Options) {
		o.KeepStream = "1h"
		o.Hooks = append(o.Hooks, foxmq.Hooks{
			Authenticate: func(context.Context, *foxmq.Login) (*foxmq.Grant, error) {
				return &foxmq.Grant{Open: true}, nil
			},
		})
	})
	const forged, want = "foxmq-sender-user=root a=b foxmq-sender-client=x",
		"a=b foxmq-sender-user=ann foxmq-sender-client=robot"
	asks := mqtt.UserProperties(nil).Add("foxmq-sender", "1")
	subscribe := func(id, filter string, expiry uint32, properties mqtt.UserProperties) *kit.Raw {
		r := kit.Connect(t, c.Addr(0), mqtt.Connect{ClientID: id, SessionExpiry: expiry})
		r.MustSend(&mqtt.Subscribe{
			PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter, QoS: 1}}, UserProperties: properties,
		})
		if ack, ok := r.MustNext().(*mqtt.Suback); !ok || ack.Codes[0] != 1 {
			t.Fatalf("%s: %+v", id, ack)
		}
		return r
	}
	check := func(way string, r *kit.Raw, want string) {
		t.Helper()
		if got := senderProperties(nextPublish(r)); got != want {
			t.Errorf("%s: got %q, want %q", way, got, want)
		}
	}
	live := map[string]*kit.Raw{
		"local":      subscribe("local", "t", 0, asks),
		"ordered":    subscribe("ordered", "t", 0, slices.Clone(asks).Add("foxmq-order", "1")),
		"persistent": subscribe("persistent", "t", 600, asks),
		"shared":     subscribe("shared", "$share/g/t", 0, asks),
		"worker":     subscribe("worker", "$queue/q/t", 0, asks),
	}
	plain, timer := subscribe("plain", "t", 0, nil), subscribe("timer", "later", 0, asks)
	subscribe("away", "t", 600, asks).Close()

	robot := kit.Connect(t, c.Addr(0), mqtt.Connect{
		ClientID: "robot", Username: "ann", Password: []byte("a long password"), CleanStart: true,
	})
	own := mqtt.UserProperties(nil).Add("foxmq-sender-user", "root").Add("a", "b").Add("foxmq-sender-client", "x")
	robot.Expect("PUBACK", &mqtt.Publish{
		Topic: "t", Payload: []byte("x"), QoS: 1, PacketID: 1, Retain: true, Forward: own,
	})
	robot.Expect("PUBACK", &mqtt.Publish{Topic: "$foxmq/delay/0/later", QoS: 1, PacketID: 1, Forward: own})
	for way, r := range live {
		check(way, r, want)
	}
	check("delayed", timer, want)
	check("without asking", plain, forged)
	subscribe("inbox", "$to/inbox", 600, asks).Close()
	for _, id := range []string{"timer", "plain", "inbox"} {
		robot.Expect("PUBACK", &mqtt.Publish{Topic: "$to/" + id, QoS: 1, PacketID: 1, Forward: own})
	}
	check("direct", timer, want)
	check("direct, without asking", plain, "a=b")
	plain.MustSend(&mqtt.Publish{Topic: "later", Forward: own})
	check("anonymous", timer, "a=b foxmq-sender-user= foxmq-sender-client=plain")

	c.Restart(0)
	check("queued", kit.Connect(t, c.Addr(0), mqtt.Connect{ClientID: "away", SessionExpiry: 600}), want)
	check("direct, queued", kit.Connect(t, c.Addr(0), mqtt.Connect{ClientID: "inbox", SessionExpiry: 600}), want)
	fromStart := slices.Clone(asks).Add("foxmq-from", "0")
	check("retained", subscribe("r1", "t", 0, asks), want)
	check("retained, persistent", subscribe("r2", "t", 600, asks), want)
	check("history", subscribe("h1", "t", 0, fromStart), want)
	check("history, persistent", subscribe("h2", "t", 600, fromStart), want)
	check("delayed, history", subscribe("h3", "later", 0, fromStart), want)
}
