package broker_test

import (
	"fmt"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/mqtt"
)

func TestRefusalsAreLogged(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	users := newTown("alice", "secret")
	users.denied = []string{"no"}
	config := users.config()
	config.Log = zap.New(core)
	play(t, config, func(k *kit) {
		line := func(want string) {
			t.Helper()
			k.settle()
			got := ""
			for _, entry := range logs.TakeAll() {
				fields := entry.ContextMap()
				got += fmt.Sprintf("%s: %s %s", entry.Message, fields["client_id"], fields["user"])
				for _, key := range []string{"error", "topic", "filter"} {
					if fields[key] != nil {
						got += fmt.Sprintf(" %s=%s", key, fields[key])
					}
				}
			}
			if got != want {
				t.Errorf("the log says %q, want %q", got, want)
			}
		}
		login := func(name, user, password string, will *mqtt.Will) *peer {
			p := k.dial(name, mqtt.V5)
			p.send(&mqtt.Connect{
				Version:     mqtt.V5,
				CleanStart:  true,
				ClientID:    name,
				Username:    user,
				HasUsername: true,
				HasPassword: true,
				Password:    []byte(password),
				Will:        will,
			})
			return p
		}
		login("a", "alice", "wrong", nil)
		line("connection refused: a alice error=bad user name or password")
		login("b", "eve", "secret", nil)
		line("connection refused: b eve error=bad user name or password")
		login("c", "alice", "secret", &mqtt.Will{Topic: "no"})
		line("connection refused: c alice error=not authorized: the will's topic is not permitted")
		p := login("d", "alice", "secret", nil)
		line("")
		p.send(&mqtt.Publish{Topic: "no"})
		line("publish denied, the topic is not permitted: d alice topic=no")
		p.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "no"}}})
		line("subscription denied, the topic is not permitted: d alice filter=no")
		k.dial("a health check", mqtt.V5).hangUp()
		line("")
	})
}
