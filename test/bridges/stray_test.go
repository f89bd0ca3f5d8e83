package bridges_test

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/test/sides"
)

func TestMessageForAMissingTopicDoesNotFillTheBacklog(t *testing.T) {
	t.Parallel()
	s, kafka := start(t, 1), sides.Kafka(t)
	kafka.Hide("missing")
	s.apply("[[bridge]]\nname = 'b'\nlimit = '8MiB'\nretry-max = '100ms'\nout = [{ filter = '+', to = '{1}' }]\nkafka.brokers = [%q]", kafka.Addr)
	s.say("missing", "stray")
	s.say("there", "first")
	s.await("b", "one message to wait", func(b *bridge.Bridge) bool { return b.Sent == 1 && b.LagMessages == 1 && b.Refused == 0 })
	s.publish(0, 55, func(int) (string, string) { return "there", strings.Repeat("x", 100_000) })
	s.await("b", "it to be set aside", func(b *bridge.Bridge) bool { return idle(b) && b.Sent == 56 && b.Refused == 1 && len(b.Skipped) == 0 })
}
