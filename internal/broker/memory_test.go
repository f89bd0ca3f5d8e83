package broker_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/mqtt"
)

func TestCountedBytesBoundTheHeap(t *testing.T) {
	if testing.Short() {
		t.Skip("the race detector, with which the short tests are run, takes memory of its own")
	}
	subscribe := func(tail string) func(p, _ *peer, i int) {
		return func(p, _ *peer, i int) {
			p.ask(1, mqtt.Subscription{Filter: fmt.Sprint(i, tail)})
			p.gets("SUBACK #1 00")
		}
	}
	publish := func(size int) func(_, p *peer, i int) {
		return func(_, p *peer, i int) {
			p.publish(fmt.Sprint("deaf/", i), strings.Repeat("x", size), 0, 0)
			p.kit.settle()
		}
	}
	for name, add := range map[string]func(subscriber, publisher *peer, i int){
		"short filters":  subscribe(""),
		"deep filters":   subscribe("/a/+/b/+/c/#"),
		"long filters":   subscribe(strings.Repeat("x", 1000)),
		"short messages": publish(1),
		"messages":       publish(600),
	} {
		play(t, eveAndBob(), func(k *kit) {
			subscriber := k.join("sub", mqtt.V5, asEve)
			publisher := k.join("pub", mqtt.V5, asEve)
			deaf := k.join("deaf", mqtt.V5, asEve)
			deaf.subscribe("deaf/#")
			deaf.set(func() { deaf.deaf = true })
			before := memory()
			for i := range 5000 {
				add(subscriber, publisher, i)
			}
			counted, used := k.holds("eve", quota.PoolSubscriptionBytes)+k.broker.Stats().QueuedBytes, memory()-before
			t.Logf("%s: %.2f bytes for each that is counted", name, float64(used)/float64(counted))
			if used > 2*counted {
				t.Errorf("%s: %d bytes are counted, %d in use", name, counted, used)
			}
		})
	}
}
