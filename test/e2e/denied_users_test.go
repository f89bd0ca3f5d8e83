package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

func subscribeTo(filter string) *mqtt.Subscribe {
	return &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter, QoS: 1}}}
}

func TestNoPrefixReachesADeniedTopic(t *testing.T) {
	t.Parallel()
	const birth = "spBv1.0/g/NBIRTH/n"

	for _, emqx := range []bool{false, true} {
		c := cluster.New(t, cluster.Config{
			Nodes: 1,
			Flags: []string{"--sparkplug", fmt.Sprint("--emqx-topics=", emqx)},
			Files: map[string]string{
				"users.toml":       trustDoor["users.toml"],
				"permissions.toml": "default = 'allow'\npermissions.door.topic = [{ filter = '#' }]",
			},
		})
		awaitFeature(t, c, level.Highest)
		node := c.Nodes[0]
		other := kit.Connect(t, node.MQTT, mqtt.Connect{CleanStart: true})
		door := kit.Connect(t, node.MQTT, mqtt.Connect{CleanStart: true, Username: "door"})
		operate(t, node, "queue", "set", "jobs", "vault/#")

		names := []string{
			"$foxmq/first/vault", "$foxmq/delay/0/vault", "$foxmq/until/session/vault", "$election/a/durable/b",
			"$sparkplug/certificates/" + birth, "$to/other", "$queue/jobs",
		}
		filters := []string{
			"$share/g/vault", "$share/g/#", "$queue/jobs", "$queue/jobs.dead", "$queue/new/vault",
			"$share/$foxmq-exclusive/vault", "$election/a/durable/b", "$share/g/$election/#",
			"$sparkplug/certificates/" + birth, "$foxmq/claim/vault", "$foxmq/presence/#",
		}
		if emqx {
			names = append(names, "$delayed/0/vault")
			filters = append(filters, "$exclusive/vault")
		}

		for _, name := range names {
			door.MustSend(&mqtt.Publish{Topic: name, Payload: []byte("x"), QoS: 1, PacketID: 1})
			if ack, ok := door.MustNext().(*mqtt.Puback); !ok || !ack.Code.Failed() {
				t.Errorf("publish on %s: %+v", name, ack)
			}
		}
		door.Expect("PUBACK 87", kit.Atomic("vault=1"))
		for _, filter := range filters {
			door.Expect("SUBACK 87", subscribeTo(filter))
		}

		// A queue's own filter counts, and not the one that its worker names.
		door.MustSend(subscribeTo("$queue/jobs/$x"))
		if ack, ok := door.MustNext().(*mqtt.Suback); !ok || !ack.Codes[0].Failed() && !emqx {
			t.Errorf("joining with another filter: %+v", ack)
		}

		// Wildcards below a prefix may be granted, but deliver no copy of a denied message.
		for _, filter := range []string{"$sparkplug/#", "$sparkplug/+/#", "$election/#"} {
			door.MustSend(subscribeTo(filter))
			door.MustNext()
		}
		door.Subscribe("$x", 0)
		for _, name := range []string{"vault/open", birth, "$election/a/durable/b", "$x"} {
			expectPuback(t, other, name, mqtt.Success)
		}
		door.Expect(`PUBLISH $x ""`)
	}
}

func TestALaterUserOfANameGetsOnlyWhatItMayRead(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, cluster.Config{Nodes: 1})
	awaitFeature(t, c, level.Highest)
	node := c.Nodes[0]
	add := func(name, rule string) {
		operate(t, node, "user", "add", "--cluster", name, "secret")
		operate(t, node, "user", "permit", "--cluster", name, rule)
	}
	bob := mqtt.Connect{ClientID: "b", Username: "bob", Password: []byte("secret"), SessionExpiry: 3600}

	add("bob", "all #")
	first := kit.Connect(t, node.MQTT, bob)
	first.Subscribe("#", 1)
	operate(t, node, "user", "remove", "--cluster", "bob")
	expectExpelled(t, first)

	other := kit.Connect(t, node.MQTT, mqtt.Connect{CleanStart: true})
	expectPuback(t, other, "vault", mqtt.Success)
	expectPuback(t, other, "news", mqtt.Success)

	add("bob", "all news")
	kit.Connect(t, node.MQTT, bob).Expect(`PUBLISH news "" q1`)
}

func TestAReloadWarnsOfUsersThatPermissionsDoNotLimit(t *testing.T) {
	t.Parallel()
	_, hash := users.NewSecret()
	passwords := filepath.Join(t.TempDir(), "passwords")
	kit.Must(t, os.WriteFile(passwords, fmt.Appendf(nil, "ann:%s\n", hash), 0o600))
	c := cluster.New(t, cluster.Config{Nodes: 1, Files: map[string]string{
		"foxmq.toml": fmt.Sprintf("[[source]]\ntype = 'mosquitto'\npassword-file = %q", passwords),
	}})

	kit.Must(t, os.WriteFile(filepath.Join(c.Dir(), "permissions.toml"), []byte("default = 'deny'"), 0o600))
	awaitSaid(c.Nodes[0], "its users may do everything")
}
