package broker_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/users"
	nodememory "github.com/foxmq/foxmq/internal/util/memory"
)

const deviceAddress = "192.0.2.7"

// returning is a client that comes back and does the same again. Its ID is "device".
type returning struct {
	listener broker.Listener // accepts it; may be nil
	config   broker.Config
	limits   func(*limit.Limits)
	history  bool
	only     mqtt.Version // 0: MQTT 3.1.1 and 5

	prepare func(*kit)          // runs once
	connect func(*mqtt.Connect) // changes its CONNECT
	instead func(*peer)         // replaces its CONNECT
	then    func(*peer)         // follows its CONNECT

	unnamed bool   // the node cannot know its ID
	detail  string // a part of the loop's detail
}

var refusedClients = map[*cause.Cause]returning{
	cause.NoConnect: {instead: waits(11 * time.Second), unnamed: true},
	cause.NotMQTT:   {instead: func(p *peer) { p.raw(0x16, 3, 1, 2, 0) }, unnamed: true},
	cause.Version:   {instead: connectWithByte(8, 2), only: mqtt.V311},
	cause.Malformed: {instead: connectWithByte(9, 3), detail: "CONNECT: the reserved connect flag"},
	cause.ClientID: {
		connect: func(c *mqtt.Connect) { c.ClientID, c.CleanStart = "", false }, only: mqtt.V311, unnamed: true,
	},
	cause.ClientIDBound: {
		config:  broker.Config{BindClientIDs: true, NamesUsers: yes, Hooks: grantsAll(broker.Grant{}).Hooks},
		prepare: func(k *kit) { k.begin("device", mqtt.V311, as("alice", "")) },
		connect: as("bob", ""),
	},
	cause.Anonymous: {config: broker.Config{Logins: &fakeLogins{passwords: nobody{}}}},
	cause.BadLogin:  {connect: as("bob", "wrong")},
	cause.LoginUnavailable: {
		config: asking(func(context.Context, *broker.Attempt) (*broker.Grant, error) { return nil, broker.ErrBusy }),
	},
	cause.AuthMethod: {connect: func(c *mqtt.Connect) { c.AuthMethod = "PLAIN" }, only: mqtt.V5},
	cause.Barred: {
		config: broker.Config{Logins: &fakeLogins{access: denyAll}},
	},
	cause.Banned:       {prepare: func(k *kit) { k.ban(target(command.BanClient, "device"), 0) }},
	cause.LoginRevoked: {config: grantsAll(broker.Grant{Login: revokedLogin{}})},
	cause.WillDenied:   {config: mayOnlyRead, connect: withWill("w"), detail: `topic "w"`},
	cause.TrustConnect: {prepare: func(k *kit) { k.agree(robotScope()) }, detail: "no scope"},
	cause.WillInvalid:  {connect: withWill("w/#")},
	cause.NodeFull:     {config: broker.Config{MaxConnections: 1}, prepare: anotherStays, unnamed: true},
	cause.ListenerFull: {
		listener: namedListener{"small", 1}, unnamed: true,
		prepare: func(k *kit) {
			k.listener = namedListener{"small", 1}
			anotherStays(k)
		},
	},
	cause.UserFull: {
		config:  broker.Config{MaxConnectionsPerUser: 1, Hooks: grantsAll(broker.Grant{User: "bob"}).Hooks},
		prepare: anotherStays,
	},
	cause.ClusterFull: {limits: func(l *limit.Limits) { l.Connections = 1 }, prepare: anotherStays},
	cause.Memory:      {prepare: func(k *kit) { k.broker.SetPressure(nodememory.Short) }, connect: for1h},
	cause.NotReady:    {config: broker.Config{Admits: func(bool) bool { return false }}},
	cause.NotOrdered:  {prepare: func(k *kit) { k.stream.stall() }, connect: for1h, then: waits(11 * time.Second)},
	cause.Redirected:  {config: broker.Config{Redirect: noReference}},

	cause.LoginExpired: {
		config: grantsOneSecond, prepare: func(k *kit) { k.stream.freeze() }, then: waits(2 * time.Second),
	},
	cause.AnswerTooLarge: {connect: func(c *mqtt.Connect) { c.MaximumPacketSize = 6 }, only: mqtt.V5},
}

var closedSenders = map[*cause.Cause]returning{
	cause.Malformed: {then: func(p *peer) { p.raw(0xc1, 0) }, detail: "PINGREQ"},
	cause.Protocol:  {then: func(p *peer) { p.connect() }, detail: "unexpected connect"},
	cause.PacketTooLarge: {
		config: broker.Config{MaxPacketSize: 1000}, then: sendsTo("a", 2000), detail: "PUBLISH: over 1000 bytes",
	},
	cause.PayloadTooLarge: {config: broker.Config{MaxPayloadSize: 10}, then: sendsTo("a", 11), only: mqtt.V311},
	cause.PayloadFormat: {
		then: sendsPacket(&mqtt.Publish{Topic: "a", Payload: []byte{0xff}, Forward: []byte{1, 1}}), only: mqtt.V5,
	},
	cause.Topic:      {config: broker.Config{MaxTopicLevels: 2}, then: sendsTo("a/b/c", 1), detail: `"a/b/c"`},
	cause.UnsafeText: {config: broker.Config{StrictText: true}, then: sendsTo("a\r", 1), only: mqtt.V311},
	cause.TopicAlias: {then: sendsPacket(&mqtt.Publish{TopicAlias: 1}), only: mqtt.V5},
	cause.TooManyFilters: {then: func(p *peer) {
		p.send(&mqtt.Unsubscribe{PacketID: 1, Filters: slices.Repeat([]string{"a"}, 70_000)})
	}, only: mqtt.V5},
	cause.PublishDenied: {config: mayOnlyRead, then: sendsTo("tele/x", 1), only: mqtt.V311, detail: `"tele/x"`},
	cause.TrustPublish: {
		prepare: func(k *kit) { k.agree(deviceScope) }, then: sendsTo("tele/x", 1), only: mqtt.V311, detail: `"tele/x"`,
	},
	cause.HookRefused: {
		config: withPublishHook(func() error { return errors.New("no") }), then: sendsTo("a", 1), only: mqtt.V311,
	},
	cause.Hook:        {config: withPublishHook(func() error { panic("bug") }), then: sendsTo("a", 1)},
	cause.Bug:         {config: broker.Config{Admit: admitsAllBut("a")}, then: sendsTo("a", 1)},
	cause.Instruction: {then: sendsTo("$foxmq/delay/soon/a", 1), detail: "SECONDS"},
	cause.PublishNoRoom: {only: mqtt.V311, then: func(p *peer) {
		p.kit.loseNext()
		p.publish("a", "x", 1, 1)
	}},
	cause.BridgeFull: {then: sendsTo("a", 1), config: broker.Config{
		Admit: func(*command.Message) (mqtt.ReasonCode, bool) { return mqtt.QuotaExceeded, false },
	}},
	cause.TooFast: {config: broker.Config{MaxPublishRate: 1}, then: func(p *peer) {
		for range 100 {
			p.publish("a", "x", 0, 0)
		}
		time.Sleep(62 * time.Second)
	}},
	cause.ReceiveMaximum: {config: broker.Config{MaxInflight: 1}, only: mqtt.V5, then: func(p *peer) {
		p.publish("a", "x", 2, 1)
		p.kit.settle()
		p.publish("a", "x", 2, 2)
	}},
	cause.IncomingFull: {
		config: smallIncoming(), only: mqtt.V5, connect: asEve,
		prepare: func(k *kit) {
			for i := range 2 * incomingPool / longestPacket {
				beginsLongPacket(k.join(fmt.Sprint(i), mqtt.V311, asEve, withoutKeepAlive))
			}
		},
		then: func(p *peer) {
			beginsLongPacket(p)
			time.Sleep(31 * time.Second)
		},
	},
	cause.KeepAlive: {then: waits(91 * time.Second), detail: "60 s"},
	cause.TakenOver: {then: func(p *peer) { p.kit.join("device", mqtt.V311).hangUp() }},
	cause.Busy: {connect: for1h, then: func(p *peer) {
		p.kit.loseNext()
		p.ask(1, mqtt.Subscription{Filter: "a"})
	}},
}

var closedReceivers = map[*cause.Cause]returning{
	cause.QueueFull: {config: broker.Config{SendMaximum: 1, MaxQueuedMessages: 2}, then: ignoresMessages("a", 5)},
	cause.SessionFull: {limits: func(l *limit.Limits) { l.Queue = 2 }, connect: for1h, then: func(p *peer) {
		ignoresMessages("a", 5)(p)
		time.Sleep(40 * time.Second) // a resumed session gets time to make room
	}},
	cause.WriteTimeout: {config: broker.Config{WriteTimeout: time.Second}, then: func(p *peer) {
		p.set(func() { p.deaf = true })
		ignoresMessages("a", 1)(p)
		time.Sleep(5 * time.Second)
	}},
	cause.AckDeadline: {only: mqtt.V5, detail: "jobs", then: func(p *peer) {
		p.askForJobs("$queue/jobs/a", "foxmq-queue-ack-deadline=1")
		ignoresMessages("other", 1)(p)
		p.kit.run(3 * time.Second)
	}},
	cause.History: {
		prepare: func(k *kit) { k.leaveReader() },
		connect: func(c *mqtt.Connect) {
			for1h(c)
			c.ClientID = "client"
		},
		then: waits(5 * time.Second),
	},
	cause.Backlog: {
		prepare: func(k *kit) { k.leaveInHistory(false) },
		connect: func(c *mqtt.Connect) {
			for1h(c)
			c.ClientID = "client"
		},
		then: waits(5 * time.Second),
	},
	cause.SubscriptionsFull: {
		config: broker.Config{MaxSubscriptionBytes: 4000}, history: true, only: mqtt.V5,
		then: func(p *peer) {
			request := &mqtt.Subscribe{PacketID: 1, UserProperties: mqtt.UserProperties{}.Add("foxmq-from", "1")}
			for i := range 100 {
				request.Subscriptions = append(request.Subscriptions, mqtt.Subscription{Filter: fmt.Sprint(i)})
			}
			p.send(request)
			time.Sleep(time.Second)
		},
	},
	cause.HangsUp:     {connect: for1h, then: ignoresMessages("a", 1), detail: `1 bytes, topic "a"`},
	cause.ClientError: {then: sendsPacket(&mqtt.Disconnect{Code: mqtt.MalformedPacket}), only: mqtt.V5},
}

var closedOthers = map[*cause.Cause]returning{
	cause.LoginExpired: {config: grantsOneSecond, then: waits(2 * time.Second)},
	cause.Operator:     {then: func(p *peer) { _ = p.kit.broker.Disconnect(context.Background(), "device") }},
	cause.Stopping:     {then: func(p *peer) { p.kit.broker.Dismiss(false) }},
	cause.Transport:    {then: func(p *peer) { p.raw([]byte(textFrame)...) }, detail: "not binary"},
	cause.HangsUp: {
		prepare: func(k *kit) { k.join("other", mqtt.V311).store("a", "x", 1) },
		then:    ignoresMessages("a", 0), detail: "retained",
	},
	cause.TrustChanged: {detail: "no scope", then: func(p *peer) {
		p.kit.agree(robotScope())
		p.kit.agree(deviceScope)
	}},
	cause.Disconnected: {then: sendsPacket(&mqtt.Disconnect{})},
	cause.Left:         {instead: func(*peer) {}},
}

func TestAReturningClientIsNamedWithItsCause(t *testing.T) {
	for _, table := range []map[*cause.Cause]returning{refusedClients, closedSenders, closedReceivers, closedOthers} {
		for why, r := range table {
			for _, v := range versions {
				if r.only == 0 || r.only == v {
					t.Run(fmt.Sprint(why.Name, "/", v), func(t *testing.T) { r.check(t, why, v) })
				}
			}
		}
	}
}

func TestAnEvictedClientIsNamed(t *testing.T) {
	slow := returning{config: broker.Config{MaxConnections: 1}, unnamed: true, instead: func(p *peer) {
		time.Sleep(3 * time.Second)
		p.kit.join("other", mqtt.V311).hangUp()
	}}
	slow.check(t, cause.NodeFull, mqtt.V311)
}

func (r returning) check(t *testing.T, why *cause.Cause, v mqtt.Version) {
	r.config.Level = func() uint64 { return level.Highest }
	if r.history {
		r.config.History = history.Open(history.Config{
			Dir: t.TempDir(), Size: 1 << 30, Bridged: func(*replica.Machine, string) bool { return false },
		})
	}

	core, logs := observer.New(zap.InfoLevel)
	r.config.Log = zap.New(core)

	playTracked(t, r.config, func(k *kit, tracker *repeats.Tracker) {
		if r.limits != nil {
			limits := limit.Defaults
			r.limits(&limits)
			k.stream.use(replica.New(4, limits))
		}
		k.stream.rise(k.t)
		if r.prepare != nil {
			r.prepare(k)
		}

		// It returns at once, and then backs off.
		var id string
		for _, pause := range []time.Duration{0, 0, time.Second, time.Minute, 4 * time.Minute} {
			k.expectLoops(tracker, 0)
			time.Sleep(pause)
			logs.TakeAll()
			id = r.visit(k, v)
		}
		k.settle()
		r.checkLog(k.t, logs, why, id)
		if why.Class == cause.Harmless {
			k.expectLoops(tracker, 0)
			return
		}

		loop := k.expectLoops(tracker, 1)[0]
		named := loop.ID == id && loop.Address.String() == deviceAddress
		if !named || loop.Cause != why || loop.Count != repeats.Threshold || !strings.Contains(loop.Detail, r.detail) {
			k.t.Errorf("got %s: %+v", loop.Cause.Name, loop)
		}
	})
}

// checkLog checks that the last visit has left one line with client, cause and remedy, unless the
// client has simply left.
func (r returning) checkLog(t *testing.T, logs *observer.ObservedLogs, why *cause.Cause, id string) {
	want := 1
	if why.Class == cause.Harmless || why == cause.HangsUp {
		want = 0
	}

	lines := logs.FilterField(zap.String("cause", why.Name)).All()
	if len(lines) != want {
		t.Errorf("got %d lines with the cause, want %d: %v", len(lines), want, logs.All())
	}
	for _, line := range lines {
		fields := line.ContextMap()
		has := func(key, part string) bool { return strings.Contains(fmt.Sprint(fields[key]), part) }
		named := has("client_id", id) && has("remote_addr", deviceAddress)
		explained := has("reason", why.Text) && has("reason", r.detail) && has("hint", why.Remedy)
		if !named || !explained {
			t.Errorf("%s: %v", line.Message, fields)
		}
	}
}

// visit makes one connection, and returns the client ID that the node should know.
func (r returning) visit(k *kit, v mqtt.Version) (id string) {
	k.settle()
	k.listener = r.listener
	p := k.dialDevice(v)
	id = p.name
	switch {
	case r.instead != nil:
		r.instead(p)
	case r.connect != nil:
		p.connect(r.connect, func(c *mqtt.Connect) { id = c.ClientID })
	default:
		p.connect()
	}

	k.settle()
	if r.then != nil {
		r.then(p)
	}
	time.Sleep(500 * time.Millisecond)
	k.t.Log(p.take())
	p.hangUp()

	if r.unnamed {
		return ""
	}
	return id
}

func playTracked(t *testing.T, config broker.Config, script func(*kit, *repeats.Tracker)) {
	config.MaxSessionExpiry = time.Hour
	config.Repeats = &repeats.Tracker{}
	play(t, config, func(k *kit) { script(k, config.Repeats) })
}

func (k *kit) expectLoops(tracker *repeats.Tracker, want int) []*repeats.Loop {
	k.t.Helper()
	k.settle()
	loops := tracker.Loops()
	if len(loops) != want {
		k.t.Fatalf("got %d loops, want %d; closes: %v", len(loops), want, tracker.Totals())
	}
	return loops
}

func (k *kit) dialDevice(v mqtt.Version) *peer {
	return k.attach("device", v, func(c net.Conn) net.Conn { return deviceConn{from{c, deviceAddress}} })
}

// deviceConn can be closed in one direction, and fails at textFrame, as a WebSocket does.
type deviceConn struct{ net.Conn }

const textFrame = "\x07"

func (deviceConn) CloseWrite() error { return nil }

func (c deviceConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if string(b[:n]) == textFrame {
		return 0, errors.New("not binary")
	}
	return n, err
}

type revokedLogin struct{}

func (revokedLogin) Stands() bool { return false }
func (revokedLogin) Leave()       {}

var mayOnlyRead = grantsAll(broker.Grant{Rules: []users.Rule{reads("#")}})

var grantsOneSecond = asking(func(context.Context, *broker.Attempt) (*broker.Grant, error) {
	return &broker.Grant{Expires: time.Now().Add(time.Second)}, nil
})

func grantsAll(g broker.Grant) broker.Config {
	return asking(func(context.Context, *broker.Attempt) (*broker.Grant, error) { return &g, nil })
}

func withPublishHook(hook func() error) broker.Config {
	return broker.Config{Hooks: broker.Hooks{
		Publish: func(context.Context, *broker.ClientInfo, *command.Message) error { return hook() },
	}}
}

func withoutKeepAlive(c *mqtt.Connect) { c.KeepAlive = 0 }

func anotherStays(k *kit) { k.join("other", mqtt.V311, withoutKeepAlive) }

func waits(d time.Duration) func(*peer) { return func(*peer) { time.Sleep(d) } }

func sendsPacket(packet mqtt.Packet) func(*peer) { return func(p *peer) { p.send(packet) } }

func sendsTo(topic string, size int) func(*peer) {
	return sendsPacket(&mqtt.Publish{Topic: topic, Payload: make([]byte, size)})
}

func connectWithByte(at int, value byte) func(*peer) {
	return func(p *peer) {
		packet := (&mqtt.Connect{Version: p.version, ClientID: p.name}).Append(nil, p.version)
		packet[at] = value
		p.raw(packet...)
	}
}

func beginsLongPacket(p *peer) {
	packet := &mqtt.Publish{Topic: "eve", Payload: slices.Repeat([]byte("x"), longestPacket-100)}
	p.raw(packet.Append(nil, p.version)[:200_000]...)
	p.kit.settle()
}

// ignoresMessages subscribes to a filter. Then another client publishes to the topic "a".
func ignoresMessages(filter string, count uint16) func(*peer) {
	return func(p *peer) {
		p.ask(2, mqtt.Subscription{Filter: filter, QoS: 1})
		publisher := p.kit.join("source", mqtt.V311)
		for id := range count {
			publisher.publish("a", "x", 1, id+1)
			p.kit.settle()
		}
		publisher.hangUp()
	}
}
