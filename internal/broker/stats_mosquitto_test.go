package broker_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

func likeMosquitto() broker.Config {
	config := telling()
	config.MosquittoStatistics = true
	config.MaxSessionExpiry = time.Hour
	return config
}

// statistics returns what a new client gets when it subscribes to all statistics, by name.
func (k *kit) statistics() map[string]string {
	k.settle()
	p := k.join("monitor", mqtt.V5, silent)
	defer p.hangUp()
	p.ask(1, mqtt.Subscription{Filter: "$SYS/#"})

	values := map[string]string{}
	for _, packet := range p.take() {
		if rest, ok := strings.CutPrefix(packet, "PUBLISH "+topic.StatisticsPrefix); ok {
			parts := strings.Split(rest, `"`)
			values[strings.TrimSpace(parts[0])] = parts[1]
		}
	}
	return values
}

func (k *kit) hasStatistics(want map[string]string) {
	k.t.Helper()
	got := k.statistics()
	for name, value := range want {
		if got[name] != value {
			k.t.Errorf("%s is %q, want %q", name, got[name], value)
		}
	}
}

// sleeper leaves a persistent session that has subscribed to a filter at QoS 1.
func (k *kit) sleeper(filter string, seconds uint32) {
	p := k.dial("sleeper", mqtt.V5)
	p.connect(func(c *mqtt.Connect) { c.CleanStart, c.SessionExpiry = false, seconds })
	p.ask(1, mqtt.Subscription{Filter: filter, QoS: 1})
	p.take()
	p.hangUp()
}

func TestMosquittosStatisticsOnlyAddTopics(t *testing.T) {
	var usual, all map[string]string
	play(t, telling(), func(k *kit) { usual = k.statistics() })
	play(t, likeMosquitto(), func(k *kit) { all = k.statistics() })
	if len(usual) != 9 || len(all) != 9+47 {
		t.Errorf("%d topics without the setting, and %d with it", len(usual), len(all))
	}

	for name, value := range all {
		old, released := usual[name]
		if released && old != value && name != "heap/current" {
			t.Errorf("the setting changes %s from %q to %q", name, old, value)
		}

		// The warnings about subscriptions must know each topic.
		filter := topic.StatisticsPrefix + name
		if why := topic.NoEffect(filter, topic.Subscription, topic.Settings{Mosquitto: true}); why != "" {
			t.Errorf("%s is published, but %s", name, why)
		}
		why := topic.NoEffect(filter, topic.Subscription, topic.Settings{})
		if strings.Contains(why, "--mosquitto-statistics") == released {
			t.Errorf("%s without the setting: %q", name, why)
		}
	}
}

func TestMosquittosStatisticsCount(t *testing.T) {
	play(t, likeMosquitto(), func(k *kit) {
		k.sleeper("b", 60)
		p := k.join("client", mqtt.V5, silent)
		p.subscribe("a", "$share/g/c", "$share/h/c")
		p.publish("a", "12345", 0, 0)
		p.publish("b", "123", 1, 1)
		p.retain("r", "12")
		p.take()
		time.Sleep(10 * time.Second)

		// The monitor is a client too, and has a subscription.
		k.hasStatistics(map[string]string{
			"clients/active": "2", "clients/disconnected": "1", "clients/inactive": "1", "clients/maximum": "3",
			"clients/expired": "0", "connections/socket/count": "3",
			"subscriptions/count": "3", "shared_subscriptions/count": "2",
			"retained messages/count": "1", "store/messages/count": "2", "messages/stored": "2",
			"publish/messages/received": "3", "publish/bytes/received": "10",
			"publish/messages/sent": "1", "publish/bytes/sent": "5",
			"publish/messages/dropped": "0", "packet/out/count": "0",
		})

		// Time passes in the state machine only with a transaction.
		time.Sleep(time.Minute)
		p.publish("a", "", 0, 0)
		k.hasStatistics(map[string]string{
			"clients/expired": "1", "clients/disconnected": "0", "clients/maximum": "3", "store/messages/count": "1",
		})
	})
}

func TestMosquittosStatisticsKeepTheHookForExpiredSessions(t *testing.T) {
	config := likeMosquitto()
	expired := make(chan string, 1)
	config.Hooks.SessionExpired = func(id string) { expired <- id }
	play(t, config, func(k *kit) {
		k.sleeper("a", 1)
		time.Sleep(time.Minute)
		k.hasStatistics(map[string]string{"clients/expired": "1"})
	})
	if len(expired) != 1 {
		t.Error("the hook was not called")
	}
}

func TestMosquittosStatisticsCountWhatAnOfflineClientLoses(t *testing.T) {
	play(t, likeMosquitto(), func(k *kit) {
		k.sleeper("a", 3600)
		p := k.join("client", mqtt.V5, silent)
		payload := strings.Repeat("x", 4<<20)
		const extra = 3
		sent := int(limit.Defaults.QueueBytes)/len(payload) - 1 + extra // the overhead takes the room of one
		for i := range sent {
			p.publish("a", payload, 1, uint16(i+1))
			p.take()
		}
		k.hasStatistics(map[string]string{"publish/messages/dropped": strconv.Itoa(extra)})
	})
}

func TestMosquittosStatisticsShowASlowClient(t *testing.T) {
	config := likeMosquitto()
	config.MaxQueuedMessages = 100
	play(t, config, func(k *kit) {
		slow, p := k.join("slow", mqtt.V5, silent), k.join("client", mqtt.V5, silent)
		slow.subscribe("a")
		slow.set(func() { slow.deaf = true })
		for range 200 {
			p.publish("a", "x", 0, 0)
			k.settle()
		}
		time.Sleep(10 * time.Second)

		got := k.statistics()
		dropped := strconv.FormatUint(k.broker.Stats().QueueDropped, 10)
		if got["packet/out/count"] != "100" || got["publish/messages/dropped"] != dropped {
			k.t.Errorf("%s were dropped: %q", dropped, got)
		}
		for _, name := range []string{"packet/out/bytes", "publish/messages/dropped", "load/publish/dropped/1min"} {
			if value, err := strconv.ParseFloat(got[name], 64); err != nil || value <= 0 {
				k.t.Errorf("%s is %q", name, got[name])
			}
		}
	})
}

// The expected values follow from Mosquitto's formula. N events in the first 10 s are 6N a minute,
// and an average over M minutes then rises to 6N * (1 - exp(-1/6M)).
func TestLoadAveragesAreThoseOfMosquitto(t *testing.T) {
	play(t, likeMosquitto(), func(k *kit) {
		p := k.join("client", mqtt.V5, silent)
		p.subscribe("a")
		for i := range uint16(10) {
			p.publish("a", "x", 1, i+1)
		}
		p.send(&mqtt.Pingreq{})
		p.take()
		time.Sleep(10 * time.Second)
		k.hasStatistics(map[string]string{
			"load/publish/received/1min": "9.21", "load/publish/received/5min": "1.97",
			"load/publish/received/15min": "0.66", "load/publish/sent/1min": "9.21",
			"load/messages/received/1min": "11.97", // with CONNECT, SUBSCRIBE and PINGREQ
			"load/messages/sent/1min":     "21.19", // with CONNACK, SUBACK, PINGRESP and 10 PUBACKs
			"load/connections/1min":       "0.92", "load/sockets/1min": "0.92", "load/publish/dropped/1min": "0.00",
		})

		time.Sleep(time.Minute)
		k.hasStatistics(map[string]string{"load/publish/received/1min": "3.39"})
	})
}
