package bridge

import (
	"testing"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/leaf"
)

func TestTheRefusalOfARefusalIsNotSent(t *testing.T) {
	aside := replica.RefusedTopics("b") + "1"
	for original, want := range map[string]bool{"sensors/1": false, aside: true} {
		payload, properties := (&letter{Message: replica.Message{Topic: original}}).seal()
		if got := refusedTwice(&leaf.Item{Topic: aside, Payload: payload, Properties: properties}); got != want {
			t.Errorf("the refusal of %s: got %v", original, got)
		}
	}
}
