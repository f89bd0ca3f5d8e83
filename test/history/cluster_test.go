package history_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

const readers = 20

// load publishes numbered messages through node 0, and notes how they reach a live
// subscriber there.
type load struct {
	t         *testing.T
	began     time.Time
	publisher *client.Client
	sent      int

	mu        sync.Mutex // guards the following
	places    []stamp    // by number
	latencies []time.Duration
}

type stamp struct {
	index uint64
	time  int64
}

func stampOf(p *mqtt.Publish) stamp {
	at := placeOf(p)
	return stamp{at.Index, at.Time.UnixNano()}
}

func newLoad(t *testing.T, c *cluster.Cluster) *load {
	l := &load{t: t, began: time.Now(), publisher: kit.Dial(t, c.Nodes[0].MQTT, client.Options{Inflight: 1024})}
	live := kit.Dial(t, c.Nodes[0].MQTT, client.Options{OnMessage: func(p *mqtt.Publish) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.places = append(l.places, stampOf(p))
		if l.latencies != nil {
			l.latencies = append(l.latencies, time.Since(l.began)-time.Duration(binary.BigEndian.Uint64(p.Payload[8:])))
		}
	}})
	must(t, live.SubscribeTo(kit.Context(t), &mqtt.Subscribe{
		Subscriptions:  []mqtt.Subscription{{Filter: "load"}},
		UserProperties: mqtt.UserProperties(nil).Add("foxmq-order", "1"),
	}))
	return l
}

func (l *load) publish(qos byte) error {
	payload := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(l.sent)),
		uint64(time.Since(l.began)))
	l.sent++
	return l.publisher.PublishAsync("load", payload, qos, nil)
}

// fill publishes as fast as the live subscriber follows.
func (l *load) fill(messages int, qos byte) {
	for i := range messages {
		if must(l.t, l.publish(qos)); i%40_000 == 0 || i == messages-1 {
			kit.Await(l.t, "the live subscriber", func() bool { return len(l.seen()) == l.sent })
		}
	}
}

// steady publishes up to so many messages a second, two at a time, until stop is called.
func (l *load) steady(rate int) (stop func()) {
	every := 2 * time.Second / time.Duration(rate)
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(every); !stopped.Load() && l.publish(1) == nil && l.publish(1) == nil; {
			<-tick
		}
	})
	return func() { stopped.Store(true); running.Wait() }
}

func (l *load) seen() []stamp {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.places
}

// follower checks that a subscriber gets what the live one got, from a message on.
type follower struct {
	next   atomic.Int64 // number of the message that it expects
	failed atomic.Pointer[error]
}

func (f *follower) follow(ctx context.Context, l *load, s *client.Subscriber) error {
	for seen := l.seen(); ; f.next.Add(1) {
		want := int(f.next.Load())
		m, err := s.Next(ctx)
		for ; err == nil && m.Dup && int(binary.BigEndian.Uint64(m.Payload)) < want; m, err = s.Next(ctx) {
			m.Ack() // QoS 1: the acknowledgement was lost with its node
		}
		if err != nil {
			return err
		}
		if want >= len(seen) && !kit.Comes(kit.Patience, func() bool { seen = l.seen(); return want < len(seen) }) {
			return fmt.Errorf("message %d was not ordered", want)
		}
		if got := int(binary.BigEndian.Uint64(m.Payload)); got != want || stampOf(&m.Publish) != seen[want] || m.Gap {
			return fmt.Errorf("got message %d at %v, want %d at %v", got, stampOf(&m.Publish), want, seen[want])
		}
		m.Ack()
	}
}

// awaitFollowers waits until all have got the messages before a number, for as long as they
// make progress.
func awaitFollowers(t *testing.T, all []follower, number func(i int) int) {
	t.Helper()
	for i := range all {
		f := &all[i]
		for at := f.next.Load(); at < int64(number(i)); at = f.next.Load() {
			if !kit.Comes(5*kit.Patience, func() bool { return f.next.Load() > at || f.failed.Load() != nil }) {
				t.Fatalf("reader %d is stuck at message %d", i, at)
			}
			if err := f.failed.Load(); err != nil {
				t.Fatalf("reader %d: %v", i, *err)
			}
		}
	}
}

// TestTwentyReaders: node 3 comes back by a checkpoint, and nodes 1 and 2 are killed while they are
// read. The last two readers have persistent sessions.
func TestTwentyReaders(t *testing.T) {
	t.Parallel()
	messages, rate := 40_000, 40
	if *full {
		messages, rate = 10_000_000, 1000
	}
	c := start(t, cluster.Config{Nodes: 4}, "--keep-stream", "1h,2GiB", "--keep-stream-except", "flood")
	l := newLoad(t, c)
	l.fill(messages*5/10, 0)
	c.Kill(3)
	l.fill(messages*4/10, 0)
	l.fill(messages/10, 1)
	c.Flood(0)
	c.Restart(3)
	stop := l.steady(rate)
	defer stop()
	c.WaitReady(3)

	began, all := time.Now(), make([]follower, readers)
	first := func(i int) int { return i * (messages / readers) }
	var subscribers []*client.Subscriber
	measured := l.measure()
	for i := range all {
		at, o := l.seen()[first(i)], client.Options{ClientID: fmt.Sprint("reader", i)}
		from := fmt.Sprint(at.index)
		if i%3 == 0 {
			from = time.Unix(0, at.time).Format(time.RFC3339Nano)
		}
		if i >= readers-2 {
			o.SessionExpiry = 3600
		}
		s := subscribe(t, slices.Concat(c.Nodes[i%4:], c.Nodes[:i%4]), o,
			mqtt.Subscription{Filter: "load", QoS: 1}, from)
		subscribers = append(subscribers, s)
		all[i].next.Store(int64(first(i)))
		go func() { all[i].failed.Store(new(all[i].follow(t.Context(), l, s))) }()
	}
	for _, node := range []int{2, 1} {
		awaitFollowers(t, all[:3], func(i int) int { return first(i) + messages/100/node })
		c.Kill(node)
		c.Restart(node)
		c.WaitReady(node)
	}
	awaitFollowers(t, all, func(int) int { return messages })
	with := measured()
	stop()
	l.fill(1, 1)
	awaitFollowers(t, all, func(int) int { return l.sent })
	m := c.Metrics(3)
	if m["history_fetched_indexes_total"] < float64(messages/4) || m["history_missing_indexes"] > 0 {
		t.Errorf("node 3 has fetched %.0f indexes and lacks %.0f",
			m["history_fetched_indexes_total"], m["history_missing_indexes"])
	}
	t.Logf("%d readers of %d messages took %v; node 3 fetched %.0f indexes, keeps %.0f MiB and uses %.0f MiB of memory",
		readers, l.sent, time.Since(began).Round(time.Second), m["history_fetched_indexes_total"],
		m["history_bytes"]/(1<<20), m.Memory())
	if *full {
		for _, s := range subscribers {
			s.Close()
		}
		defer l.steady(rate)()
		measured = l.measure()
		time.Sleep(2 * time.Minute)
		t.Log(compared(measured(), with))
	}
}

// measure collects the live subscriber's latencies until the result is asked for.
func (l *load) measure() (result func() []time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latencies = []time.Duration{}
	return func() []time.Duration {
		l.mu.Lock()
		defer l.mu.Unlock()
		all := l.latencies
		l.latencies = nil
		return all
	}
}

// compared describes the live subscriber's latencies without and with readers.
func compared(without, with []time.Duration) string {
	p99 := func(all []time.Duration) time.Duration { slices.Sort(all); return all[len(all)*99/100] }
	return fmt.Sprintf("live p99 %v without readers, %v with %d (%.2f times)",
		p99(without), p99(with), readers, float64(p99(with))/float64(p99(without)))
}

// TestLiveLatency measures with and without readers in turn.
func TestLiveLatency(t *testing.T) {
	if !*full {
		t.Skip("needs -full")
	}
	for _, nodes := range []int{4, 1} {
		for _, rate := range []int{1000, 100} {
			t.Run(fmt.Sprintf("%d nodes, %d a second", nodes, rate), func(t *testing.T) { liveLatency(t, nodes, rate) })
		}
	}
}

func liveLatency(t *testing.T, nodes, rate int) {
	c := start(t, cluster.Config{Nodes: nodes}, "--keep-stream", "1h")
	l := newLoad(t, c)
	l.fill(400_000, 0)
	defer l.steady(rate)()
	const rounds, window = 12, 2 * time.Second
	measure := func() []time.Duration {
		result := l.measure()
		time.Sleep(window)
		return result()
	}
	var without, with []time.Duration
	var read atomic.Int64
	for range rounds {
		time.Sleep(window / 8)
		without = append(without, measure()...)
		var all []*client.Client
		for i := range readers {
			all = append(all, kit.Dial(t, c.Nodes[i%nodes].MQTT, client.Options{
				OnMessage: func(*mqtt.Publish) { read.Add(1) },
			}))
			must(t, all[i].SubscribeTo(kit.Context(t), &mqtt.Subscribe{
				Subscriptions: []mqtt.Subscription{{Filter: "load"}},
				UserProperties: mqtt.UserProperties(nil).Add("foxmq-from", fmt.Sprint(1+i*10_000)).Add(
					"foxmq-order",
					"1",
				),
			}))
		}
		with = append(with, measure()...)
		for _, r := range all {
			r.Close()
		}
	}
	t.Logf("%s, which read %.0f messages a second",
		compared(without, with), float64(read.Load())/(rounds*window).Seconds())
}
