package client_test

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/singlenode"
)

func (p program) mustWin(t *testing.T, name, value string) *client.Bid {
	t.Helper()
	bid, won, err := p.OwnFirst(kit.Context(t), name, []byte(value))
	if !won || err != nil {
		t.Fatalf("won: %v, %v", won, err)
	}
	return bid
}

func TestABidEndsWithItsReleaseOrItsWinner(t *testing.T) {
	eachKind(t, func(t *testing.T, k kind) {
		n, ctx := singlenode.StartRisen(t), kit.Context(t)
		c, other := k.join(t, n, "p"), join(t, n, "other")
		w := must(other.Watch(ctx, "a"))

		bid := c.mustWin(t, "a", "1")
		if _, won, err := other.OwnFirst(ctx, "a", []byte("x")); won || err != nil {
			t.Errorf("a second bid: %v, %v", won, err)
		}
		kit.Must(t, bid.Release(ctx))

		replaced := c.mustWin(t, "a", "2")
		other.mustRetain(t, "a", "done")
		kit.Must(t, replaced.Release(ctx))
		other.mustRetain(t, "a", "open")
		other.mustRetain(t, "a", "")

		bid = c.mustWin(t, "a", "3")
		c.Close()
		<-bid.Context().Done()
		expectChanges(t, w, "synced", "a=1", "-a", "a=2", "a=done", "a=open", "-a", "a=3", "-a")
	})
}

func TestBidsReturnAfterARestart(t *testing.T) {
	eachKind(t, func(t *testing.T, k kind) {
		n, ctx := singlenode.StartRisen(t), kit.Context(t)
		c := k.join(t, n, "p")
		var bids []*client.Bid
		for i := range 10 {
			bids = append(bids, c.mustWin(t, "a/"+strconv.Itoa(i), "p"))
		}
		last := must(c.Get(ctx, "a/9"))

		n.Restart(0)
		kit.Await(t, "the new bids", func() bool {
			renewed := 0
			for _, value := range must(c.List(ctx, "a/#")) {
				if value.Index > last.Index {
					renewed++
				}
			}
			return renewed == len(bids)
		})
		for _, bid := range bids {
			kit.Must(t, context.Cause(bid.Context()))
		}
	})
}

func TestABidOutlastsALostAcknowledgementButNotARival(t *testing.T) {
	t.Parallel()
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	other := join(t, n, "other")
	w := must(other.Watch(ctx, "a"))

	var cut cutter
	var conn atomic.Pointer[net.Conn]
	var shut atomic.Bool
	var connections atomic.Int32
	address := proxy(t, n.Addr, func(node net.Conn) net.Conn {
		if connections.Add(1) <= 3 { // the fourth only reads
			conn.Store(&node)
		}
		if shut.Load() {
			node.Close()
		}
		return cut.wrap(node)
	})
	c := dial(t, client.DialOptions{Servers: []string{address}})

	var bid *client.Bid
	cut.during(t, mqtt.TypePuback, func() { bid = c.mustWin(t, "a", "p") })
	expectChanges(t, w, "synced", "a=p", "-a", "a=p")

	// This stands for a win that the cluster has not deleted yet.
	earlier := must(other.Get(ctx, "a")).Message
	earlier.Payload = []byte("earlier")
	must(other.Publish(ctx, earlier))
	(*conn.Load()).Close()
	kit.Await(t, "the bid's look at the winner", func() bool { return connections.Load() > 3 })
	other.mustRetain(t, "a", "")
	expectChanges(t, w, "a=earlier", "-a", "a=p")

	shut.Store(true)
	(*conn.Load()).Close()
	kit.Await(t, "the rival's win", func() bool { return must(other.First(ctx, "a", []byte("other"))) })
	shut.Store(false)

	<-bid.Context().Done()
	if cause := context.Cause(bid.Context()); !errors.As(cause, new(*client.ConflictError)) {
		t.Errorf("the bid has ended with %v", cause)
	}
	expectValues(t, must(c.List(ctx, "a")), "a=other")
}

func TestAWinIsReleasedIfItsCallerHasLeft(t *testing.T) {
	t.Parallel()
	n, ctx := singlenode.StartRisen(t), kit.Context(t)
	w := must(join(t, n, "other").Watch(ctx, "a"))
	c, cut := dialMuted(t, n)

	call, leave := context.WithCancel(ctx)
	result := make(chan error)
	go func() {
		_, _, err := c.OwnFirst(call, "a", []byte("p"))
		result <- err
	}()
	expectChanges(t, w, "synced", "a=p")
	leave()
	if err := <-result; !errors.Is(err, client.ErrUncertain) {
		t.Errorf("the call has ended with %v", err)
	}

	cut() // the bid is sent again, and wins again
	c.mustWin(t, "a", "again")
	expectChanges(t, w, "-a", "a=p", "-a", "a=again")
}
