package bridges_test

import (
	"fmt"
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// A broker that starts from an older file has the bridge's session, but not its later filters.
func TestAnOlderSessionGetsALaterFilterAgain(t *testing.T) {
	eachVersion(t, func(t *testing.T, version string) {
		const first = "{ from = 'first/#', retain = false }"
		h := newHouse(t, version, "in = ["+first+"]")
		w := watch(t, h.Addr(0), "#")
		retain(t, h.broker.Client, "first/stored=0")
		w.await("first/stored=0")

		h.apply(`[[bridge]]
			name = 'b'
			retry-max = '100ms'
			in = [%s, { from = 'later/#', retain = false }]
			mqtt = { url = 'mqtt://%s', version = %q, client-id = 'b' }`, first, h.broker.Addr, version)
		retain(t, h.broker.Client, "later/stored=0")
		w.await("later/stored=0")
		h.cut()

		// This client also takes what the bridge has not acknowledged, so that nothing is repeated.
		older := kit.Dial(t, h.broker.Direct, client.Options{
			Version: mqtt.V5, ClientID: "b", Resume: true, SessionExpiry: 3600,
		})
		kit.Must(t, older.Unsubscribe(kit.Context(t), "later/#"))
		older.Disconnect()

		firsts, laters := h.broker.Subscribes("first/#"), h.broker.Subscribes("later/#")
		w = watch(t, h.Addr(0), "#")
		h.broker.Start()
		kit.Await(t, "the subscription", func() bool { return h.broker.Subscribes("later/#") > laters })
		h.broker.Put("later/new", "1")
		w.await("later/new=1")

		if h.broker.Subscribes("first/#") > firsts {
			t.Error("a filter as old as the session was renewed, which can repeat its retained messages")
		}
		if w.counts()["later/stored=0"] > 0 {
			t.Error("a retained message came again")
		}
	})
}

// In MQTT 3.1.1 the broker answers each renewal with its retained messages. With the bridge bit, new
// ones that are published meanwhile look the same.
func TestALaterRuleRepeatsNoRetainedMessage(t *testing.T) {
	t.Parallel()
	for _, bit := range []bool{true, false} {
		t.Run(fmt.Sprint("bridge-bit=", bit), func(t *testing.T) {
			t.Parallel()
			renewALaterRule(t, bit)
		})
	}
}

func renewALaterRule(t *testing.T, bit bool) {
	const config = `[[bridge]]
		name = 'b'
		retry-max = '100ms'
		in = [{ from = 'first' }, %s]
		mqtt = { url = 'mqtt://%s', version = '3.1.1', client-id = 'b', bridge-bit = %t }`

	h := house{embed(t), remotes.Mosquitto(t)}
	w := watch(t, h.Addr(0), "#")
	retain(t, h.broker.Client, "first=0", "later/stored=0", "later/changed=0")
	h.apply(config, "", h.broker.Addr, bit)
	w.await("first=0")

	h.apply(config, "{ from = 'later/#', to = 'orders', retain = false }", h.broker.Addr, bit)
	w.await("orders=0")
	retain(t, h.broker.Client, "later/changed=1")
	w.await("orders=1")
	h.cut()

	// This client takes what the bridge has not acknowledged, since that may be repeated.
	drain := client.Options{Version: mqtt.V5, ClientID: "b", Resume: true, SessionExpiry: 3600}
	other := kit.Dial(t, h.broker.Direct, drain)
	kit.Must(t, other.Ping(kit.Context(t)))
	other.Disconnect()

	// Only the stored state can tell the restarted node what it has delivered.
	h.Stop(0)
	h.Restart(0)
	w = watch(t, h.Addr(0), "orders")
	subscribes := h.broker.Subscribes("later/#")
	h.broker.Start()
	kit.Await(t, "the renewal", func() bool { return h.broker.Subscribes("later/#") > subscribes })

	retain(t, h.broker.Client, "later/new=2")
	w.once("orders=2")
}
