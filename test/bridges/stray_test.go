package bridges_test

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

func TestMessageForAMissingTopicDoesNotFillTheBacklog(t *testing.T) {
	t.Parallel()
	s, kafka := start(t, 1), remotes.Kafka(t)
	kafka.Hide("missing")
	s.apply(
		"[[bridge]]\nname = 'b'\nlimit = '8MiB'\nretry-max = '100ms'\nout = [{ filter = '+', to = '{1}' }]\nkafka.brokers = [%q]",
		kafka.Addr,
	)
	s.say("missing", "stray")
	s.say("there", "first")
	s.await("b", "one message to wait", func(b *bridge.Bridge) bool {
		return b.Sent == 1 && b.LagMessages == 1 && b.Refused == 0
	})
	s.publish(0, 55, func(int) (string, string) { return "there", strings.Repeat("x", 100_000) })
	s.await("b", "it to be set aside", func(b *bridge.Bridge) bool {
		return idle(b) && b.Sent == 56 && b.Refused == 1 && len(b.Skipped) == 0
	})
}

// The remote broker delivers these messages without the filter's prefix, so they match no rule. It
// deletes them once they are acknowledged.
func TestMessagesOfARemoteQueueAreNotLost(t *testing.T) {
	t.Parallel()
	for from, emqx := range map[string]bool{
		"$queue/q/jobs/#": false, "$queue/jobs/#": true, "$exclusive/jobs/#": true,
	} {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			here, there := embed(t), foxmqtest.Start(t, 1, func(o *foxmq.Options) { o.EMQXTopics = emqx })
			sub := kit.Connect(t, here.Addr(0), mqtt.Connect{CleanStart: true})
			pub := kit.Connect(t, there.Addr(0), mqtt.Connect{CleanStart: true})
			sub.Subscribe("ready", 0)
			sub.Subscribe("$foxmq/refused/b/+", 0)
			pub.Expect("PUBACK", &mqtt.Publish{Topic: "ready", Payload: []byte("x"), QoS: 1, PacketID: 1, Retain: true})
			here.apply(
				`bridge = [{ name = "b", in = [{ from = %q, to = "{#}" }, { from = "ready" }], mqtt = { url = "mqtt://%s", version = "3.1.1" } }]`,
				from, there.Addr(0))
			sub.Expect(`PUBLISH ready "x"`) // the bridge subscribes in the order of its rules
			pub.Expect("PUBACK", instructed("jobs/1", "job"))
			pub.Expect("PUBACK", instructed("ready", "later"))
			m := sub.Expect("PUBLISH").(*mqtt.Publish)
			reason := mqtt.UserProperties(m.Forward).Get("foxmq-reason")
			if string(m.Payload) != "job" || !strings.Contains(reason, "$share/") {
				t.Errorf("got %q on %s with the reason %q, want the job to be set aside", m.Payload, m.Topic, reason)
			}
		})
	}
}
