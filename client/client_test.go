package client_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/foxmqtest"
	mqttclient "github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/embedding"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

// program is a client with shorthands.
type program struct{ *client.Client }

// join connects a program with the node until the test ends.
func join(t testing.TB, n *singlenode.Node, name string) program {
	t.Helper()
	return joinThrough(t, name, func(ctx context.Context) (net.Conn, error) { return n.Dial(ctx, name) })
}

// joinThrough returns an embedded client that, unlike one from Server.Client, can outlive a server.
func joinThrough(t testing.TB, name string, dial mqttclient.Dialer) program {
	t.Helper()
	c, err := embedding.Registered[client.Client, client.Message]().NewClient(name, embedding.Server{Dial: dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return program{c}
}

// inbox collects what a handler gets.
type inbox chan *client.Delivery

// handle ends with its subscription, or a full inbox would hold up Close.
func (i inbox) handle(ctx context.Context, m *client.Delivery) error {
	select {
	case i <- m:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (i inbox) next(t testing.TB) *client.Delivery {
	t.Helper()
	select {
	case m := <-i:
		return m
	case <-kit.Context(t).Done():
		t.Fatal("no message comes")
		return nil
	}
}

func (i inbox) expect(t testing.TB, payload string) *client.Delivery {
	t.Helper()
	m := i.next(t)
	if string(m.Payload) != payload {
		t.Fatalf("got %q, want %q", m.Payload, payload)
	}
	return m
}

// expectAfterRestart checks the first new message, and reports whether a gap was announced. The last
// old one may come again first, since the restart can overtake its acknowledgement.
func (i inbox) expectAfterRestart(t testing.TB, last *client.Delivery, payload string) (gap bool) {
	t.Helper()
	m := i.next(t)
	if m.Again && m.Place == last.Place {
		return i.expect(t, payload).Gap || m.Gap
	}

	if string(m.Payload) != payload {
		t.Fatalf("got %q, want %q", m.Payload, payload)
	}
	return m.Gap
}

func (c program) mustSubscribe(
	t testing.TB, filter string, h client.Handler, options ...client.SubscribeOption,
) *client.Subscription {
	t.Helper()
	s, err := c.Subscribe(kit.Context(t), filter, h, options...)
	if err != nil {
		t.Fatalf("subscribe to %s: %v", filter, err)
	}
	return s
}

func (c program) mustPublish(t testing.TB, topic, payload string) client.Place {
	t.Helper()
	at, err := c.Publish(kit.Context(t), client.Message{Topic: topic, Payload: []byte(payload), QoS: 1})
	if err != nil {
		t.Fatalf("publish %s: %v", payload, err)
	}
	return at
}

func TestADirectMessageWithoutRecipientIsReported(t *testing.T) {
	eachKind(t, testADirectMessageWithoutRecipientIsReported)
}

func testADirectMessageWithoutRecipientIsReported(t *testing.T, k kind) {
	cluster := foxmqtest.Start(t, 1, admitUsers)
	c := k.client(t, cluster, 0, "dispatcher")
	must(c.Get(kit.Context(t), "a")) // waits for the machine level
	kit.Dial(t, cluster.Addr(0), mqttclient.Options{ClientID: "here"})
	for qos := range byte(3) {
		for topic, want := range map[string]bool{"$to/here/go": false, "$to/gone/go": true, "nobody/listens": false} {
			p, err := c.Send(kit.Context(t), client.Message{Topic: topic, QoS: qos})
			if err != nil {
				t.Fatal(err)
			}

			at, err := p.Wait(kit.Context(t))
			if err != nil || (at.Index > 0) != k.answers(qos) || p.NoRecipient() != (want && k.answers(qos)) {
				t.Errorf("%s at QoS %d: place %v, no recipient: %v, %v", topic, qos, at, p.NoRecipient(), err)
			}
		}
	}
}

func TestAMessageArrivesAsItWasPublished(t *testing.T) {
	eachKind(t, testAMessageArrivesAsItWasPublished)
}

func testAMessageArrivesAsItWasPublished(t *testing.T, k kind) {
	n := k.start(t)
	c, got := k.join(t, n, "pricing"), make(inbox, 9)
	c.mustSubscribe(t, "bid/#", got.handle)
	for _, m := range []client.Message{
		{Topic: "bid/1"},
		{Topic: "bid/2", Payload: []byte("x"), QoS: 1, Text: true, ContentType: "text/plain"},
		{
			Topic:           "bid/3",
			Payload:         []byte{0, 255},
			QoS:             2,
			Expiry:          time.Hour,
			ResponseTopic:   "answer",
			CorrelationData: []byte{1},
			Properties:      []client.Property{{Name: "a", Value: "1"}, {Name: "a", Value: "2"}, {}},
		},
	} {
		at, err := c.Publish(kit.Context(t), m)
		if err != nil {
			t.Fatal(err)
		}
		d := got.next(t)
		if d.Expiry > m.Expiry || d.Expiry < m.Expiry-kit.Patience {
			t.Errorf("expires in %v, not %v", d.Expiry, m.Expiry)
		}
		if d.Expiry = m.Expiry; !reflect.DeepEqual(d.Message, m) {
			t.Errorf("got  %+v\nwant %+v", d.Message, m)
		}
		if d.Index == 0 || d.Time.IsZero() || at != k.placeOf(d) || d.Gap || d.Again {
			t.Errorf("published at %+v, delivered at %+v, gap %v, again %v", at, d.Place, d.Gap, d.Again)
		}
	}
}

// TestEachSubscriptionGetsItsMessageOnce: filters may overlap, or be the same.
func TestEachSubscriptionGetsItsMessageOnce(t *testing.T) {
	eachKind(t, testEachSubscriptionGetsItsMessageOnce)
}

func testEachSubscriptionGetsItsMessageOnce(t *testing.T, k kind) {
	n := k.start(t)
	c := k.join(t, n, "p")
	var all []inbox
	for _, filter := range []string{"a/b", "a/+", "#", "a/b"} {
		all = append(all, make(inbox, 9))
		c.mustSubscribe(t, filter, all[len(all)-1].handle)
	}
	for _, payload := range []string{"1", "2", "3"} {
		c.mustPublish(t, "a/b", payload)
	}
	for _, i := range all {
		for _, payload := range []string{"1", "2", "3"} {
			i.expect(t, payload)
		}
	}
}

func TestNoLocal(t *testing.T) { eachKind(t, testNoLocal) }

func testNoLocal(t *testing.T, k kind) {
	n := k.start(t)
	c, other, got := k.join(t, n, "p"), k.join(t, n, "p"), make(inbox, 9)
	s := c.mustSubscribe(t, "a/+", got.handle, client.NoLocal())
	c.mustSubscribe(t, "#", got.handle, client.NoLocal())
	if _, err := c.Subscribe(kit.Context(t), "a/+", got.handle, client.NoLocal()); err == nil {
		t.Error("a second one to the same filter")
	}
	c.mustPublish(t, "a/b", "own")
	at := other.mustPublish(t, "a/b", "1")
	if m := got.expect(t, "1"); m.Place != at || m.Gap {
		t.Errorf("at %v, not %v; gap %v", m.Place, at, m.Gap)
	}
	got.expect(t, "1") // by the other filter
	s.Close()
	<-s.Done()
	other.mustPublish(t, "a/b", "2")
	last := got.expect(t, "2")
	n.Restart(0)
	c.mustPublish(t, "a/b", "own") // when it is connected, it has subscribed again
	other.mustPublish(t, "a/b", "3")
	if !got.expectAfterRestart(t, last, "3") {
		t.Error("no gap after a restart")
	}
	c.mustSubscribe(t, "a/+", got.handle, client.NoLocal())
	if len(got) > 0 {
		t.Errorf("%d messages too many", len(got))
	}
}

func TestSendKeepsTheOrder(t *testing.T) { eachKind(t, testSendKeepsTheOrder) }

func testSendKeepsTheOrder(t *testing.T, k kind) {
	n := k.start(t)
	c, got := k.join(t, n, "p"), make(inbox)
	c.mustSubscribe(t, "a", got.handle)
	const count = 5000
	sent := make(chan *client.Pending, count)
	go func() {
		defer close(sent)
		for i := range count {
			p, err := c.Send(kit.Context(t), client.Message{Topic: "a", Payload: fmt.Append(nil, i), QoS: byte(i % 3)})
			if err != nil {
				t.Errorf("send: %v", err)
				return
			}
			sent <- p
		}
	}()
	for i := range count {
		p := <-sent
		at, err := p.Wait(kit.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		if m := got.expect(t, fmt.Sprint(i)); k.placeOf(m) != at {
			t.Fatalf("message %d was ordered at %v and delivered at %v", i, at, m.Place)
		}
	}
}

func TestAMessageComesAgainUntilItIsHandled(t *testing.T) {
	eachKind(t, testAMessageComesAgainUntilItIsHandled)
}

func testAMessageComesAgainUntilItIsHandled(t *testing.T, k kind) {
	n := k.start(t)
	c, got, tries := k.join(t, n, "p"), make(inbox, 9), 0
	c.mustSubscribe(t, "a", func(ctx context.Context, m *client.Delivery) error {
		tries++
		if m.Again != (tries == 2 || tries == 3) {
			t.Errorf("try %d: again is %v", tries, m.Again)
		}
		switch tries {
		case 1:
			m.Payload[0] = 'x'
			return errors.New("not now")
		case 2:
			panic("nor now")
		}
		if _, err := c.Publish(ctx, client.Message{Topic: "b"}); err != nil { // a handler may publish
			t.Error(err)
		}
		return got.handle(ctx, m)
	})
	c.mustPublish(t, "a", "1")
	c.mustPublish(t, "a", "2")
	got.expect(t, "1")
	got.expect(t, "2")
}

func TestAClosedSubscriptionCallsItsHandlerNoMore(t *testing.T) {
	eachKind(t, testAClosedSubscriptionCallsItsHandlerNoMore)
}

func testAClosedSubscriptionCallsItsHandlerNoMore(t *testing.T, k kind) {
	c, calls := k.join(t, k.start(t), "p"), make(chan struct{}, 9)
	s, err := c.Subscribe(kit.Context(t), "a", func(ctx context.Context, _ *client.Delivery) error {
		calls <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
	for range 9 {
		c.mustPublish(t, "a", "")
	}
	<-calls
	s.Close()
	if <-s.Done(); len(calls) > 0 || !errors.Is(s.Err(), client.ErrClosed) {
		t.Errorf("%d calls after Close, and then %v", len(calls), s.Err())
	}
}

func TestRefusals(t *testing.T) { eachKind(t, testRefusals) }

func testRefusals(t *testing.T, k kind) {
	n := k.start(t)
	c := k.join(t, n, "p")
	for _, m := range []client.Message{
		{},
		{Topic: "a/#"},
		{Topic: "a", QoS: 3},
		{Topic: "$SYS/a"},
		{Topic: "a", Payload: make([]byte, 9<<20)},
		{Topic: "a", Text: true, Payload: []byte{255}},
		{Topic: "a", ResponseTopic: "+"},
	} {
		m.QoS = max(m.QoS, k.lowestQoS())

		var refused *client.ReasonError
		if _, err := c.Publish(kit.Context(t), m); !errors.As(err, &refused) || refused.Code < 0x80 {
			t.Errorf("%.20q: %v", m.Topic, err)
		}
	}
	for _, m := range []client.Message{
		{Topic: "a", Expiry: -1},
		{Topic: "a", Properties: []client.Property{{"\x00", ""}}},
		{Topic: "a", CorrelationData: make([]byte, 1<<16)},
	} {
		if _, err := c.Publish(kit.Context(t), m); err == nil {
			t.Errorf("%+.100v: no error", m)
		}
	}
	var refused *client.ReasonError
	if _, err := c.Subscribe(kit.Context(t), "a/#/b", inbox(nil).handle); !errors.As(err, &refused) {
		t.Errorf("subscribe: %v", err)
	}
	c.mustPublish(t, "a", "after all that")
}

func TestADurableSubscriptionResumes(t *testing.T) { eachKind(t, testADurableSubscriptionResumes) }

func testADurableSubscriptionResumes(t *testing.T, k kind) {
	n := singlenode.StartRisen(t)
	pub := k.join(t, n, "pub")
	first, got := k.join(t, n, "ledger"), make(inbox, 9)
	s := first.mustSubscribe(t, "a", got.handle, client.Durable("ledger"), client.ManualAck())
	published := map[string]client.Place{}
	for _, payload := range []string{"1", "2", "3"} {
		published[payload] = pub.mustPublish(t, "a", payload)
	}
	if m := got.expect(t, "1"); m.Gap || m.Again {
		t.Errorf("gap %v, again %v", m.Gap, m.Again)
	}
	got.expect(t, "2").Ack()
	got.expect(t, "3")
	presence := make(inbox, 9)
	watch := pub.mustSubscribe(t, topic.Presence(k.prefix()+"durable/ledger"), presence.handle)
	presence.next(t)
	s.Close()
	<-s.Done()
	presence.expect(t, "") // the connection's end is ordered, and with it the acknowledgement
	watch.Close()
	if !errors.Is(s.Err(), client.ErrClosed) {
		t.Errorf("after Close: %v", s.Err())
	}
	published["4"] = pub.mustPublish(t, "a", "4")
	n.Restart(0)
	second := k.join(t, n, "other")
	s = second.mustSubscribe(t, "a", got.handle, client.Durable("ledger"))
	for _, payload := range []string{"1", "3", "4"} {
		if m := got.expect(t, payload); m.Gap || m.Again != (payload != "4") || m.Place != published[payload] {
			t.Errorf("%s: gap %v, again %v, at %v, not %v", payload, m.Gap, m.Again, m.Place, published[payload])
		}
	}
	s.Close()
	<-s.Done()
	if err := pub.Forget(kit.Context(t), "ledger"); err != nil {
		t.Fatal(err)
	}
	pub.mustPublish(t, "a", "lost")
	second.mustSubscribe(t, "a", got.handle, client.Durable("ledger"))
	pub.mustPublish(t, "a", "5")
	got.expect(t, "5")
}

// TestDurableSubscriptionServesOneProgram: the others stand by, and one takes over when the first
// leaves. During the handover a message may reach more than one of them, but none is missed.
func TestDurableSubscriptionServesOneProgram(t *testing.T) {
	eachKind(t, testDurableSubscriptionServesOneProgram)
}

func testDurableSubscriptionServesOneProgram(t *testing.T, k kind) {
	n := singlenode.StartRisen(t)
	type receipt struct {
		member int
		index  uint64
	}
	const members = 4
	pub, got := k.join(t, n, "pub"), make(chan receipt, 100)
	var subscriptions [members]*client.Subscription
	var all sync.WaitGroup
	for i := range members {
		c := k.join(t, n, fmt.Sprint("member", i))
		all.Go(func() {
			var err error
			subscriptions[i], err = c.Subscribe(kit.Context(t), "a", func(_ context.Context, m *client.Delivery) error {
				got <- receipt{i, m.Index}
				return nil
			}, client.Durable("one"))
			if err != nil {
				t.Errorf("subscribe: %v", err)
			}
		})
	}
	all.Wait()
	if t.Failed() {
		return
	}
	for left := members; left > 0; left-- {
		served := receipt{}
		for range 3 {
			at := pub.mustPublish(t, "a", "")
			for served.index != at.Index {
				select {
				case served = <-got:
				case <-kit.Context(t).Done():
					t.Fatalf("of %d, nobody is served", left)
				}
				if served.index > at.Index {
					t.Fatalf("message %d did not come before %d", at.Index, served.index)
				}
			}
		}
		subscriptions[served.member].Close()
		<-subscriptions[served.member].Done()
	}
}

// TestSubscriptionsSurviveARestart: a durable subscription misses nothing, and any other reports a
// possible gap.
func TestSubscriptionsSurviveARestart(t *testing.T) { eachKind(t, testSubscriptionsSurviveARestart) }

func testSubscriptionsSurviveARestart(t *testing.T, k kind) {
	n := k.start(t)
	c, plain, durable := k.join(t, n, "p"), make(inbox, 9), make(inbox, 9)
	c.mustSubscribe(t, "a", plain.handle)
	c.mustSubscribe(t, "a", durable.handle, client.Durable("d"))
	c.mustPublish(t, "a", "1")
	plain.expect(t, "1")
	last := durable.expect(t, "1")

	n.Restart(0)
	c.mustPublish(t, "a", "2")
	if durable.expectAfterRestart(t, last, "2") {
		t.Error("the durable subscription has a gap")
	}

	kit.Await(t, "the plain subscription to come back", func() bool {
		c.mustPublish(t, "a", "3")
		return len(plain) > 0
	})
	if !plain.next(t).Gap {
		t.Error("the plain subscription has no gap")
	}
}

func TestRequest(t *testing.T) { eachKind(t, testRequest) }

func testRequest(t *testing.T, k kind) {
	n := k.start(t)
	server, c := k.join(t, n, "server"), k.join(t, n, "p")
	server.mustSubscribe(t, "price/get", func(ctx context.Context, m *client.Delivery) error {
		return m.Reply(ctx, client.Message{Payload: append([]byte("price of "), m.Payload...)})
	})
	var all sync.WaitGroup
	for i := range 10 {
		all.Go(func() {
			reply, err := c.Request(kit.Context(t), client.Message{Topic: "price/get", Payload: fmt.Append(nil, i)})
			if err != nil || string(reply.Payload) != fmt.Sprint("price of ", i) {
				t.Errorf("got %+v, %v", reply, err)
			}
		})
	}
	all.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := c.Request(ctx, client.Message{Topic: "nobody"}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("nobody replies: %v", err)
	}
	got := make(inbox, 1)
	server.mustSubscribe(t, "plain", got.handle)
	c.mustPublish(t, "plain", "")
	if err := got.next(t).Reply(kit.Context(t), client.Message{}); err == nil {
		t.Error("a reply to what asks for none")
	}
	for _, to := range []string{
		"$foxmq/first/task", "$foxmq/delay/9/x", "$foxmq/durable/d", k.prefix() + "durable/d", "foxmq/ann/durable/d",
		"$election/foxmq/ann/durable/d", "$election/team/durable/d", "$delayed/1/foxmq/ann/durable/d",
		"$foxmq/resend/cloud",
	} {
		if _, err := c.Publish(kit.Context(t), client.Message{Topic: "plain", ResponseTopic: to}); err != nil {
			t.Fatal(err)
		}
		err := got.next(t).Reply(kit.Context(t), client.Message{Payload: []byte("x")})
		if err == nil || !strings.Contains(err.Error(), "for replies") {
			t.Errorf("a reply on %s: %v", to, err)
		}
	}
}

// TestADialledClientOutlastsItsServers is the counterpart for the other kind.
func TestClientEndsWithTheServer(t *testing.T) {
	t.Parallel()
	n := singlenode.Start(t)
	c, got := join(t, n, "p"), make(inbox, 9)
	s := c.mustSubscribe(t, "a", got.handle)
	if s.Err() != nil {
		t.Error(s.Err())
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	p, err := c.Send(kit.Context(t), client.Message{Topic: "a"})
	if err != nil {
		t.Fatal(err)
	}
	_, err = p.Wait(ctx)
	if err != nil && (!errors.Is(err, client.ErrUncertain) || !errors.Is(err, context.Canceled)) {
		t.Errorf("wait with a context that has ended: %v", err)
	}
	if _, err := p.Wait(kit.Context(t)); err != nil {
		t.Errorf("wait again: %v", err)
	}
	n.End()
	<-s.Done()
	if !errors.Is(s.Err(), client.ErrStopped) {
		t.Errorf("the subscription ended with %v", s.Err())
	}
	if _, err := c.Publish(kit.Context(t), client.Message{Topic: "a"}); !errors.Is(err, client.ErrStopped) {
		t.Errorf("publish: %v", err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	if _, err := c.Publish(kit.Context(t), client.Message{Topic: "a"}); !errors.Is(err, client.ErrClosed) {
		t.Errorf("publish after Close: %v", err)
	}
	if _, err := c.Subscribe(kit.Context(t), "a", got.handle); !errors.Is(err, client.ErrClosed) {
		t.Errorf("subscribe after Close: %v", err)
	}
}

// progressConn shows how far a client has been told that it has read. It passes on one packet at a
// time, so a client that reads again has dealt with the last one.
type progressConn struct {
	net.Conn
	packets *mqtt.Reader
	unread  bytes.Buffer
	last    mqtt.Packet
	told    *atomic.Uint64
}

func (c *progressConn) Read(b []byte) (_ int, err error) {
	if c.unread.Len() == 0 {
		if p, ok := c.last.(*mqtt.Publish); ok && p.Topic == "$SYS/progress" {
			index, _ := strconv.ParseUint(string(p.Payload), 10, 64)
			c.told.Store(index)
		}
		if c.last, err = c.packets.Next(); err != nil {
			return 0, err
		}
		c.unread.Write(c.last.Append(nil, mqtt.V5))
	}
	return c.unread.Read(b)
}

func TestQuietSubscriptionSurvivesARestart(t *testing.T) {
	eachKind(t, testQuietSubscriptionSurvivesARestart)
}

func testQuietSubscriptionSurvivesARestart(t *testing.T, k kind) {
	n := singlenode.StartRisen(t, func(o *foxmq.Options) { o.KeepStream = "1MiB" })
	var told atomic.Uint64
	watched := func(conn net.Conn) net.Conn {
		return &progressConn{Conn: conn, packets: mqtt.NewReader(bufio.NewReader(conn), mqtt.V5, 1<<20), told: &told}
	}

	var c program
	if k == dialled {
		c = dial(t, client.DialOptions{Servers: []string{proxy(t, n.Addr, watched)}})
	} else {
		c = joinThrough(t, "reader", func(ctx context.Context) (net.Conn, error) {
			conn, err := n.Dial(ctx, "reader")
			if err != nil {
				return nil, err
			}
			return watched(conn), nil
		})
	}

	writer := join(t, n, "writer")
	publish := func(topic string, size int) client.Place {
		at, err := writer.Publish(kit.Context(t), client.Message{
			Topic: topic, QoS: 2, Payload: make([]byte, size),
		})
		if err != nil {
			t.Fatal(err)
		}
		return at
	}
	got := make(chan uint64, 100)
	note := func(_ context.Context, m *client.Delivery) error {
		got <- m.Index
		return nil
	}
	start := time.Now()
	s, err := c.Subscribe(kit.Context(t), "alarm", note, client.FromTime(start))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var first uint64
	kit.Await(t, "that the cluster's time has reached the start", func() bool { // it may lag behind the system's
		at := publish("camera", 1)
		first = at.Index
		return !at.Time.Before(start)
	})
	kit.Await(t, "that the subscription has caught up", func() bool { return told.Load() > first })
	var last uint64
	for range 30 {
		last = publish("camera", 100<<10).Index
	}
	kit.Await(t, "progress to the end", func() bool { return told.Load() > last })
	kit.Await(t, "that the history has dropped the start", func() bool {
		old, err := writer.Subscribe(kit.Context(t), "other", note, client.From(first))
		if err == nil {
			old.Close()
		}
		return errors.As(err, new(*client.GapError))
	})
	n.Restart(0)
	writer = join(t, n, "writer") // the old one may not have noticed yet that its connection has ended
	alarm := publish("alarm", 0).Index
	select {
	case index := <-got:
		if index != alarm {
			t.Errorf("got message %d, want %d", index, alarm)
		}
	case <-s.Done():
		t.Errorf("the subscription has ended: %v", s.Err())
	case <-kit.Context(t).Done():
		t.Error("no message")
	}
}

// BenchmarkSend publishes 100 bytes as fast as a lone node orders them, with one subscriber.
func BenchmarkSend(b *testing.B) {
	n := singlenode.Start(b)
	c, last := join(b, n, "p"), make(chan struct{})
	count, total := 0, 0
	c.mustSubscribe(b, "a", func(context.Context, *client.Delivery) error {
		if count++; count == total {
			close(last)
		}
		return nil
	})
	total = b.N
	payload := make([]byte, 100)
	b.ResetTimer()
	for range b.N {
		if _, err := c.Send(b.Context(), client.Message{Topic: "a", Payload: payload, QoS: 1}); err != nil {
			b.Fatal(err)
		}
	}
	<-last
}

// BenchmarkPublish waits until each message is ordered.
func BenchmarkPublish(b *testing.B) {
	n := singlenode.Start(b)
	c := join(b, n, "p")
	for b.Loop() {
		if _, err := c.Publish(b.Context(), client.Message{Topic: "a", QoS: 1}); err != nil {
			b.Fatal(err)
		}
	}
}
