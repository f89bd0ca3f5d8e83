package sides

import (
	"testing"

	"github.com/foxmq/foxmq/internal/bridge/side"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

func (s *RedisServer) do(command ...any) any {
	s.t.Helper()
	reply, err := s.Client.Do(s.t.Context(), command...).Result()
	must(s.t, err)
	return reply
}

func TestRedisRightsAndMemory(t *testing.T) {
	each(t, "redis", func(t *testing.T, s *RedisServer, b *bridge) {
		s.do("ACL", "SETUSER", "u", "on", ">p", "+@all", "~out", "~foxmq-*")
		b.set(`username = "u"; password.file = "p"`)
		b.file("p", "p")
		conn, batch := b.dial(), records(1, 3)
		batch[1].Target = "forbidden"
		equal(t, send(t, conn, batch...), []uint64{2})
		s.do("CONFIG", "SET", "maxmemory", 1)
		_, err := trySend(t, conn, record(4))
		fails(t, err, "OOM")
		s.do("CONFIG", "SET", "maxmemory", 0)
		equal(t, b.dial().Committed(), batch[2].Place)
		arrived(t, s, batch[0], batch[2])
	})
}

func TestRedisEntryWithoutPayload(t *testing.T) {
	each(t, "redis", func(t *testing.T, s *RedisServer, b *bridge) {
		b.from("in")
		b.set("since = 1970-01-01T00:00:05Z")
		s.do("XADD", "in", "4999-9", "payload", "early")
		s.do("XADD", "in", "5000-0", "celsius", "21")
		b.receive()
		equal(t, b.expect(`{"celsius":"21"}`)[0].Offset, side.Offset{5000, 0})
	})
}

func TestRedisChannels(t *testing.T) {
	each(t, "redis", func(t *testing.T, s *RedisServer, b *bridge) {
		b.set(`mode = "channels"`)
		b.from("idle", "o*")
		conn, stop := b.receive()
		send(t, conn, records(1, 2)...)
		m := b.expect("1", "2")[0]
		equal(t, []any{m.From, m.Name}, []any{1, "out"})
		stop()
		conn = b.dial()
		s.Stop()
		fails(t, conn.Receive(t.Context(), b), "")
		_, err := trySend(t, conn, record(3))
		fails(t, err, "")
	})
}

func TestRedisWorkers(t *testing.T) {
	each(t, "redis", func(t *testing.T, s *RedisServer, b *bridge) {
		const id = "2-0-ab00000000000000"
		b.set(`mode = "requests"`)
		ctx, conn, batch := kit.Context(t), b.dial(), records(1, 2)
		batch[1].Properties = (&mqtt.Forwarded{ResponseTopic: "re", CorrelationData: []byte{0xff}}).Append(nil)
		_, err := trySend(t, conn, batch...)
		fails(t, err, "no worker")

		worker := s.Client.Subscribe(ctx, "mqttd:mcp:requests")
		defer worker.Close()
		_, err = worker.Receive(ctx)
		must(t, err)
		send(t, conn, batch...)
		request, err := worker.ReceiveMessage(ctx)
		must(t, err)
		equal(t, request.Payload, `{"correlation_id":"`+id+`","payload_b64":"Mg==","topic":"out","response_topic":"re"}`)
		equal(t, s.do("TTL", "mqttd:request:"+id).(int64) > 0, true)

		conn.Close()
		b.receive() // another owner
		const answer = `{"correlation_id":"` + id + `","payload_b64":"b2s="}`
		for _, response := range []string{"junk", `{"correlation_id":"unknown"}`, answer, answer} {
			s.do("PUBLISH", "mqttd:mcp:responses", response)
		}
		kit.Await(t, "the request to be deleted", func() bool { return s.do("EXISTS", "mqttd:request:"+id) == int64(0) })
		m := b.expect("ok")[0]
		f, _ := m.Forwarded("")
		equal(t, []any{m.Topic, f.CorrelationData}, []any{"re", []byte{0xff}})
	})
}
