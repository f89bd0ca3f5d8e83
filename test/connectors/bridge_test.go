package connectors

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/foxmq/foxmq/internal/bridge/builtin"
	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/kafka"
	"github.com/foxmq/foxmq/internal/bridge/mqttbridge"
	"github.com/foxmq/foxmq/internal/bridge/redis"
	"github.com/foxmq/foxmq/internal/bridge/sqlbridge"
	"github.com/foxmq/foxmq/internal/bridge/webhook"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "6") // the tests mostly wait
	goleak.VerifyTestMain(m)
}

// bridge plays the cluster's part towards a side. Its inbox takes everything, so that
// repetitions show.
type bridge struct {
	connector.Bridge
	t        *testing.T
	settings connector.Settings

	mu    sync.Mutex
	note  string
	taken []connector.Incoming
}

func newBridge(t *testing.T, kind, settings string, in ...string) *bridge {
	t.Helper()
	b := &bridge{t: t, settings: map[string]connector.Settings{
		"kafka":   &kafka.Settings{},
		"webhook": &webhook.Settings{},
		"mqtt":    &mqttbridge.Settings{},
		"redis":   &redis.Settings{},
		"sql":     &sqlbridge.Settings{},
	}[kind]}
	b.Bridge = connector.Bridge{Name: "b", Cluster: "c1", Dir: t.TempDir(), Out: true, Note: b}
	b.set(settings)
	b.from(in...)
	return b
}

func (b *bridge) set(settings string) {
	b.t.Helper()
	kit.Must(b.t, tomlfile.Decode("settings", []byte(strings.ReplaceAll(settings, "; ", "\n")), b.settings))
}

func (b *bridge) from(names ...string) {
	b.In = nil
	for _, name := range names {
		b.In = append(b.In, connector.From{Name: name, QoS: 1})
	}
}

func (b *bridge) file(name, text string) {
	kit.Must(b.t, os.WriteFile(filepath.Join(b.Dir, name), []byte(text), 0o600))
}

func (b *bridge) Get() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.note
}

func (b *bridge) Set(_ context.Context, text string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.note = text
	return nil
}

func (b *bridge) Take(_ context.Context, messages []connector.Incoming) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.taken = append(b.taken, messages...)
	return nil
}

func (b *bridge) Offsets(context.Context) (map[string]connector.Offset, error) {
	offsets := map[string]connector.Offset{}
	for _, m := range b.inbox() {
		offsets[m.Source] = m.Offset
	}
	return offsets, nil
}

func (b *bridge) inbox() []connector.Incoming {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.taken
}

// expect waits until the inbox has these payloads and no others.
func (b *bridge) expect(want ...string) []connector.Incoming {
	b.t.Helper()
	kit.Await(b.t, fmt.Sprint(len(want), " messages to come in"), func() bool { return len(b.inbox()) >= len(want) })
	var got []string
	for _, m := range b.inbox() {
		got = append(got, string(m.Payload))
	}
	equal(b.t, got, want)
	return b.inbox()
}

func always() bool { return true }

func (b *bridge) tryDial(lease connector.Lease) (connector.Conn, error) {
	if _, err := b.settings.Check(b.Bridge); err != nil {
		return nil, err
	}
	dial, err := builtin.Load(b.settings, b.Bridge)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(kit.Context(b.t))
	defer cancel()
	conn, err := dial(ctx, lease)
	if err == nil {
		b.t.Cleanup(conn.Close)
	}
	return conn, err
}

func (b *bridge) dial() connector.Conn {
	b.t.Helper()
	conn, err := b.tryDial(always)
	kit.Must(b.t, err)
	return conn
}

// receive connects, and receives until it is stopped or the test ends.
func (b *bridge) receive() (conn connector.Conn, stop func()) {
	b.t.Helper()
	conn = b.dial()
	ctx, cancel := context.WithCancel(b.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := conn.Receive(ctx, b); ctx.Err() == nil {
			b.t.Errorf("Receive: %v", err)
		}
	})
	stop = func() { cancel(); running.Wait(); conn.Close() }
	b.t.Cleanup(stop)
	return conn, stop
}

// record returns the n-th record of a stream with seven keys. Its payload is n.
func record(n int) connector.Record {
	key := fmt.Sprint("k/", n%7)
	return connector.Record{
		Message:  connector.Message{Topic: key, Payload: []byte(strconv.Itoa(n)), QoS: 1},
		ID:       connector.RecordID{Index: uint64(n), Event: [8]byte{0xab}},
		Time:     time.Now(),
		Key:      key,
		Target:   "out",
		ClientID: "alice",
	}
}

func records(first, last int) (all []connector.Record) {
	for n := first; n <= last; n++ {
		all = append(all, record(n))
	}
	return all
}

// trySend repeats what was held back. It returns the indexes that were refused, and the first
// other failure.
func trySend(t *testing.T, conn connector.Conn, batch ...connector.Record) (refused []uint64, _ error) {
	for through := batch[len(batch)-1].ID; len(batch) > 0; {
		outcomes, err := conn.Send(kit.Context(t), batch, through)
		if err != nil {
			return nil, err
		}
		var rest []connector.Record
		for i, r := range batch {
			switch err := outcomes[i]; {
			case connector.Refused(err):
				refused = append(refused, r.ID.Index)
			case errors.Is(err, connector.ErrUnsent):
				rest = append(rest, r)
			case err != nil:
				return nil, err
			}
		}
		batch = rest
	}
	slices.Sort(refused)
	return refused, nil
}

func send(t *testing.T, conn connector.Conn, batch ...connector.Record) (refused []uint64) {
	t.Helper()
	refused, err := trySend(t, conn, batch...)
	kit.Must(t, err)
	return refused
}

// arrived waits until the server has the records, each once and those of a key in order, and
// nothing else.
func arrived(t *testing.T, s remotes.Server, batch ...connector.Record) {
	t.Helper()
	kit.Await(t, fmt.Sprint(len(batch), " records to arrive"), func() bool { return len(s.Read()) >= len(batch) })
	got, want := map[string][]int{}, map[string][]int{}
	for _, r := range batch {
		want[r.Key] = append(want[r.Key], int(r.ID.Index))
	}
	for _, g := range s.Read() {
		n, _ := strconv.Atoi(g.Payload)
		got[record(n).Key] = append(got[record(n).Key], n)
	}
	equal(t, got, want)
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got  %.1500s\nwant %.1500s", fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want))
	}
}

func fails(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}
}
