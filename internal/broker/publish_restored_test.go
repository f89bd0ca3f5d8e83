package broker_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
)

func TestThePacketIDsOfAnOldBackupAreFree(t *testing.T) {
	var finished atomic.Bool
	caughtUp := sync.OnceValue(func() chan struct{} { return make(chan struct{}) }) // made in the bubble
	config := generous
	config.Level = func() uint64 { return level.First }
	config.CaughtUp = func() <-chan struct{} { return caughtUp() }
	config.BackupIndex = 3
	config.FinishRestore = func() { finished.Store(true) }

	play(t, config, func(k *kit) {
		msg := command.Message{Topic: "a", Payload: []byte("x"), QoS: 2}
		for i, cmd := range []command.Command{
			&command.Connect{Connection: 1, ClientID: "client", Expiry: 3600},
			&command.Publish{Connection: 1, PacketID: 1, Message: msg},
			&command.Publish{Connection: 1, PacketID: 2, Message: msg},
			&command.Connect{Connection: 2, ClientID: "later", Expiry: 3600},
			&command.Publish{Connection: 2, PacketID: 1, Message: msg},
		} {
			k.stream.from(1, uint64(i), cmd)
		}
		close(caughtUp())

		sub := k.join("sub", mqtt.V311)
		sub.subscribe("#")
		send := func(client string, id uint16, want ...string) {
			k.t.Helper()
			p := k.come(client, mqtt.V311)
			time.Sleep(time.Second) // a takeover waits for the older connection
			p.send(&mqtt.Publish{Topic: msg.Topic, Payload: msg.Payload, QoS: 2, PacketID: id, Dup: true})
			p.gets(present, fmt.Sprint("PUBREC #", id))
			sub.gets(want...)
		}

		// At this level, only the restored member knows.
		send("client", 1, `PUBLISH a "x" q2 #1`)
		send("client", 1)
		send("later", 1)
		if finished.Load() {
			k.t.Error("the restore is finished while an identifier is held")
		}

		k.stream.rise(k.t)
		time.Sleep(3 * time.Second)
		if !finished.Load() {
			k.t.Error("the restore is not finished")
		}
		send("client", 1)
		send("later", 1)
		send("client", 2, `PUBLISH a "x" q2 #2`)
	})
}
