package broker_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
)

func TestAnotherUserCannotTakeABoundClientID(t *testing.T) {
	const secret = "a name that is its own password"
	config := newTown("bob", "b", "eve", "e", secret, secret).config()
	config.BindClientIDs = true
	config.NamesUsers = func() bool { return true }
	config.Level = func() uint64 { return level.Highest }
	play(t, config, func(k *kit) {
		k.stream.rise(k.t)
		intrude := func(id string) {
			eve := k.dial(id, mqtt.V5)
			eve.connect(as("eve", "e"))
			eve.gets("CONNACK 85", "closed")
		}
		sleeper := k.begin("sleeper", mqtt.V5, as("bob", "b"))
		sleeper.hangUp()
		ordered := k.join("ordered", mqtt.V5, as("bob", "b"))
		intrude("sleeper")
		intrude("ordered")

		k.stream.stall()
		unordered := k.join("unordered", mqtt.V5, as("bob", "b"))
		for _, id := range []string{"sleeper", "ordered", "unordered"} {
			intrude(id)
		}
		for range 2 { // the machine knows such a user by an alias
			k.join("hidden", mqtt.V5, as(secret, secret))
		}
		k.stream.resume()
		ordered.gets()
		unordered.gets()
		k.come("sleeper", mqtt.V5, as("bob", "b")).gets(present)
	})
}
