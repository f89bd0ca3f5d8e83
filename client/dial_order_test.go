package client_test

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

// mutedConn discards what the server sends, once it is muted.
type mutedConn struct {
	net.Conn
	muted atomic.Bool
}

func (c *mutedConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || !c.muted.Load() {
			return n, err
		}
	}
}

// dialMuted returns a client whose publisher gets no answers until the test calls cut.
func dialMuted(t *testing.T, n *singlenode.Node) (c program, cut func()) {
	t.Helper()
	var first atomic.Pointer[mutedConn]
	addr := proxy(t, n.Addr, func(conn net.Conn) net.Conn {
		wrapped := &mutedConn{Conn: conn}
		first.CompareAndSwap(nil, wrapped)
		return wrapped
	})

	c = dial(t, client.DialOptions{Servers: []string{addr}})
	first.Load().muted.Store(true)
	return c, func() { first.Load().Close() }
}

func (c program) mustSend(t *testing.T, m client.Message) *client.Pending {
	t.Helper()
	p, err := c.Send(kit.Context(t), m)
	kit.Must(t, err)
	return p
}

func TestASentMessageDoesNotFollowALaterOne(t *testing.T) {
	t.Parallel()
	n := singlenode.StartRisen(t)
	other := dialled.join(t, n, "other")

	for name, test := range map[string]struct {
		qos           byte
		hasID         bool
		laterHasID    bool
		wantUncertain bool
	}{
		"QoS 1 with IDs":           {qos: 1, hasID: true, laterHasID: true},
		"QoS 2":                    {qos: 2},
		"QoS 2 with IDs":           {qos: 2, hasID: true, laterHasID: true},
		"only the later has an ID": {qos: 1, laterHasID: true, wantUncertain: true},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, got := kit.Context(t), make(inbox, 9)
			_, err := other.Publish(ctx, client.Message{Topic: name, Payload: []byte("old"), QoS: 1, Retain: true})
			kit.Must(t, err)
			other.mustSubscribe(t, name, got.handle)
			got.expect(t, "old")

			// The first is refused, and the deletion makes its condition hold. Both answers are lost.
			deletion := client.Message{Topic: name, QoS: test.qos, Retain: true}
			refused := deletion
			refused.Payload = []byte("overtaken")
			refused.If = []client.Condition{client.IfAbsent("")}
			if test.hasID {
				refused.Once = name + " 1"
			}
			if test.laterHasID {
				deletion.Once = name + " 2"
			}

			c, cut := dialMuted(t, n)
			first := c.mustSend(t, refused)
			second := c.mustSend(t, deletion)
			deleted := got.expect(t, "")

			// This one is refused too, but nothing has overtaken it.
			retried := client.Message{Topic: name, Payload: []byte("last"), QoS: test.qos, Once: name + " 3"}
			retried.If = []client.Condition{client.IfAbsent(name + "/lock")}
			lock := client.Message{Topic: name + "/lock", Payload: []byte("x"), QoS: 1, Retain: true}
			_, err = other.Publish(ctx, lock)
			kit.Must(t, err)
			third := c.mustSend(t, retried)
			cut()

			_, err = first.Wait(ctx)
			if !test.wantUncertain {
				expectError(t, err, mqtt.UnspecifiedError, "later message")
			} else if !errors.Is(err, client.ErrUncertain) {
				t.Errorf("the first message: got %v, want ErrUncertain", err)
			}
			if at, err := second.Wait(ctx); err != nil || at != deleted.Place || second.Repeated() {
				t.Errorf("the deletion: got %v and %v, want %v and no repetition", at, err, deleted.Place)
			}
			if _, err := third.Wait(ctx); !errors.As(err, new(*client.ConflictError)) {
				t.Errorf("the last message: got %v, want its conflict", err)
			}

			c.mustPublish(t, name, "end")
			got.expect(t, "end")
		})
	}
}

func TestAnOvertakenMessageReportsItsConflict(t *testing.T) {
	t.Parallel()
	n := singlenode.StartRisen(t)
	other := dialled.join(t, n, "other")
	other.mustRetain(t, "taken", "theirs")

	for _, condition := range []client.Condition{client.IfAbsent(""), client.IfAbsent("taken"), "claim 1 leader"} {
		for _, qos := range []byte{1, 2} {
			name := string(condition) + strconv.Itoa(int(qos))
			got := make(inbox, 9)
			other.mustSubscribe(t, name, got.handle)

			c, cut := dialMuted(t, n)
			refused := client.Message{Topic: "taken", Payload: []byte("mine"), QoS: qos, Retain: true, Once: name}
			refused.If = []client.Condition{condition}
			first := c.mustSend(t, refused)
			c.mustSend(t, client.Message{Topic: name, Payload: []byte("later"), QoS: qos, Once: name + " later"})
			got.expect(t, "later")
			cut()

			_, err := first.Wait(kit.Context(t))
			if conflict, ok := errors.AsType[*client.ConflictError](err); !ok || conflict.Condition != condition {
				t.Errorf("%q at QoS %d: got %v, want its conflict", condition, qos, err)
			}
		}
	}
}

func TestAMessageWithoutAnIDDoesNotFollowALaterOneOnAnotherTopic(t *testing.T) {
	t.Parallel()
	n, got := singlenode.StartRisen(t), make(inbox, 9)
	dialled.join(t, n, "other").mustSubscribe(t, "robot/#", got.handle)

	c, cut := dialMuted(t, n)
	drive := c.mustSend(t, client.Message{Topic: "robot/motor", Payload: []byte("drive"), QoS: 1})
	c.mustSend(t, client.Message{Topic: "robot/brake", Payload: []byte("stop"), QoS: 1, Once: "stop"})
	got.expect(t, "drive")
	got.expect(t, "stop")
	cut()

	if _, err := drive.Wait(kit.Context(t)); !errors.Is(err, client.ErrUncertain) {
		t.Errorf("the earlier message: got %v, want ErrUncertain", err)
	}
	c.mustPublish(t, "robot/end", "end")
	got.expect(t, "end")
}

func TestACallThatHasTimedOutDoesNotFollowALaterOne(t *testing.T) {
	t.Parallel()
	n := singlenode.StartRisen(t)
	other := dialled.join(t, n, "other")

	for name, call := range map[string]func(context.Context, program, client.Message) error{
		"Publish": func(ctx context.Context, c program, m client.Message) error { return errorOf(c.Publish(ctx, m)) },
		"Request": func(ctx context.Context, c program, m client.Message) error { return errorOf(c.Request(ctx, m)) },
	} {
		t.Run(name, func(t *testing.T) {
			got := make(inbox, 9)
			other.mustRetain(t, name, "old")
			other.mustSubscribe(t, name, got.handle)
			got.expect(t, "old")

			// The message is refused, and the deletion makes its condition hold. Both answers are lost.
			c, cut := dialMuted(t, n)
			refused := client.Message{Topic: name, Payload: []byte("overtaken"), QoS: 1, Retain: true}
			refused.If = []client.Condition{client.IfAbsent("")}
			kit.Await(t, "a call that ends after it has sent its message", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
				defer cancel()
				err := call(ctx, c, refused)
				return errors.Is(err, client.ErrUncertain) || strings.Contains(err.Error(), "no reply")
			})
			c.mustSend(t, client.Message{Topic: name, QoS: 1, Retain: true, Once: name})
			got.expect(t, "")
			cut()

			c.mustPublish(t, name, "end")
			got.expect(t, "end")
		})
	}
}

// Without IDs, the client cannot ask which messages have taken effect.
func TestMessagesWithoutIDsAreRepeatedInOrder(t *testing.T) {
	t.Parallel()
	n, got := singlenode.StartRisen(t), make(inbox, 9)
	other := dialled.join(t, n, "other")
	other.mustRetain(t, "a", "old")
	other.mustSubscribe(t, "a", got.handle)
	got.expect(t, "old")

	c, cut := dialMuted(t, n)
	absent := []client.Condition{client.IfAbsent("")}
	c.mustSend(t, client.Message{Topic: "a", Payload: []byte("refused at first"), QoS: 1, Retain: true, If: absent})
	c.mustSend(t, client.Message{Topic: "a", QoS: 1, Retain: true})
	got.expect(t, "")
	cut()

	got.expect(t, "refused at first")
	got.expect(t, "")
}

func TestAGroupGetsBackWhatASubscriberHasNotHandled(t *testing.T) {
	eachKind(t, testAGroupGetsBackWhatASubscriberHasNotHandled)
}

func testAGroupGetsBackWhatASubscriberHasNotHandled(t *testing.T, k kind) {
	c, got := k.join(t, singlenode.StartRisen(t), "p"), make(inbox, 9)
	begun := make(chan struct{}, 9)
	stuck := c.mustSubscribe(t, "$share/g/a", func(ctx context.Context, _ *client.Delivery) error {
		begun <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	})
	for i := range 3 {
		c.mustPublish(t, "a", strconv.Itoa(i))
	}
	<-begun

	c.mustSubscribe(t, "$share/g/a", got.handle)
	stuck.Close()
	for i := range 3 {
		got.expect(t, strconv.Itoa(i))
	}
}

func TestSentMessagesKeepTheirOrderThroughRestarts(t *testing.T) {
	eachKind(t, testSentMessagesKeepTheirOrderThroughRestarts)
}

func testSentMessagesKeepTheirOrderThroughRestarts(t *testing.T, k kind) {
	n := singlenode.StartRisen(t)
	c := k.join(t, n, "p")

	// A second effect would be a conflict.
	var sent []*client.Pending
	for i := range 600 {
		name := strconv.Itoa(i)
		m := client.Message{Topic: name, Payload: []byte("x"), QoS: byte(1 + i/300), Retain: true, Once: name}
		m.If = []client.Condition{client.IfAbsent("")}
		sent = append(sent, c.mustSend(t, m))
		if i%300 == 200 {
			n.Restart(0)
		}
	}

	var last client.Place
	for i, p := range sent {
		at, err := p.Wait(kit.Context(t))
		if err != nil || at.Index <= last.Index || p.Repeated() {
			t.Fatalf("message %d: got %v and %v, want a place after %v and no repetition", i, at, err, last)
		}
		last = at
	}
}
