package connectors

import (
	"fmt"
	"maps"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// reports has the troubles that a side has told, by subject, and its losses as "losses".
type reports struct {
	rollbacks atomic.Int32
	t         *testing.T
	sync.Map
}

func (b *bridge) listen() *reports {
	r := &reports{t: b.t}
	var losses []string
	b.OnProblem = func(subject string, cause error) { r.Store(subject, fmt.Sprint(cause)) }
	b.OnRollback = func(subject string) { r.Store("rollbacks", fmt.Sprint(r.rollbacks.Add(1), " ", subject)) }
	b.OnLoss = func(subject string, count uint64) {
		losses = append(losses, fmt.Sprint(subject, ": ", count))
		r.Store("losses", fmt.Sprint(losses))
	}
	return r
}

// await waits for a report with the text, or with "" for the end of the trouble.
func (r *reports) await(subject, text string) {
	r.t.Helper()
	if text == "" {
		text = "<nil>"
	}
	var got any
	if !kit.Comes(kit.Patience, func() bool {
		got, _ = r.Load(subject)
		return got != nil && strings.Contains(got.(string), text)
	}) {
		r.t.Fatalf("%s: got %v, want %s", subject, got, text)
	}
}

func userProperties(m *connector.Message) (all []string) {
	f, _ := mqtt.ParseForward(m.Properties)
	for name, value := range f.UserProperties.All() {
		all = append(all, name+"="+value)
	}
	return all
}

func TestHeadersThatAreNoTextAreEncoded(t *testing.T) {
	convert := func(name, value string) (m connector.Message, f mqtt.Forwarded) {
		m.SetHeaders(maps.All(map[string]string{name: value}))
		f, _ = mqtt.ParseForward(m.Properties)
		return m, f
	}
	for raw, want := range map[string]string{
		"5%\r\n\tä":        "5%25%0D%0A%09ä",
		"\x00\x7f":         "%00%7F",
		"\u0085":           "%C2%85",
		"\ufdd0\U0010ffff": "%EF%B7%90%F4%8F%BF%BF",
		"\xff\ufffd\xc3":   "%FF\ufffd%C3",
		"\xed\xa0\x80":     "%ED%A0%80",
	} {
		decoded, _ := url.PathUnescape(want)
		equal(t, decoded, raw)
		m, _ := convert("a", raw)
		equal(t, userProperties(&m), []string{"a=" + want, "foxmq-encoded=a"})
		m, _ = convert(raw, "%")
		equal(t, userProperties(&m), []string{want + "=%25", "foxmq-encoded=" + want})
		m, _ = convert("mqtt-topic", raw)
		_, content := convert("mqtt-content-type", raw)
		_, response := convert("mqtt-response-topic", raw)
		equal(t, []string{m.Topic, content.ContentType, response.ResponseTopic}, []string{want, want, want})
	}
	m, _ := convert("a", "5% ä\u00a0\ufffd")
	equal(t, userProperties(&m), []string{"a=5% ä\u00a0\ufffd"})
	m, _ = convert("a", strings.Repeat("\n", 30_000))
	equal(t, len(m.Properties), 0)
}

func TestKafkaKeyThatIsNoText(t *testing.T) {
	each(t, "kafka", func(t *testing.T, s *remotes.KafkaServer, b *bridge) {
		b.from("in")
		kit.Must(t,
			s.Client.ProduceSync(kit.Context(t), &kgo.Record{
				Topic: "in", Key: []byte("a\n"), Value: []byte("1"),
			}).FirstErr())
		b.receive()
		equal(t, b.expect("1")[0].Key, "a%0A")
	})
}

func TestRedisChannelThatIsNoText(t *testing.T) {
	each(t, "redis", func(t *testing.T, s *remotes.RedisServer, b *bridge) {
		b.set(`mode = "channels"`)
		b.from("a*")
		b.receive()
		s.Do("PUBLISH", "a\n", "1")
		m := b.expect("1")[0]
		equal(t, []string{m.Topic, m.Name}, []string{"a%0A", "a%0A"})
	})
}
