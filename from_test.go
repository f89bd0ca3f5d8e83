package foxmq_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

func TestSubscribeFromThePast(t *testing.T) {
	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) { o.KeepStream = "1h,1MiB" })
	var places []foxmq.Place
	publish := func(size int) {
		at, err := cluster.Client(0).Publish(kit.Context(t), foxmq.Message{Topic: "bid", QoS: 2, Retain: true, Payload: make([]byte, size)})
		if err != nil {
			t.Fatal(err)
		}
		places = append(places, at)
	}
	expect := func(first int, options ...foxmq.SubscribeOption) {
		t.Helper()
		got := make(chan foxmq.Place, 100)
		s, err := cluster.Client(0).Subscribe(kit.Context(t), "bid", func(_ context.Context, m *foxmq.Delivery) error {
			got <- m.Place
			return nil
		}, options...)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		kit.Await(t, "the past", func() bool { return len(got) >= len(places)-first })
		publish(1)
		kit.Await(t, "the present", func() bool { return len(got) >= len(places)-first })
		if i := slices.IndexFunc(places[first:], func(want foxmq.Place) bool { return <-got != want }); i >= 0 {
			t.Errorf("message %d has another place", first+i)
		}
	}
	for range 5 {
		publish(1)
	}
	cluster.Restart(0)
	expect(0, foxmq.From(0))
	expect(0, foxmq.After(foxmq.Place{}))
	expect(1, foxmq.From(places[1].Index))
	expect(3, foxmq.After(places[2]))
	expect(4, foxmq.FromTime(places[4].Time))
	expect(2, foxmq.FromTime(places[2].Time), foxmq.Durable("audit"))

	ignore := func(context.Context, *foxmq.Delivery) error { return nil }
	kit.Await(t, "a gap", func() bool {
		publish(300 << 10)
		s, err := cluster.Client(0).Subscribe(kit.Context(t), "bid", ignore, foxmq.From(1))
		if err == nil {
			s.Close()
		}
		gap, ok := errors.AsType[*foxmq.GapError](err)
		return ok && gap.First > 1
	})
	_, err := foxmqtest.Start(t, 1).Client(0).Subscribe(kit.Context(t), "bid", ignore, foxmq.From(0))
	if err == nil || !strings.Contains(err.Error(), "--keep-stream") {
		t.Errorf("without a history: %v", err)
	}
}

// progressConn shows how far a client has been told that it has read. It passes on one packet at a time, so a client that reads again
// has dealt with the last one.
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
	cluster := foxmqtest.Start(t, 1, func(o *foxmq.Options) { o.KeepStream = "1MiB" })
	var restarting sync.Mutex
	var told atomic.Uint64
	c, err := foxmq.NewClient("reader", func(ctx context.Context) (net.Conn, error) {
		restarting.Lock()
		defer restarting.Unlock()
		conn, err := foxmq.DialAs(cluster.Server(0), ctx, "reader")
		if err != nil {
			return nil, err
		}
		return &progressConn{Conn: conn, packets: mqtt.NewReader(bufio.NewReader(conn), mqtt.V5, 1<<20), told: &told}, nil
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	publish := func(topic string, size int) uint64 {
		at, err := cluster.Client(0).Publish(kit.Context(t), foxmq.Message{Topic: topic, QoS: 2, Payload: make([]byte, size)})
		if err != nil {
			t.Fatal(err)
		}
		return at.Index
	}
	got := make(chan uint64, 100)
	note := func(_ context.Context, m *foxmq.Delivery) error {
		got <- m.Index
		return nil
	}
	s, err := c.Subscribe(kit.Context(t), "alarm", note, foxmq.FromTime(time.Now()))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	first := publish("camera", 1)
	kit.Await(t, "that the subscription has caught up", func() bool { return told.Load() > first })
	var last uint64
	for range 30 {
		last = publish("camera", 100<<10)
	}
	kit.Await(t, "progress to the end", func() bool { return told.Load() > last })
	kit.Await(t, "that the history has dropped the start", func() bool {
		old, err := cluster.Client(0).Subscribe(kit.Context(t), "other", note, foxmq.From(first))
		if err == nil {
			old.Close()
		}
		return errors.As(err, new(*foxmq.GapError))
	})
	restarting.Lock()
	cluster.Restart(0)
	restarting.Unlock()
	alarm := publish("alarm", 0)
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
