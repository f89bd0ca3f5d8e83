package broker_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	nodememory "github.com/foxmq/foxmq/internal/util/memory"
)

// The state is far from its bound here, as on a node with less memory than the others.
func TestShortNodeBoundsTheWillsOfResumedSessions(t *testing.T) {
	const devices = 1000
	will := func(c *mqtt.Connect) { c.Will = &mqtt.Will{Topic: "w", Payload: make([]byte, 1700), Delay: 3000} }
	play(t, generous, func(k *kit) {
		for i := range devices + 1 {
			k.begin(fmt.Sprint(i), mqtt.V5).hangUp()
		}
		k.broker.SetPressure(nodememory.Short)

		resume := func(device int, change func(*mqtt.Connect)) *peer {
			p := k.come(fmt.Sprint(device), mqtt.V5, change)
			time.Sleep(time.Second) // the broker spaces out the ends of many connections
			return p
		}

		refused := false
		for i := 0; i < devices && !refused; i++ {
			p := resume(i, will)
			refused = slices.Contains(p.take(), "CONNACK 97")
			p.hangUp()
		}
		if !refused {
			t.Error("all wills are accepted")
		}

		resume(devices, withWill("w")).gets(present)
		resume(0, will).gets(present)
	})
}

func TestShortNodeKeepsRoomForTheLargeWillOfAClientThatMakesRoom(t *testing.T) {
	const devices = 400
	will := func(c *mqtt.Connect) { c.Will = &mqtt.Will{Topic: "w", Payload: make([]byte, 5000)} }
	play(t, generous, func(k *kit) {
		k.stream.rise(t)
		k.leaveBacklog(100, 1)
		for i := range devices {
			k.begin(fmt.Sprint(i), mqtt.V5).hangUp()
		}
		time.Sleep(time.Second)
		k.broker.SetPressure(nodememory.Short)
		resumes := func(id string) bool { return slices.Contains(k.come(id, mqtt.V5, will).take(), present) }

		idle := 0
		for idle < devices && resumes(fmt.Sprint(idle)) {
			idle++
		}
		if idle < devices/2 || idle == devices {
			t.Errorf("%d of %d idle devices are accepted", idle, devices)
		}
		if !resumes("client") {
			t.Error("the client with a backlog is refused")
		}
	})
}
