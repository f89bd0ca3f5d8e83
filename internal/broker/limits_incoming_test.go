package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/mqtt"
)

const incomingPool, longestPacket = 32 << 20, 512 << 10

func smallIncoming() broker.Config {
	config := eveAndBob()
	config.MaxIncomingBytes, config.MaxPacketSize = incomingPool, longestPacket
	return config
}

// Eve's clients would hold three times the pool in each way.
func TestAGreedyUserLeavesRoomForLongPackets(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	const clients = 3 * incomingPool / longestPacket
	long := &mqtt.Publish{Topic: "eve", Payload: make([]byte, longestPacket-100)}
	for name, way := range map[string]func(p *peer){
		"unfinished packets": func(p *peer) { p.raw(long.Append(nil, mqtt.V5)[:longestPacket/2]...) },
		"waiting packets":    func(p *peer) { p.send(long) },
		"long packets in backlogs": func(p *peer) {
			p.send(&mqtt.Publish{Topic: "eve", Payload: long.Payload, QoS: 1, PacketID: 1})
		},
		"short packets in backlogs": func(p *peer) {
			for id := range uint16(longestPacket / 8000) {
				p.send(&mqtt.Publish{Topic: "eve", Payload: long.Payload[:8000], QoS: 1, PacketID: id + 1})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, smallIncoming(), func(k *kit) {
				bob := k.join("bob", mqtt.V5, asBob)
				for i := range clients {
					k.join(fmt.Sprint(i), mqtt.V5, asEve)
				}
				k.stream.freeze()
				k.stream.limit(0)
				for _, p := range k.peers[1:] {
					way(p)
					k.settle()
				}
				if held := k.holds("eve", quota.PoolIncomingBytes); held < incomingPool/4*3 || held > incomingPool/8*7 {
					t.Errorf("Eve holds %d bytes", held)
				}
				bob.publish("bob", strings.Repeat("x", 300_000), 1, 1)
				if held := k.holds("bob", quota.PoolIncomingBytes); held == 0 {
					t.Error("Bob's packet was not read")
				}
				k.stream.limit(1000)
				k.stream.resume()
				bob.gets("PUBACK #1")
				for _, p := range k.peers[2:] {
					p.hangUp()
				}
				time.Sleep(time.Second)
				k.join("0", mqtt.V5, asEve)
				if eve, bob := k.holds("eve", quota.PoolIncomingBytes),
					k.holds("bob", quota.PoolIncomingBytes); eve != 0 || bob != 0 {
					t.Errorf("in the end Eve holds %d bytes, Bob %d", eve, bob)
				}
			})
		})
	}
}

// More long packets than fit are all received, one after the other. Only one that waits too long
// ends its connection.
func TestLongPacketsWaitForRoom(t *testing.T) {
	const clients = 2 * incomingPool / longestPacket
	long := (&mqtt.Publish{Topic: "eve", Payload: make([]byte, longestPacket-100), QoS: 1, PacketID: 1}).Append(nil,
		mqtt.V5)
	play(t, smallIncoming(), func(k *kit) {
		send := func(part []byte) {
			for _, p := range k.peers {
				p.raw(part...)
				k.settle()
			}
		}
		for i := range clients {
			k.join(fmt.Sprint(i), mqtt.V5, asEve)
		}
		send(long[:100_000])
		send(long[100_000:])
		time.Sleep(time.Second)
		for _, p := range k.peers {
			p.gets("PUBACK #1")
		}
		send(long[:200_000])
		time.Sleep(time.Minute)
		k.peers[0].gets()
		k.peers[clients-1].gets("DISCONNECT 97", "closed")
		k.expectRefusals(quota.PoolIncomingBytes)
	})
}

func TestAReceivedPacketCountsOnlyItsLength(t *testing.T) {
	const clients, size = 200, 100_000
	play(t, smallIncoming(), func(k *kit) {
		for i := range clients {
			k.join(fmt.Sprint(i), mqtt.V5, asEve)
		}
		k.stream.freeze()
		k.stream.limit(0)
		for _, p := range k.peers {
			p.publish("eve", strings.Repeat("x", size), 0, 0)
			k.settle()
		}
		held, read := k.holds("eve", quota.PoolIncomingBytes), k.broker.Stats().BytesReceived
		if held > clients*(size+100) || read < clients*size {
			t.Errorf("%d bytes are counted, %d were read", held, read)
		}
	})
}

func TestLongConnectsLeaveRoomForUsers(t *testing.T) {
	play(t, smallIncoming(), func(k *kit) {
		bob := k.join("bob", mqtt.V5, asBob)
		for range 2 * incomingPool / longestPacket {
			k.dial("stranger", mqtt.V5).raw(append([]byte{0x10, 0x80, 0x80, 0x1f}, make([]byte, 200_000)...)...)
			k.settle()
		}
		if read := k.broker.Stats().BytesReceived; read > incomingPool/8*7 {
			t.Errorf("%d bytes were read", read)
		}
		bob.publish("bob", strings.Repeat("x", 300_000), 1, 1)
		bob.gets("PUBACK #1")
	})
}
