package topic

import (
	"slices"
	"testing"
)

func TestNoEffect(t *testing.T) {
	emqx := Settings{EMQX: true}
	for _, test := range []struct {
		filter   string
		settings Settings
		want     string // x for no effect as PublishRule, AllowSubscribe, DenySubscribe, Subscription, Stream
	}{
		{"#", emqx, "....."},
		{"a/$foxmq/first/b", emqx, "....."},
		{"$other/#", emqx, "....."},
		{"$sparkplug/certificates/#", Settings{}, "....."},
		{"$foxmq/first/task/#", Settings{}, "xxxxx"},
		{"$foxmq/delay/+/a", Settings{}, "xxxxx"},
		{"$foxmq/until/+/a", Settings{}, "xxxxx"},
		{"$foxmq/atomic", Settings{}, "xxxxx"},
		{"$share/g/a", Settings{}, "xxxxx"},
		{"$delayed/#", Settings{}, "....."},
		{"$delayed/#", emqx, "xxxxx"},
		{"$exclusive/a", Settings{}, "....."},
		{"$exclusive/a", emqx, "xxxxx"},
		{"$queue/jobs", Settings{}, "x..xx"},
		{"$queue/jobs", emqx, "xxxxx"},
		{"$to/+/orders", Settings{}, "..xxx"},
		{"$foxmq/#", Settings{}, "x...."},
		{"$foxmq/refused/b/+", Settings{}, "x...."},
		{"$foxmq/resend/b", Settings{}, "x..xx"},
		{"$foxmq/claim/a", Settings{}, "x...x"},
		{"$foxmq/holder/a/#", Settings{}, "x...x"},
		{"$foxmq/presence/a/#", Settings{}, "x...x"},
		{"$foxmq/presence/truck/7", Settings{}, "xxxxx"},
		{"$foxmq/result", Settings{}, "xxx.x"},
		{"$SYS/#", Settings{}, "....x"},
		{"$SYS/#", Settings{NoStatistics: true}, "...xx"},
		{"$SYS/#", Settings{NoStatistics: true, EMQX: true}, "....x"},
		{"$SYS/+/uptime/#", Settings{}, "x...x"},
		{"$SYS/broker/load/#", Settings{}, "x..xx"},
		{"$SYS/broker/load/#", Settings{Mosquitto: true}, "x...x"},
		{"$SYS/broker/load/#", Settings{Mosquitto: true, NoStatistics: true}, "x..xx"},
		{"$SYS/broker/log/#", Settings{Mosquitto: true}, "x..xx"},
		{"$SYS/broker/connection/%c/state", Settings{NoStatistics: true}, "....."},
		{"$SYS/+/+/+/state", Settings{}, "....."},
		{"$SYS/brokers/+/clients/#", Settings{}, "x..xx"},
		{"$SYS/brokers/+/clients/#", emqx, "x...x"},
		{"$SYS/brokers/+/clients/+/subscribed", emqx, "x..xx"},
		{"$SYS/receipts/7", Settings{}, "x..xx"},
		{"$SYS/progress", Settings{}, "x..xx"},
	} {
		for use, want := range test.want {
			if why := NoEffect(test.filter, Use(use), test.settings); (why != "") != (want == 'x') {
				t.Errorf("%+v, use %d: got %q", test, use, why)
			}
		}
	}
}

func TestCoversAgreesWithMatch(t *testing.T) {
	filters := []string{"#", "+", "a", "$a", "$a/#", "a/#", "a/+", "+/+", "a/b", "a/+/#", "a/b/#", "+/b/#"}
	names := []string{"a", "b", "$a", "$a/b", "a/a", "a/b", "b/b", "b/a", "a/b/c", "a/a/c", "b/b/c"}
	for _, outer := range filters {
		for _, inner := range filters {
			missed := slices.ContainsFunc(names, func(n string) bool { return Match(inner, n) && !Match(outer, n) })
			if Covers(outer, inner) == missed {
				t.Errorf("Covers(%q, %q) is %v", outer, inner, missed)
			}
		}
	}
}
