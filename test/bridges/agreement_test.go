package bridges_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// instructed returns a message at QoS 1 with user properties such as "if=absent", which stands
// for foxmq-if.
func instructed(topic, payload string, properties ...string) *mqtt.Publish {
	var all mqtt.UserProperties
	for _, text := range properties {
		name, value, _ := strings.Cut(text, "=")
		all = all.Add("foxmq-"+name, value)
	}
	return &mqtt.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, PacketID: 1, Forward: all}
}

// The remote cluster would follow any instruction that the bridge passed on.
func TestABridgeSendsOnlyMessagesThatTookEffect(t *testing.T) {
	t.Parallel()
	here, there := embed(t), embed(t)
	here.apply(`bridge = [{ name = "b", out = [{ filter = "#" }], mqtt.url = "mqtt://%s" }]`, there.Addr(0))
	w, p := watch(t, there.Addr(0), "#"), kit.Connect(t, here.Addr(0), mqtt.Connect{CleanStart: true})
	p.Expect("PUBACK", instructed("$foxmq/first/task", "winner"))
	p.MustSend(
		instructed("$foxmq/first/task", "loser"),
		instructed("only", "here", "if=mine task", "once=a"),
		instructed("only", "repeated", "once=a"),
		instructed("alarm", "cancelled", "delay=1h", "timer=a"),
		instructed("alarm", "cancel", "cancel=a"),
		instructed("alarm", "replaced", "delay=1h", "timer=b"),
		instructed("alarm", "due", "delay=200ms", "timer=b"),
		instructed("$foxmq/delay/1/alarm", "last"))
	w.once("task=winner", "only=here", "alarm=due", "alarm=last")
}

// Mosquitto forwards instructions as ordinary properties.
func TestAFetchedMessageInstructsNothing(t *testing.T) {
	t.Parallel()
	here, remote := embed(t), remotes.Mosquitto(t)
	sub := kit.Connect(t, here.Addr(0), mqtt.Connect{CleanStart: true})
	sub.Expect("SUBACK 00", &mqtt.Subscribe{
		PacketID:       1,
		Subscriptions:  []mqtt.Subscription{{Filter: "t"}},
		UserProperties: mqtt.UserProperties(nil).Add("foxmq-sender", "1"),
	})
	m := instructed("t", "v", "if=1 elsewhere", "delay=1h", "once=a", "sender-user=root", "other=kept")
	m.Retain = true
	kit.Connect(t, remote.Addr, mqtt.Connect{CleanStart: true}).Expect("PUBACK", m)
	here.apply(`bridge = [{ name = "b", in = [{ from = "t" }], mqtt.url = "mqtt://%s" }]`, remote.Addr)
	got := sub.Expect("PUBLISH").(*mqtt.Publish).Forward
	for text, want := range map[string]bool{
		"foxmq-if":            false,
		"foxmq-delay":         false,
		"foxmq-once":          false,
		"root":                false,
		"foxmq-other":         true,
		"foxmq-sender-user":   true,
		"foxmq-sender-client": true,
	} {
		if bytes.Contains(got, []byte(text)) != want {
			t.Errorf("the properties are %q; want %q in them: %v", got, text, want)
		}
	}
}
