package client_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

// proxy passes connections on to a server until the test ends, and returns its own address. It uses
// the server's side of each connection through wrap.
func proxy(t testing.TB, server string, wrap func(net.Conn) net.Conn) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	t.Cleanup(func() { listener.Close() })

	serve := func(accepted net.Conn) {
		defer accepted.Close()
		conn, err := net.Dial("tcp", server)
		if err != nil {
			return
		}
		defer conn.Close()

		go func() {
			io.Copy(conn, accepted)
			conn.Close()
		}()
		io.Copy(accepted, wrap(conn))
	}
	go func() {
		for {
			accepted, err := listener.Accept()
			if err != nil {
				return
			}
			go serve(accepted)
		}
	}()
	return listener.Addr().String()
}

// cutter ends a connection instead of passing on the server's next packet of one type.
type cutter struct {
	at atomic.Int32 // an mqtt.Type; 0 once the cut is made
}

func (c *cutter) wrap(conn net.Conn) net.Conn {
	return &cutConn{Conn: conn, cutter: c, packets: mqtt.NewReader(bufio.NewReader(conn), mqtt.V5, 1<<20)}
}

// during calls f, and fails the test unless a connection was cut at a packet of the type meanwhile.
func (c *cutter) during(t *testing.T, at mqtt.Type, f func()) {
	t.Helper()
	c.at.Store(int32(at))
	f()
	if c.at.Swap(0) != 0 {
		t.Errorf("no %s has come", at)
	}
}

type cutConn struct {
	net.Conn
	cutter  *cutter
	packets *mqtt.Reader
	unread  bytes.Buffer
}

func (c *cutConn) Read(b []byte) (int, error) {
	if c.unread.Len() == 0 {
		p, err := c.packets.Next()
		if err != nil || c.cutter.at.CompareAndSwap(int32(p.Type()), 0) {
			return 0, io.EOF
		}
		c.unread.Write(p.Append(nil, mqtt.V5))
	}
	return c.unread.Read(b)
}

func addresses(cluster *foxmqtest.Cluster, nodes ...int) (all []string) {
	for _, i := range nodes {
		all = append(all, cluster.Addr(i))
	}
	return all
}

// tally counts how often a handler gets each of the numbers that a publisher sends in order.
type tally struct {
	mu      sync.Mutex
	next    int // the lowest number that has not come yet
	again   int // how many numbers have come once more
	skipped []int
	gaps    int
}

func (y *tally) handle(_ context.Context, m *client.Delivery) error {
	y.mu.Lock()
	defer y.mu.Unlock()

	number, _ := strconv.Atoi(string(m.Payload))
	switch {
	case number < y.next:
		y.again++
	case number > y.next:
		y.skipped = append(y.skipped, y.next)
	}
	y.next = max(y.next, number+1)
	if m.Gap {
		y.gaps++
	}
	return nil
}

func (y *tally) reached() int {
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.next
}

// count publishes the numbers from 0 until stop is closed, with many in flight, and returns how
// many.
func count(t *testing.T, c program, topic string, qos byte, stop <-chan struct{}) (total int) {
	for {
		ctx := kit.Context(t)
		var batch []*client.Pending
		for range 20 {
			p, err := c.Send(ctx, client.Message{Topic: topic, Payload: fmt.Append(nil, total), QoS: qos})
			if err != nil {
				t.Errorf("send %d on %s: %v", total, topic, err)
				return total
			}
			batch = append(batch, p)
			total++
		}

		for _, p := range batch {
			if _, err := p.Wait(ctx); err != nil {
				t.Errorf("a message on %s: %v", topic, err)
			}
		}
		select {
		case <-stop:
			return total
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// It publishes as fast as the cluster orders, and would starve parallel tests.
func TestADialledClientLosesNothingInARollingRestart(t *testing.T) {
	cluster := foxmqtest.Start(t, 4, admitUsers, func(o *foxmq.Options) { o.KeepStream = "1h" })
	servers := addresses(cluster, 0, 1, 2, 3)
	reader := dial(t, client.DialOptions{Servers: servers, User: "reader"})

	// A second publisher is elsewhere whenever the reader's node stops, so messages come meanwhile.
	writers := map[byte]program{
		1: dial(t, client.DialOptions{Servers: servers, User: "writer"}),
		2: dial(t, client.DialOptions{Servers: addresses(cluster, 2, 3, 0, 1), User: "writer"}),
	}

	type subscription struct {
		name string
		qos  byte
		*tally
	}
	var all []subscription
	for qos := range writers {
		topic := fmt.Sprint("count/", qos)
		for name, options := range map[string][]client.SubscribeOption{
			"plain":    nil,
			"shared":   nil,
			"no local": {client.NoLocal()},
			"durable":  {client.Durable(topic)},
			"history":  {client.From(0)},
		} {
			filter := topic
			if name == "shared" {
				filter = "$share/g/" + topic
			}
			s := subscription{name, qos, &tally{}}
			reader.mustSubscribe(t, filter, s.handle, options...)
			all = append(all, s)
		}
	}

	stop := make(chan struct{})
	var totals [3]int
	var writing sync.WaitGroup
	for qos, c := range writers {
		writing.Go(func() { totals[qos] = count(t, c, fmt.Sprint("count/", qos), qos, stop) })
	}
	finish := sync.OnceFunc(func() {
		close(stop)
		writing.Wait()
	})
	defer finish()

	awaitProgress := func() {
		for _, s := range all {
			before := s.reached()
			kit.Await(t, "messages for the subscription "+s.name, func() bool { return s.reached() > before })
		}
	}
	for i := range servers {
		awaitProgress()
		cluster.Restart(i)
	}
	awaitProgress()
	finish()

	for _, s := range all {
		kit.Await(t, "the last message for "+s.name, func() bool { return s.reached() == totals[s.qos] })
	}
	reader.Close()

	for _, s := range all {
		toldOfGaps := s.name != "durable" && s.name != "history"
		if s.skipped != nil || s.qos == 2 && s.again > 0 || (s.gaps > 0) != toldOfGaps {
			t.Errorf("%s at QoS %d: of %d messages, it has missed those from %v, and got %d again; %d gaps",
				s.name, s.qos, totals[s.qos], s.skipped, s.again, s.gaps)
		}
	}
	t.Logf("%d messages at QoS 1, %d at QoS 2", totals[1], totals[2])
}

func TestADialledClientOutlastsItsServers(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1), kit.Context(t)
	c, got := dial(t, client.DialOptions{Servers: addresses(cluster, 0)}), make(inbox, 9)
	s := c.mustSubscribe(t, "a", got.handle)
	cluster.Stop(0)

	kit.Await(t, "an error that names the cause", func() bool {
		brief, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
		defer cancel()
		_, err := c.Get(brief, "a")
		return errors.Is(err, context.DeadlineExceeded) && strings.Contains(err.Error(), cluster.Addr(0))
	})

	var calls sync.WaitGroup
	for name, call := range map[string]func() error{
		"forget": func() error { return c.Forget(ctx, "d") },
		"get":    func() error { return errorOf(c.Get(ctx, "a")) },
		"claim": func() error {
			claim, err := c.Claim(ctx, "a")
			if err == nil {
				claim.Release()
			}
			return err
		},
		"publish": func() error {
			return errorOf(c.Publish(ctx, client.Message{Topic: "a", Payload: []byte("1"), QoS: 1}))
		},
	} {
		calls.Go(func() {
			if err := call(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	cluster.Restart(0)
	calls.Wait()
	got.expect(t, "1")

	cluster.Stop(0)
	kit.Must(t, c.Close())
	_, published := c.Publish(ctx, client.Message{Topic: "a"})
	_, proven := c.Receipt(ctx, client.Place{Index: 1})
	for _, err := range []error{s.Err(), published, proven} {
		if !errors.Is(err, client.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestALostAcknowledgementRepeatsNothing(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1, admitUsers), kit.Context(t)
	var cut cutter
	c := dial(t, client.DialOptions{Servers: []string{proxy(t, cluster.Addr(0), cut.wrap)}})
	got := make(inbox, 9)
	program{cluster.Client(0)}.mustSubscribe(t, "a", got.handle)

	for _, test := range []struct {
		lost mqtt.Type
		m    client.Message
	}{
		{mqtt.TypePuback, client.Message{QoS: 1}},
		{mqtt.TypePuback, client.Message{QoS: 1, Once: "1"}},
		{mqtt.TypePuback, client.Message{QoS: 1, If: []client.Condition{client.IfAbsent("b")}}},
		{mqtt.TypePubrec, client.Message{QoS: 2, Once: "2"}},
		{mqtt.TypePubrec, client.Message{QoS: 2}},
		{mqtt.TypePubcomp, client.Message{QoS: 2}},
	} {
		m := test.m
		m.Topic = "a"
		m.Payload = []byte("once")
		cut.during(t, test.lost, func() {
			at, err := c.Publish(ctx, m)
			want := got.expect(t, "once").Place
			if at != want || err != nil {
				t.Errorf("%+v without its %s: at %v, %v; want %v", m, test.lost, at, err, want)
			}
		})

		c.mustPublish(t, "a", "next")
		got.expect(t, "next")
	}

	cut.during(t, mqtt.TypePubcomp, func() {
		sent := must(c.Send(ctx, client.Message{Topic: "$to/gone", QoS: 2}))
		if _, err := sent.Wait(ctx); err != nil || !sent.NoRecipient() {
			t.Errorf("no recipient: %v, %v", sent.NoRecipient(), err)
		}
	})
}

func TestManyWritesUnderWayTakeEffectOnceAndInOrder(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1, admitUsers), kit.Context(t)
	var cut cutter
	c := dial(t, client.DialOptions{Servers: []string{proxy(t, cluster.Addr(0), cut.wrap)}})

	const writes = 500
	for qos, lost := range map[byte]mqtt.Type{1: mqtt.TypePuback, 2: mqtt.TypePubrec} {
		topic, got := fmt.Sprint("count/", qos), &tally{}
		program{cluster.Client(0)}.mustSubscribe(t, topic, got.handle)

		cut.during(t, lost, func() {
			var all []*client.Pending
			for i := range writes {
				m := client.Message{Topic: topic, Payload: fmt.Append(nil, i), QoS: qos}
				if qos == 1 {
					m.Once = fmt.Sprint(i)
				}
				all = append(all, must(c.Send(ctx, m)))
			}
			for _, p := range all {
				must(p.Wait(ctx))
			}
		})

		c.mustPublish(t, topic, fmt.Sprint(writes))
		kit.Await(t, "the last message", func() bool { return got.reached() > writes })
		if got.again > 0 || got.skipped != nil {
			t.Errorf("at QoS %d, %d have come again, and %v late", qos, got.again, got.skipped)
		}
	}
}

func TestAnAtomicPublishThatIsSentAgainTakesEffectOnce(t *testing.T) {
	t.Parallel()
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	var cut cutter
	c, got := dial(t, client.DialOptions{Servers: []string{proxy(t, n.Addr, cut.wrap)}}), make(inbox, 9)
	join(t, n, "watcher").mustSubscribe(t, "a/#", got.handle)

	for lost, qos := range map[mqtt.Type]byte{mqtt.TypePuback: 1, mqtt.TypePubrec: 2, mqtt.TypePubcomp: 2} {
		state := "a/" + lost.String()
		group := client.Atomic{
			If: []client.Condition{client.IfAbsent(state)},
			Messages: []client.Message{
				{Topic: state, Payload: []byte("done"), Retain: true, QoS: qos},
				{Topic: "a/job", Payload: []byte("job")},
			},
		}
		cut.during(t, lost, func() {
			at, err := c.PublishAll(ctx, group)
			want := []client.Place{got.expect(t, "done").Place, got.expect(t, "job").Place}
			if !slices.Equal(at, want) || err != nil {
				t.Errorf("without its %s: at %v, %v; want %v", lost, at, err, want)
			}
		})

		if _, err := c.PublishAll(ctx, group); !errors.As(err, new(*client.ConflictError)) {
			t.Errorf("another one with the same condition: %v", err)
		}
		c.mustPublish(t, "a", "next")
		got.expect(t, "next")
	}
}

func TestCloseWaitsForMessagesAcrossAReconnect(t *testing.T) {
	t.Parallel()
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	var cut cutter
	c := dial(t, client.DialOptions{Servers: []string{proxy(t, n.Addr, cut.wrap)}})

	cut.during(t, mqtt.TypePuback, func() {
		sent := must(c.Send(ctx, client.Message{Topic: "a", QoS: 1}))
		c.Close()
		if _, err := sent.Wait(ctx); err != nil {
			t.Error(err)
		}
	})
}

func TestCloseEndsCallsThatWaitForAServer(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 1), kit.Context(t)
	c := dial(t, client.DialOptions{Servers: addresses(cluster, 0)})
	cluster.Stop(0)

	calls := map[string]func() error{
		"forget":    func() error { return c.Forget(ctx, "d") },
		"subscribe": func() error { return errorOf(c.Subscribe(ctx, "a", inbox(nil).handle)) },
		"no local":  func() error { return errorOf(c.Subscribe(ctx, "a", inbox(nil).handle, client.NoLocal())) },
	}
	var waiting sync.WaitGroup
	for name, call := range calls {
		waiting.Go(func() {
			if err := call(); !errors.Is(err, client.ErrClosed) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	kit.Await(t, "both subscriptions to wait", func() bool { return c.Subscriptions() == 2 })

	c.Close()
	waiting.Wait()
	kit.Must(t, ctx.Err())
}

// Send adds no ID, and the second node has not answered the first attempt.
func TestAnotherNodeRepeatsALostPubrec(t *testing.T) {
	t.Parallel()
	cluster, ctx := foxmqtest.Start(t, 2, admitUsers), kit.Context(t)
	var cut cutter
	servers := []string{proxy(t, cluster.Addr(0), cut.wrap), proxy(t, cluster.Addr(1), cut.wrap)}
	c, got := dial(t, client.DialOptions{Servers: servers}), make(inbox, 9)
	program{cluster.Client(0)}.mustSubscribe(t, "a", got.handle)

	cut.during(t, mqtt.TypePubrec, func() {
		at, err := must(c.Send(ctx, client.Message{Topic: "a", QoS: 2})).Wait(ctx)
		if want := got.next(t).Place; at != want || err != nil {
			t.Errorf("at %v, %v; want %v", at, err, want)
		}
	})
	cut.during(t, mqtt.TypePubrec, func() {
		sent := must(c.Send(ctx, client.Message{Topic: "$to/gone", QoS: 2}))
		if _, err := sent.Wait(ctx); err != nil || !sent.NoRecipient() {
			t.Errorf("no recipient: %v, %v", sent.NoRecipient(), err)
		}
	})
}
