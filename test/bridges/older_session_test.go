package bridges_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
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
		if version == "5" && w.counts()["later/stored=0"] > 0 {
			t.Error("a retained message came again")
		}
	})
}
