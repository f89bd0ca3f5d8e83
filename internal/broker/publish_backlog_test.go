package broker_test

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

func TestSlowNodeRefusesNoPublish(t *testing.T) {
	for name, then := range map[string]func(*kit, *peer){
		"room": func(k *kit, p *peer) {
			k.stream.set(func() { k.stream.slow = false })
			p.gets("PUBACK #1")
		},
		"ordering stops": func(k *kit, _ *peer) {
			time.Sleep(10 * time.Second)
			if k.broker.Stats().RefusedPublishes != 1 {
				k.t.Error("the publish still waits")
			}
		},
		"client leaves": func(k *kit, p *peer) {
			p.hangUp()
			k.connections(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, usual, func(k *kit) {
				p := k.join("heavy", mqtt.V5)
				k.stream.set(func() { k.stream.slow = true })
				p.publish("a", "x", 1, 1)
				for range 15 {
					_ = k.stream.TrySubmit(fair.Key{}, &replica.Tick{}, replica.Token{})
					time.Sleep(2 * time.Second)
				}

				p.gets()
				then(k, p)
			})
		})
	}
}

func TestPublishAsDoesNotDelayTheNodesCommands(t *testing.T) {
	play(t, usual, func(k *kit) {
		k.join("c", mqtt.V5)
		_, err := k.broker.PublishAs(k.t.Context(), "c", replica.Message{Topic: "t"})
		if err != nil || k.stream.lastKey == (fair.Key{}) {
			k.t.Errorf("submitted from %v: %v", k.stream.lastKey, err)
		}
	})
}
