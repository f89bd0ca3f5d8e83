package remotes

import (
	"cmp"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/foxmq/foxmq/test/kit"
)

// RedisServer is a Redis without a password.
type RedisServer struct {
	*Relay
	Client *redis.Client // bypasses the relay

	command []string
	kill    func()

	mu   sync.Mutex
	got  []Got
	last map[string]string // the ID of the last entry that was read, by stream
}

// Redis runs a Redis server until the test ends.
func Redis(t testing.TB) *RedisServer {
	addr := kit.FreeAddr(t, "tcp")
	_, port, _ := net.SplitHostPort(addr)
	command := []string{
		"/usr/bin/redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", t.TempDir(), "--save", "",
	}
	kill := Run(t, addr, command...)
	s := &RedisServer{Relay: newRelay(t, addr), command: command, kill: kill, last: map[string]string{}}
	s.Client = redis.NewClient(&redis.Options{Addr: addr, Protocol: 2, ReadTimeout: kit.Patience})
	t.Cleanup(func() { _ = s.Client.Close() })
	kit.Must(t, s.Client.Set(t.Context(), Refused, "not a stream", 0).Err())
	return s
}

// Crash kills the server, and starts it with what the last SAVE has written.
func (s *RedisServer) Crash() {
	s.kill()
	s.kill = Run(s.t, s.Direct, s.command...)
	kit.Await(s.t, "Redis to load its snapshot", func() bool { return s.Client.DBSize(s.t.Context()).Err() == nil })
}

// Payloads returns those that a stream has now.
func (s *RedisServer) Payloads(stream string) (payloads []string) {
	entries, err := s.Client.XRange(s.t.Context(), stream, "-", "+").Result()
	kit.Must(s.t, err)
	for _, e := range entries {
		payload, _ := e.Values["payload"].(string)
		payloads = append(payloads, payload)
	}
	return payloads
}

// Read implements Server with the entries of all streams.
func (s *RedisServer) Read() []Got {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx := s.t.Context()
	streams := s.Client.ScanType(ctx, 0, "*", 1000, "stream").Iterator()
	for name := range streams.Vals(ctx) {
		entries, err := s.Client.XRange(ctx, name, "("+cmp.Or(s.last[name], "0-0"), "+").Result()
		kit.Must(s.t, err)
		for _, e := range entries {
			got := Got{Target: name}
			got.Topic, _ = e.Values["mqtt-topic"].(string)
			got.ID, _ = e.Values["foxmq-id"].(string)
			got.Payload, _ = e.Values["payload"].(string)
			s.got, s.last[name] = append(s.got, got), e.ID
		}
	}
	kit.Must(s.t, streams.Err())
	return slices.Clip(s.got)
}

// Put adds entries to a stream.
func (s *RedisServer) Put(stream string, payloads ...string) {
	pipe := s.Client.Pipeline()
	for _, payload := range payloads {
		pipe.XAdd(s.t.Context(), &redis.XAddArgs{Stream: stream, Values: []string{"payload", payload}})
	}
	_, err := pipe.Exec(s.t.Context())
	kit.Must(s.t, err)
}

// Do runs a command and returns its reply. An error fails the test.
func (s *RedisServer) Do(command ...any) any {
	s.t.Helper()
	reply, err := s.Client.Do(s.t.Context(), command...).Result()
	kit.Must(s.t, err)
	return reply
}
