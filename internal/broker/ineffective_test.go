package broker_test

import (
	"strings"
	"testing"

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
