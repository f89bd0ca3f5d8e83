package broker_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// subscribeInVain subscribes to a filter that is granted with a warning.
func (p *peer) subscribeInVain(filter string) {
	p.kit.t.Helper()
	p.ask(1, mqtt.Subscription{Filter: filter, QoS: 2})
	got := p.take()
	if len(got) != 1 || !strings.HasPrefix(got[0], "SUBACK #1 02 ") || !strings.Contains(got[0], "has no effect") {
		p.kit.t.Fatalf("got %q, want SUBACK with a warning", got)
	}
}

func TestAWarningIsSentOnlyWhereItIsUnderstood(t *testing.T) {
	play(t, usual, func(k *kit) {
		const filter = "$foxmq/first/#"
		k.join("old", mqtt.V311).subscribe(filter)

		p := k.join("new", mqtt.V5)
		p.subscribeInVain(filter)
		p.ask(1, mqtt.Subscription{Filter: filter}, mqtt.Subscription{Filter: "#/a"})
		p.gets("SUBACK #1 00 8f")
	})
}

func TestAGroupThatTakesTurnsDespiteItsNameIsWarned(t *testing.T) {
	const misspelt = "takes turns: write $share/foxmq-by-client.GROUP/"
	for _, c := range []struct {
		level           uint64
		filter, warning string
	}{
		{level.KeyedGroups, "$share/foxmq-by-client.g/t", ""},
		{level.KeyedGroups, "$share/foxmq-by-topic.g/t", ""},
		{level.KeyedGroups, "$share/foxmq/by-topic.g", ""},
		{level.KeyedGroups, "$share/foxmq-by-clientid.g/t", misspelt},
		{level.KeyedGroups, "$share/foxmq-by-topic/t", misspelt},
		{level.KeyedGroups, "$share/FoxMQ_by_topic.g/t", misspelt},
		{level.KeyedGroups - 1, "$share/foxmq-by-topic.g/t", "need machine level 9"},
	} {
		config := usual
		config.Level = func() uint64 { return c.level }
		play(t, config, func(k *kit) {
			k.stream.rise(k.t)
			p := k.join("worker", mqtt.V5)
			p.ask(1, mqtt.Subscription{Filter: c.filter, QoS: 1})

			reason, granted := strings.CutPrefix(strings.Join(p.take(), "\n"), "SUBACK #1 01")
			if !granted || !strings.Contains(reason, c.warning) || c.warning == "" && reason != "" {
				k.t.Errorf("%s at level %d gets %q, want %q", c.filter, c.level, reason, c.warning)
			}
		})
	}
}

func TestAFullKeyedGroupNamesItsLimit(t *testing.T) {
	config := usual
	config.Level = func() uint64 { return level.Highest }
	play(t, config, func(k *kit) {
		const filter = "$share/foxmq-by-client.g/t"
		k.stream.rise(k.t)
		for i := range 256 {
			k.join(fmt.Sprint("worker", i), mqtt.V311).subscribe(filter)
		}

		p := k.join("last", mqtt.V5)
		p.ask(1, mqtt.Subscription{Filter: filter})
		got := strings.Join(p.take(), "\n")
		if !strings.HasPrefix(got, "SUBACK #1 97") || !strings.Contains(got, "256") {
			k.t.Errorf("the 257th subscriber gets %q", got)
		}
	})
}
