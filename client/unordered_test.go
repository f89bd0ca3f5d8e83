package client_test

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
)

func TestUnorderedMessagesComeWithoutPlaceOrGap(t *testing.T) {
	eachKind(t, testUnorderedMessagesComeWithoutPlaceOrGap)
}

func testUnorderedMessagesComeWithoutPlaceOrGap(t *testing.T, k kind) {
	cluster := foxmqtest.Start(t, 1, admitUsers, func(o *foxmq.Options) { o.KeepStream = "1h,1MiB" })
	if err := cluster.Server(0).SetUnordered(kit.Context(t), "#"); err != nil {
		t.Fatal(err)
	}

	c := program{k.client(t, cluster, 0, "program")}
	plain, durable, past := make(inbox, 4), make(inbox, 4), make(inbox, 4)
	c.mustSubscribe(t, "pose", plain.handle)
	c.mustSubscribe(t, "pose", durable.handle, client.Durable("d"))
	c.mustSubscribe(t, "pose", past.handle, client.From(0))

	robot := kit.Dial(t, cluster.Addr(0), mqttclient.Options{})
	mark := []client.Property{{Name: "foxmq-unordered", Value: "1"}}
	for range 2 {
		kit.Publish(t, robot, "pose", "same", 0, false)
		for _, in := range []inbox{plain, durable} {
			if m := in.expect(t, "same"); m.Index != 0 || m.Gap || m.Again || !slices.Equal(m.Properties, mark) {
				t.Errorf("the unordered message is %+v", m)
			}
		}
	}

	// A program's own message is ordered, even at QoS 0 and with the properties of one that was not.
	own := client.Message{Topic: "pose", Payload: []byte("own"), Properties: mark}
	if _, err := c.Publish(kit.Context(t), own); err != nil {
		t.Fatal(err)
	}
	for _, in := range []inbox{plain, durable, past} {
		if m := in.expect(t, "own"); m.Index == 0 || m.Gap || len(m.Properties) > 0 {
			t.Errorf("the ordered message is %+v", m)
		}
	}
}
