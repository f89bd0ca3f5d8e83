package client

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
)

func TestInstructionErrorsNameTheCause(t *testing.T) {
	for _, test := range []struct{ in, want string }{
		{strings.Repeat("a", 65_536), "foxmq-once: it has 65536 bytes"},
		{"a\x00", "foxmq-once: want UTF-8"},
	} {
		instructions := Instructions{Once: test.in}
		err := instructions.AddTo(&mqtt.Publish{})
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%.60q: got %v, want %q", test.in, err, test.want)
		}
	}
}
