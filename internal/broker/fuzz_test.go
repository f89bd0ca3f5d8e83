package broker_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// fuzzed is a broker whose every limit can be reached by a few bytes.
var fuzzed = broker.Config{
	MaxPacketSize: 1 << 16, MaxQueuedMessages: 100, MaxQueuedBytes: 1 << 16, MaxInflight: 4, SendMaximum: 4,
	MaxTopicAliases: 3, MaxSubscriptions: 5, SysInterval: 10 * time.Second, StallDispatchLocal: true,
	MaxSessionExpiry: time.Hour,
}

// FuzzClient throws bytes at a broker, as a connection's first and as those of a client that is
// connected, with a session that lasts and one that does not, with a quorum and without. The
// connection may end or go on; another client must be served, and when both have gone nothing may
// be left behind: neither a connection in the state, nor a goroutine, which the bubble of play
// would notice. Each input is tried at the first machine level and at level.Highest. The broker
// must never submit a command that the machine finds invalid.
func FuzzClient(f *testing.F) {
	for _, packets := range append(fuzzSeeds(), agreementSeeds()...) {
		var b []byte
		for _, p := range packets {
			b = p.Append(b, mqtt.V5)
		}
		for how := range byte(8) {
			f.Add(how, byte(2), b)
		}
		f.Add(byte(8|1), byte(2), b)       // without EMQX's topics, which hide queues
		f.Add(byte(32|16|8|1), byte(2), b) // also with unordered topics, and slowed so that the node reads ahead
	}
	f.Fuzz(func(t *testing.T, how, version byte, input []byte) {
		script := func(k *kit) {
			_ = k.stream.Do(k.broker.Restored)
			if how&16 != 0 && k.hasLevel(level.Unordered) {
				k.setUnordered("k", "a/#")
			}
			p := k.dial("fuzz", []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5}[version%3])
			if how&1 != 0 {
				p.connect(func(c *mqtt.Connect) {
					c.TopicAliasMaximum, c.MaximumPacketSize = 2, 1<<12
					if how&4 != 0 {
						c.CleanStart, c.SessionExpiry = false, 600
					}
				})
				k.settle()
			}
			if how&2 != 0 {
				k.stream.stall()
			}
			p.raw(input...)
			k.settle()
			k.stream.resume()
			k.servesAnother()
			time.Sleep(time.Minute)
			p.hangUp()
			k.connections(0)
			_ = k.stream.Do(func(*replica.Machine) {
				if k.stream.invalid > 0 {
					k.t.Errorf("the broker has submitted %d invalid commands", k.stream.invalid)
				}
			})
		}
		play(t, fuzzed, script)
		config := withQueues(fuzzed)
		config.EMQXTopics = how&8 == 0
		if how&32 != 0 && len(input) < 500 { // a longer input could outlast the script
			config.MaxPublishRate = 2
		}
		config.Hooks.Auth = func(context.Context, *broker.Attempt) (*broker.Grant, error) {
			return &broker.Grant{}, nil
		}
		playAgreement(t, config, script)
	})
}

func (k *kit) hasLevel(least uint64) (has bool) {
	_ = k.stream.Do(func(m *replica.Machine) { has = m.Level() >= least })
	return has
}

// servesAnother lets a client come, get what it publishes, and leave.
func (k *kit) servesAnother() {
	k.t.Helper()
	p := k.dial("witness", mqtt.V5)
	p.connect()
	p.ask(1, mqtt.Subscription{Filter: "served"})
	p.publish("served", "yes", 0, 0)
	time.Sleep(time.Second) // it may have to take over from the other client
	if got := p.take(); !slices.Contains(got, `PUBLISH served "yes"`) {
		k.t.Fatalf("another client got %q", got)
	}
	p.send(&mqtt.Disconnect{})
	k.settle()
}

func fuzzSeeds() [][]mqtt.Packet {
	text := []byte{1, 1} // payload format indicator
	will := &mqtt.Will{Topic: "served", QoS: 2, Retain: true}
	return [][]mqtt.Packet{
		{&mqtt.Connect{Version: mqtt.V5, ClientID: "x", Will: will}},
		{&mqtt.Connect{Version: mqtt.V5, TopicAliasMaximum: 9, AuthMethod: "m"}},
		{&mqtt.Connect{Version: mqtt.V311, ClientID: "witness"}},
		{&mqtt.Connect{Version: mqtt.V31, ClientID: "x", CleanStart: true}, &mqtt.Pingreq{}},
		{
			&mqtt.Subscribe{PacketID: 1, SubscriptionID: 9, Subscriptions: []mqtt.Subscription{{Filter: "#", QoS: 2}}},
			&mqtt.Publish{Topic: "a/b/c", QoS: 2, PacketID: 5, Retain: true, HasExpiry: true, Expiry: 3, TopicAlias: 1},
			&mqtt.Pubrel{PacketID: 5},
			&mqtt.Publish{TopicAlias: 1, QoS: 1, PacketID: 6, Payload: []byte("x"), Forward: text},
			&mqtt.Puback{PacketID: 1}, &mqtt.Pubrec{PacketID: 1}, &mqtt.Pubcomp{PacketID: 1},
			&mqtt.Unsubscribe{PacketID: 2, Filters: []string{"#"}},
			&mqtt.Pingreq{}, &mqtt.Disconnect{Code: mqtt.DisconnectWithWill},
		},
		{
			&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
				{Filter: "$SYS/#"}, {Filter: "$share/g/a"}, {Filter: "+/b", NoLocal: true, RetainHandling: 1},
			}},
			&mqtt.Publish{Topic: "a/b", Payload: []byte{0xff}, Forward: text},
		},
		{
			&mqtt.Publish{Topic: "$SYS/x", QoS: 1, PacketID: 1},
			&mqtt.Auth{Code: mqtt.ReAuthenticate, AuthMethod: "m"},
		},
	}
}

// agreementSeeds use the topics and user properties that the broker interprets.
func agreementSeeds() [][]mqtt.Packet {
	pub := func(topic string, properties ...string) mqtt.Packet {
		return &mqtt.Publish{
			Topic: topic, Payload: []byte("x"), QoS: 1, PacketID: 1, Retain: true, Forward: saying(properties...),
		}
	}
	sub := func(filter string, properties ...string) mqtt.Packet {
		return &mqtt.Subscribe{
			PacketID:       2,
			Subscriptions:  []mqtt.Subscription{{Filter: filter, QoS: 1}},
			UserProperties: saying(properties...),
		}
	}
	will := &mqtt.Will{Topic: "$delayed/5/w", Retain: true, Forward: saying("if=mine", "timer=n")}
	return [][]mqtt.Packet{
		{&mqtt.Connect{Version: mqtt.V5, ClientID: "x", Will: will}},
		{
			&mqtt.Connect{Version: mqtt.V5, ClientID: "x", AuthMethod: "m"},
			&mqtt.Auth{Code: mqtt.ReAuthenticate, AuthMethod: "m"},
		},
		{
			sub("$foxmq/result"),
			pub("$foxmq/first/k", "once=id", "reply=1"),
			pub("k", "if=mine", "if=4.1 k", "if=absent a b"),
		},
		{sub("$foxmq/claim/n", "lease=1.5s"), sub("$foxmq/holder/#"), pub("k", "if=claim 1 n")},
		{
			pub("k", "delay=1m30s", "timer=n"),
			pub("k", "cancel=n"),
			pub("$foxmq/delay/5/$to/fuzz"),
			pub("k", "at=2000-01-01T00:00:09Z"),
		},
		{pub("k"), sub("#", "snapshot=1", "sender=1", "order=1"), sub("$foxmq/presence/#")},
		{pub("k", "until=connection"), pub("k", "until=1.5s"), pub("$foxmq/until/session/k")},
		{&mqtt.Publish{
			Topic: "$foxmq/atomic", QoS: 1, PacketID: 1,
			Payload: []byte(`{"messages":[{"topic":"k","payload":"x","retain":true},{"topic":"l","payload":"y"}]}`),
		}},
		{sub("$queue/q/k", "queue-backoff=1s", "queue-ack-deadline=2s"), pub("k")},
		{
			sub("$share/foxmq-by-client.g/k"), sub("$queue/q/a", "keep-jobs=1"),
			&mqtt.Publish{Topic: "k", HasExpiry: true, Expiry: 1, Forward: saying("unordered=1")},
			&mqtt.Publish{Topic: "k"}, pub("a"), &mqtt.Pingreq{}, pub("k"), &mqtt.Disconnect{},
		},
		{sub("$exclusive/k"), sub("$SYS/brokers/#"), pub("$delayed/946684809/k")},
		{sub("$queue/q/k", "queue-max-attempts=3"), sub("k", "from=1.2", "time=2000-01-01T00:00:00Z", "progress=1")},
	}
}
