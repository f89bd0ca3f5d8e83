package topic_test

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

func TestRecipient(t *testing.T) {
	for name, want := range map[string]string{
		"$to/a": "a", "$to/ä b/c/d": "ä b", "$to/%2F%2B%23%25/x": "/+#%", "$to/%252F": "%2F", "$to/a/100%": "a",
		"$to": "", "$to/": "", "$to//a": "", "to/a": "", "$to/%2f": "", "$to/%41": "", "$to/a%": "",
	} {
		if got := topic.Recipient(name); got != want {
			t.Errorf("%s addresses %q, want %q", name, got, want)
		}
	}
}

func TestParseQueue(t *testing.T) {
	for s, want := range map[string]string{
		"$queue/a": "a ", "$queue/a/b/#": "a b/#", "$queue/a.dead": "a.dead ", "$queue/a//": "a /",
	} {
		if name, filter, ok := topic.ParseQueue(s); !ok || name+" "+filter != want {
			t.Errorf("%s: %q, %q, %t", s, name, filter, ok)
		}
	}
	for _, rest := range []string{
		"", "/t", "a/", "#", "+/t", "a/#/t", ".dead", "a.dead.dead", "a/$to/#", strings.Repeat("n", 257),
	} {
		if _, _, ok := topic.ParseQueue("$queue/" + rest); ok {
			t.Errorf("$queue/%s is accepted", rest)
		}
	}
}
