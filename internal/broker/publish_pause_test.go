package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// playPaused runs a script with each version and QoS. The stream has no room, and the publisher has
// sent 50 readings, which is more than it may have in flight.
func playPaused(t *testing.T, script func(k *kit, p, collector *peer, qos byte)) {
	for _, v := range versions {
		for qos := range byte(2) {
			t.Run(fmt.Sprint(v, "/", qos), func(t *testing.T) {
				play(t, broker.Config{MaxInflight: 10, ConnectTimeout: time.Hour}, func(k *kit) {
					p := k.join("p", v, aliveFor(4), withWill("w"))
					collector := k.collector()
					k.stream.limit(0)
					p.upload(50, qos)
					script(k, p, collector, qos)
				})
			})
		}
	}
}

func TestAPausedPublisherGetsOneAnswerToEachPing(t *testing.T) {
	playPaused(t, func(k *kit, p, collector *peer, _ byte) {
		for range 10 {
			time.Sleep(3 * time.Second)
			p.getsPings(0)
			p.send(&mqtt.Pingreq{})
			time.Sleep(time.Second)
			p.getsPings(1)
		}

		k.stream.limit(1000)
		collector.gets(readings(50)...)
		p.getsPings(0)
		p.confirm()
	})
}

func TestAPausedPublishersAnsweredMessagesOutlastIt(t *testing.T) {
	playPaused(t, func(k *kit, p, collector *peer, _ byte) {
		p.confirm()
		p.hangUp()
		time.Sleep(time.Minute)

		k.stream.limit(1000)
		time.Sleep(time.Second)
		collector.gets(append(readings(50), `PUBLISH w "gone"`)...)
	})
}

func TestAPausedPublisherCanBeSentAway(t *testing.T) {
	playPaused(t, func(k *kit, p, collector *peer, _ byte) {
		p.confirm()
		k.broker.Dismiss(false)
		time.Sleep(time.Minute)
		if got := p.take(); len(got) == 0 || got[len(got)-1] != "closed" {
			k.t.Errorf("the publisher got %v", got)
		}
	})
}

// No single pause is long, but the PINGREQ is 20 s behind.
func TestAPublisherOnAnOverloadedNodeGetsItsAnswer(t *testing.T) {
	play(t, broker.Config{}, func(k *kit) {
		p := k.join("p", mqtt.V311, aliveFor(4))
		k.stream.limit(1)
		k.stream.set(func() { k.stream.pace = 100 * time.Millisecond })
		p.upload(200, 0)
		p.confirm()

		k.stream.set(func() { k.stream.pace = 0 })
		time.Sleep(time.Second)
		k.received(200)
	})
}

func TestAPublisherWithAFullBacklogGetsItsAnswer(t *testing.T) {
	play(t, broker.Config{MaxPacketSize: 1 << 10, ConnectTimeout: time.Hour}, func(k *kit) {
		p := k.join("p", mqtt.V5, aliveFor(4))
		k.stream.limit(0)
		for id := range uint16(5) {
			p.publish("a", strings.Repeat("x", 900), 1, id+1)
		}
		p.confirm()
		k.received(2)
	})
}
