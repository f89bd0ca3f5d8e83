package admin

import (
	"math"
	"net/http"
	"strings"
	"testing"
)

func TestQueueErrorsNameTheCause(t *testing.T) {
	for _, test := range []struct {
		name     string
		settings QueueSettings
		want     string
	}{
		{"", QueueSettings{}, "name: want one such as jobs"},
		{"a/b", QueueSettings{}, "name: want one such as jobs, without /"},
		{"j.dead", QueueSettings{}, "name: the ending .dead is reserved"},
		{strings.Repeat("j", 999), QueueSettings{}, "name: it has 999 bytes"},
		{"j", QueueSettings{Filter: "jobs/#/x"}, `filter: "jobs/#/x" is not a topic filter`},
		{"j", QueueSettings{Filter: "$foxmq/presence/#"}, "filter: only subscribers get presence"},
		{"j", QueueSettings{Filter: "$queue/j/a"}, "filter: $queue/ is for subscribing"},
		{"j", QueueSettings{Filter: "$to/a"}, "filter: a message below $to/"},
		{"j", QueueSettings{Filter: strings.Repeat("/", 198)}, "filter: it has 199 levels; want at most 198"},
		{"j", QueueSettings{Filter: strings.Repeat("a", 65_001)}, "filter: it has 65001 bytes"},
		{"j", QueueSettings{Filter: strings.Repeat("a", 70_000)}, "filter: it has 70000 bytes"},
		{"j", QueueSettings{AtLimit: "block"}, "at_limit: want"},
		{"j", QueueSettings{MaxMessages: math.MaxUint32}, "max_messages: want"},
		{"j", QueueSettings{MaxBytes: math.MaxUint32}, "max_bytes: want"},
		{"j", QueueSettings{MaxAttempts: math.MaxUint32}, "max_attempts: want"},
		{"j", QueueSettings{Prefetch: math.MaxUint32}, "prefetch: want"},
	} {
		got := describe(Queues{}.Set(t.Context(), test.name, test.settings))
		if got.Status != http.StatusBadRequest || !strings.HasPrefix(got.Message, test.want) {
			t.Errorf("got %d %q, want 400 %q", got.Status, got.Message, test.want)
		}
	}
}
