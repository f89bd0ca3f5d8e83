package restore

import (
	"encoding/json"
	"testing"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// claim connects a client to node 0, and puts it in line for the name x.
func (o operator) claim(id string) *kit.Raw {
	o.t.Helper()
	c := kit.Connect(o.t, o.Nodes[0].MQTT, mqtt.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true})
	c.Expect("SUBACK 00", &mqtt.Subscribe{
		PacketID:       1,
		Subscriptions:  []mqtt.Subscription{{Filter: "$foxmq/claim/x"}},
		UserProperties: mqtt.UserProperties(nil).Add("foxmq-lease", "1ms"),
	})
	return c
}

// awaitToken waits until the client holds its name, and returns the token.
func (o operator) awaitToken(c *kit.Raw) uint64 {
	o.t.Helper()
	var notice broker.ClaimNotice
	for notice.State != "held" {
		if err := json.Unmarshal(c.Expect("PUBLISH").(*mqtt.Publish).Payload, &notice); err != nil {
			o.t.Fatal(err)
		}
	}
	return notice.Token
}

// The backup has a holder and a waiting client, whose connections are long gone. It does not have
// the last token.
func TestClaimsAndPresenceAfterARestore(t *testing.T) {
	old := operator{cluster.Start(t, 1), t}
	first, second := old.claim("first"), old.claim("second")
	old.awaitToken(first)
	file, _ := old.backup()
	first.Close()
	last := old.awaitToken(second)
	old.Kill(0)

	other := unstarted(t, 1)
	old.restore(0, file)
	other.restore(0, file, "--new-cluster")
	old.startAll()
	other.startAll()
	for name, o := range map[string]operator{"the same cluster": old, "a new cluster": other} {
		o.awaitAll()
		c := o.claim("third")
		if token := o.awaitToken(c); token <= last {
			t.Errorf("%s: token %d follows %d", name, token, last)
		}
		c.Subscribe("$foxmq/presence/+", 0)

		// The others would sort before it.
		if m := c.Expect("PUBLISH").(*mqtt.Publish); m.Topic != "$foxmq/presence/third" {
			t.Errorf("%s: %s is present", name, m.Topic)
		}
	}
}
