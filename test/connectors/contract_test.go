// Package connectors tests the connectors of bridges against their remote systems, without a node.
package connectors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/builtin"
	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/mqttbridge"
	"github.com/foxmq/foxmq/internal/bridge/webhook"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

const all = "kafka plain-kafka webhook batches mqtt mqtt3 redis"

var variants = map[string]struct{ kind, settings string }{
	"kafka":       {"kafka", `brokers = ["%s"]`},
	"plain-kafka": {"kafka", `brokers = ["%s"]; transactions = false`},
	"webhook":     {"webhook", `url = "http://%s"`},
	"batches":     {"webhook", `url = "http://%s"; batch = true`},
	"mqtt":        {"mqtt", `url = "mqtt://%s"`},
	"mqtt3":       {"mqtt", `url = "mqtt://%s"; version = "3.1.1"`},
	"redis":       {"redis", `server = "%s"`},
}

type source interface {
	remotes.Server
	Put(name string, payloads ...string)
}

// each runs a test with a server and a bridge of each variant that is named.
func each[S remotes.Server](t *testing.T, names string, test func(*testing.T, S, *bridge)) {
	t.Parallel()
	for name := range strings.FieldsSeq(names) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var s interface{ Address() string }
			v := variants[name]
			switch v.kind {
			case "kafka":
				s = remotes.Kafka(t)
			case "webhook":
				s = remotes.Webhook(t)
			case "mqtt":
				s = remotes.Mosquitto(t)
			case "redis":
				s = remotes.Redis(t)
			}
			test(t, s.(S), newBridge(t, v.kind, fmt.Sprintf(v.settings, s.Address())))
		})
	}
}

func TestKeysKeepTheirOrder(t *testing.T) {
	each(t, all, func(t *testing.T, s remotes.Server, b *bridge) {
		conn, batch := b.dial(), records(1, 1500)
		batch[1499].QoS, batch[5].QoS = 0, 2
		for part := range slices.Chunk(batch, 1499) {
			send(t, conn, part...)
			arrived(t, s, batch[:part[len(part)-1].ID.Index]...)
		}
	})
}

func TestARefusalSparesOtherRecords(t *testing.T) {
	each(t, "kafka plain-kafka webhook batches mqtt redis", func(t *testing.T, s remotes.Server, b *bridge) {
		batch := records(1, 40)
		batch[0].Target, batch[19].Target, batch[39].Target = remotes.Refused, remotes.Refused, remotes.Refused
		equal(t, send(t, b.dial(), batch...), []uint64{1, 20, 40})
		arrived(t, s, slices.Concat(batch[1:19], batch[20:39])...)
		for _, got := range s.Read() {
			equal(t, got.ID, got.Payload+"-0-ab00000000000000")
		}
	})
}

func TestNothingLeavesWithoutTheLease(t *testing.T) {
	each(t, all, func(t *testing.T, s remotes.Server, b *bridge) {
		var expired atomic.Bool
		conn, err := b.tryDial(func() bool { return !expired.Load() })
		kit.Must(t, err)
		send(t, conn, record(1))
		expired.Store(true)
		_, err = trySend(t, conn, record(8))
		fails(t, err, "lease")
		send(t, b.dial(), record(15))
		arrived(t, s, record(1), record(15))
	})
}

func TestANewOwnerShutsOutTheOld(t *testing.T) {
	each(t, "kafka mqtt mqtt3 redis", func(t *testing.T, s remotes.Server, b *bridge) {
		old := b.dial()
		send(t, old, record(1))
		next := b.dial()
		_, err := trySend(t, old, record(8))
		fails(t, err, "")
		send(t, next, record(15))
		arrived(t, s, record(1), record(15))
	})
}

// The owner dies at its first write, the next at its second, and so on. Each goes on from the place
// that the server has.
func TestPositionIsCommittedWithTheRecords(t *testing.T) {
	each(t, "kafka redis", func(t *testing.T, s remotes.Server, b *bridge) {
		n := 0
		for writes := int64(0); n < 30; writes++ {
			var left atomic.Int64
			left.Store(1000)
			conn, err := b.tryDial(func() bool { return left.Add(-1) >= 0 })
			kit.Must(t, err)
			n = int(conn.Committed().Index)
			left.Store(writes)
			_, _ = trySend(t, conn, records(n+1, n+10)...)
			conn.Close()
		}
		conn := b.dial()
		n = int(conn.Committed().Index)
		arrived(t, s, records(1, n)...)
		for _, target := range []string{"a", "out", "z"} {
			n++
			r := record(n)
			r.Target = target
			send(t, conn, r)
			conn = b.dial()
			equal(t, conn.Committed(), r.ID)
		}
	})
}

func TestAnAbsentServerIsNoRefusal(t *testing.T) {
	each(t, all, func(t *testing.T, s remotes.Server, b *bridge) {
		conn := b.dial()
		s.Slow(time.Hour)
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		outcomes, err := conn.Send(ctx, records(1, 2), connector.RecordID{})
		fails(t, err, "")
		equal(t, slices.Contains(outcomes, nil) || slices.ContainsFunc(outcomes, connector.Refused), false)
		b.set(`timeout = "50ms"`)
		fails(t, b.attempt(), "")
		s.Stop()
		fails(t, b.attempt(), "")
	})
}

// attempt connects and sends one record.
func (b *bridge) attempt() error {
	conn, err := b.tryDial(always)
	if err == nil {
		defer conn.Close()
		_, err = trySend(b.t, conn, record(1))
	}
	return err
}

func TestCertificates(t *testing.T) {
	each(t, "kafka webhook mqtt redis", func(t *testing.T, s remotes.Server, b *bridge) {
		s.Secure(b.Dir)
		switch settings := b.settings.(type) {
		case *webhook.Settings:
			settings.URL = strings.Replace(settings.URL, ":", "s:", 1)
		case *mqttbridge.Settings:
			settings.URL = strings.Replace(settings.URL, ":", "s:", 1)
		}
		b.set(`cert-file = "cert.pem"; key-file = "key.pem"`)
		fails(t, b.attempt(), "unknown authority")
		b.set(`ca-file = "cert.pem"`)
		kit.Must(t, b.attempt())
		arrived(t, s, record(1))
	})
}

type brokenInbox struct{ connector.Inbox }

func (brokenInbox) Take(context.Context, []connector.Incoming) error {
	return errors.New("not ordered")
}

func TestUnorderedRecordsAreReadAgain(t *testing.T) {
	each(t, "kafka mqtt mqtt3 redis", func(t *testing.T, s source, b *bridge) {
		b.from("in")
		conn := b.dial()
		var payloads []string
		for n := range 1200 {
			payloads = append(payloads, strconv.Itoa(n))
		}
		s.Put("in", payloads...)
		fails(t, conn.Receive(kit.Context(t), brokenInbox{b}), "not ordered")
		conn.Close()
		b.receive()
		b.expect(payloads...)
	})
}

func TestReadingGoesOnBehindTheLastOffset(t *testing.T) {
	each(t, "kafka redis", func(t *testing.T, s source, b *bridge) {
		b.from("idle", "in")
		b.set("since = 2001-01-01T00:00:00Z")
		s.Put("in", "a", "b")
		_, stop := b.receive()
		b.expect("a", "b")
		stop()
		s.Put("in", "")
		b.receive()
		m := b.expect("a", "b", "")[2]
		equal(t, []any{m.From, m.Name, m.Topic, m.QoS}, []any{1, "in", "in", byte(1)})
	})
}

// A message with all properties reaches another cluster, and is not taken when that one sends
// it back.
func TestMessageReachesAnotherClusterAndDoesNotLoop(t *testing.T) {
	each(t, "kafka mqtt redis", func(t *testing.T, s source, here *bridge) {
		there := newBridge(t, "redis", "", "out")
		there.settings, there.Cluster = here.settings, "c2"
		here.from("back")
		first, _ := here.receive()
		second, _ := there.receive()
		f := mqtt.Forwarded{
			Text: true, ContentType: "text/plain", ResponseTopic: "re", CorrelationData: []byte{0, 0xff},
		}
		f.UserProperties = f.UserProperties.Add("z", "1").Add("payload", "2").Add("mqtt-topic", "3").Add("z", "")
		r := record(1)
		r.Topic, r.Properties, r.Retain, r.HasExpiry, r.Expiry = "out", f.Append(nil), true, true, 3600
		send(t, first, r)

		m := there.expect("1")[0]
		got, via := m.Forwarded("c2")
		f.UserProperties = f.UserProperties.Add(connector.OriginMark, r.ID.String())
		equal(t, []any{got, via, m.Topic, m.Retain, m.HasExpiry}, []any{f, "c1,c2", "out", true, true})
		end := record(8)
		r.Message, r.Target, end.Target = m.Message, "back", "back"
		send(t, second, r, end)
		here.expect("8")
	})
}

func TestMistakesInSettings(t *testing.T) {
	const kafka, hook, broker, redis = `brokers = ["127.0.0.1"]; `, `url = "http://127.0.0.1"; `,
		`url = "127.0.0.1"; `, `server = "::1"; `
	const sql = `type = "mysql"; server = "::1"; database = "d"; username = "u"; `
	for _, c := range []struct{ kind, settings, in, want string }{
		{"kafka", ``, "", "brokers: want"},
		{"kafka", `brokers = ["a:1,b:2"]`, "", "brokers: want"},
		{"kafka", kafka, "a/b", "not a Kafka topic"},
		{"kafka", kafka + `sasl = "gssapi"`, "", "sasl: want"},
		{"kafka", kafka + `compression = "zip"`, "", "compression: want"},
		{"kafka", kafka + `tls = false; ca-file = "ca"`, "", "has no TLS"},
		{"kafka", kafka + `cert-file = "c"`, "", "both cert-file and key-file"},
		{"kafka", kafka + `cert-file = "c"; key-file = "../key"`, "", "key-file: want the name"},
		{"kafka", kafka + `ca-file = "lines"`, "", "ca-file: "},
		{"webhook", `url = "ftp://a"`, "", "url: want"},
		{"webhook", `url = "http://u:p@a"`, "", "use secret-headers"},
		{"webhook", hook, "a", "only sends"},
		{"webhook", hook + `headers.authorization = "a"`, "", "is a secret"},
		{"webhook", hook + `headers.a = "b\nc"`, "", "not a valid header"},
		{"webhook", hook + `secret = {}`, "", "secret: want"},
		{"webhook", hook + `secret-headers.a.file = "../key"`, "", "secret-headers.a: want the name"},
		{"webhook", hook + `secret.variable = "OTHER"`, "", "must begin with BRIDGE_"},
		{"webhook", hook + `secret.variable = "BRIDGE_UNSET"`, "", "BRIDGE_UNSET has no value"},
		{"webhook", hook + `secret.file = "absent"`, "", "absent"},
		{"webhook", hook + `secret.file = "lines"`, "", "not a single line"},
		{"mqtt", ``, "", "url: want a host"},
		{"mqtt", broker, "#/a", "not a topic filter"},
		{"mqtt", broker + `version = "4"`, "", "version: want"},
		{"mqtt", broker + `window = -1`, "", "window: want"},
		{"redis", `server = "redis://a"`, "", "server: want"},
		{"redis", redis + `mode = "lists"`, "", "mode: want"},
		{"redis", redis + `mode = "channels"; max-length = 1`, "", "only with"},
		{"redis", redis + `mode = "requests"`, "a", "response topic"},
		{"sql", `type = "sqlite"`, "", "type: want"},
		{"sql", `type = "postgresql"; server = "postgres://a/b"`, "", "server: want"},
		{"sql", `type = "mysql"; server = "::1"`, "", "database: want"},
		{"sql", `type = "mysql"; server = "::1"; database = "d"; username = "a\u0000b"`, "", "username: want"},
		{"sql", sql + `table = 'a"b'`, "", "table: want"},
		{"sql", sql + `table = "` + strings.Repeat("a", 55) + `"`, "", "table: want"},
		{"sql", sql, "a", "only sends"},
	} {
		b := newBridge(t, c.kind, c.settings, strings.Fields(c.in)...)
		b.file("lines", "a\nb")
		_, err := b.settings.Check(b.Bridge)
		if err == nil {
			_, err = builtin.Load(b.settings, b.Bridge)
		}
		fails(t, err, c.want)
	}
}
