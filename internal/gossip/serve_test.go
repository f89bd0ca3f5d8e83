package gossip

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip/flow"
	"github.com/foxmq/foxmq/test/kit"
)

// In virtual time: two concurrent answers together have exactly the configured rate, and a message
// is hardly delayed by them, since the rate leaves half of the bandwidth.
func TestAnswersKeepToTheRateAndMessagesPassThem(t *testing.T) {
	const rate, size, delay = 1 << 20, 4 << 20, 10 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		w, members := newWorld(delay), simulatedMembers(t, 2)
		w.bandwidth = 2 * rate
		server := serverFunc(func(_ context.Context, _ int, _ []byte, answer io.Writer) error {
			_, err := answer.Write(make([]byte, size))
			return err
		})
		nodes := []*node{
			w.start(t, members, 0),
			w.startWith(t, members, 1, setup{Server: server, Config: Config{ServeRate: rate}}),
		}
		nodes[0].awaitConnected(t, 1)
		nodes[1].awaitConnected(t, 0)
		time.Sleep(time.Minute)

		start := time.Now()
		read := make(chan error, peerRequests)
		for range peerRequests {
			answer := nodes[0].request(t, 1, "?")
			go func() {
				_, err := io.Copy(io.Discard, answer)
				read <- err
			}()
		}
		worst, messages := time.Duration(0), 0
		for len(read) < peerRequests {
			time.Sleep(97 * time.Millisecond)
			sent := time.Now()
			nodes[1].Send(0, &event.Message{Boot: true})
			nodes[0].awaitMessage(t, 1)
			worst, messages = max(worst, time.Since(sent)), messages+1
		}
		took, want := time.Since(start), peerRequests*size*time.Second/rate
		if took < want-flow.Slack || took > want+want/20 {
			t.Errorf("took %v, want %v", took, want)
		}
		// A message waits at most for the rest of a chunk, which takes 31 ms.
		if most := delay + serveChunk*time.Second/(2*rate) + 10*time.Millisecond; worst > most || messages < 50 {
			t.Errorf("of %d messages, one took %v", messages, worst)
		}
		t.Logf("%d bytes in %v; the slowest of %d messages took %v", peerRequests*size, took, messages, worst)
		for range peerRequests {
			if err := <-read; err != nil {
				t.Error(err)
			}
		}
	})
}

// Two unread answers fill only their own windows: messages still pass in both directions, more than
// any window holds, at full speed.
func TestUnreadAnswersDoNotStopMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, members := newWorld(50*time.Millisecond), simulatedMembers(t, 2)
		cfg := setup{Server: serverFunc(endless), Config: Config{ServeRate: 1 << 30, StallTimeout: time.Hour}}
		nodes := []*node{w.startWith(t, members, 0, cfg), w.startWith(t, members, 1, cfg)}
		time.Sleep(time.Minute)
		const grown = 5 << 20 // so much must be read fast until the windows are at their largest
		for range peerRequests {
			answer := nodes[0].request(t, 1, "?")
			if _, err := io.CopyN(io.Discard, answer, grown); err != nil {
				t.Fatal(err)
			}
			defer answer.Close()
		}
		time.Sleep(time.Minute)
		unread := nodes[1].Peers()[0].BytesServed - peerRequests*grown

		// quic-go renews a window once a quarter is read. The write that is blocked has not been counted.
		const least = maxStreamWindow*3/4 - serveChunk
		if unread < peerRequests*least || unread > peerRequests*maxStreamWindow {
			t.Errorf("%d bytes are unread", unread)
		}
		large := &event.Message{Events: []*event.Event{newEvent(t, nodes[0].cfg.Book, 8<<20)}}
		for range 2 {
			for i, n := range nodes {
				start := time.Now()
				if !n.Send(1-i, large) || len(nodes[1-i].awaitMessage(t, i).Events) != 1 {
					t.Fatal("a message is lost")
				}
				if took := time.Since(start); i == 1 && took > 10*w.delay {
					t.Errorf("a message took %v", took)
				}
			}
		}
	})
}

func TestRequesterThatNeverReadsIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, members := newWorld(time.Millisecond), simulatedMembers(t, 2)
		ended := make(chan error, 1)
		server := serverFunc(func(ctx context.Context, peer int, request []byte, answer io.Writer) error {
			err := endless(ctx, peer, request, answer)
			ended <- err
			return err
		})
		nodes := []*node{w.start(t, members, 0), w.startWith(t, members, 1, setup{Server: server})}
		nodes[0].awaitConnected(t, 1)
		nodes[1].awaitConnected(t, 0)
		start := time.Now()
		answer := nodes[0].request(t, 1, "?")
		defer answer.Close()
		if err := <-ended; err == nil {
			t.Error("an endless answer was taken")
		}
		if after := time.Since(start); after < 10*time.Second || after > 11*time.Second {
			t.Errorf("given up after %v", after)
		}
		if _, err := io.Copy(io.Discard, answer); err == nil {
			t.Error("the answer ended as if it were whole")
		}
		exchange(t, nodes[0], nodes[1], &event.Message{})
		if s := nodes[1].Peers()[0]; s.Connects != 1 || s.Malformed != 0 || s.RequestsRefused != 1 {
			t.Errorf("afterwards: %+v", s)
		}
	})
}

// enter sends a hello as member 1, and waits until the node reports it as connected.
func enter(t *testing.T, n *node, members []member) (*quic.Conn, *quic.Stream) {
	t.Helper()
	conn, err := intrude(t, members[0].addr, members[1].key)
	if err != nil {
		t.Fatal(err)
	}
	stream := say(t, conn, greeting(n, func(*hello) {}))
	if _, err = readHello(stream); err != nil {
		t.Fatal(err)
	}
	n.awaitConnected(t, 1)
	return conn, stream
}

// stillHears fails the test unless the node reads a message on the stream.
func stillHears(t *testing.T, n *node, stream *quic.Stream) {
	t.Helper()
	if _, err := stream.Write(endFrame((&event.Message{Boot: true}).Append(beginFrame(nil)))); err != nil {
		t.Fatal(err)
	}
	n.awaitMessage(t, 1)
	if s := n.Peers()[0]; s.Malformed != 0 {
		t.Errorf("taken for malformed: %+v", s)
	}
}

func TestMalformedRequestEndsTheConnection(t *testing.T) {
	for name, request := range map[string][]byte{
		"empty":        {},
		"without body": {0, 0, 0, 0},
		"cut short":    {0, 0, 0, 3, 1, 2},
		"too long":     {0, 1, 0, 1},
		"with more":    {0, 0, 0, 1, 1, 2},
	} {
		t.Run(name, func(t *testing.T) {
			n, members := besieged(t, setup{Server: serverFunc(silent)})
			conn, _ := enter(t, n, members)
			if err := say(t, conn, request).Close(); err != nil {
				t.Fatal(err)
			}
			if err := endOf(t, conn); !closedWith(err, codeMalformed) {
				t.Errorf("ended with %v", err)
			}
			n.awaitLog(t, "malformed message from peer")
			n.awaitDisconnected(t, 1)
			if n.peers()[1].blockedFor() <= 0 {
				t.Error("it is not kept away")
			}
		})
	}
}

func TestRequestThatNeverComesIsGivenUp(t *testing.T) {
	n, members := besieged(t, setup{Server: serverFunc(silent), Config: Config{HandshakeTimeout: 2 * time.Second}})
	conn, messages := enter(t, n, members)
	for range 2 * peerRequests { // the streams are given back
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		stream, err := conn.OpenStreamSync(ctx)
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		if _, err = stream.Write([]byte{0, 0, 0, 9, 1}); err != nil {
			t.Fatal(err)
		}
		var reset *quic.StreamError
		if _, err = io.ReadAll(stream); !errors.As(err, &reset) || !reset.Remote || reset.ErrorCode != streamLate {
			t.Errorf("ended with %v", err)
		}
	}
	stillHears(t, n, messages)
}

// A peer that keeps opening and resetting streams occupies at most two servers, and is
// not penalised.
func TestResetRequestsDoNotPileUp(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	var now, most atomic.Int64
	n, members := besieged(t, setup{Server: serverFunc(func(ctx context.Context, _ int, _ []byte, _ io.Writer) error {
		for busy := now.Add(1); ; {
			if seen := most.Load(); busy <= seen || most.CompareAndSwap(seen, busy) {
				break
			}
		}
		defer now.Add(-1)
		<-ctx.Done()
		time.Sleep(time.Millisecond) // it notices late
		return ctx.Err()
	})})
	conn, messages := enter(t, n, members)
	for i := range 100 {
		stream, err := conn.OpenStreamSync(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		request := frameOf([]byte("?"))
		if _, err = stream.Write(request[:len(request)-i%2]); err != nil {
			t.Fatal(err)
		}
		if i%2 == 0 {
			_ = stream.Close()
			kit.Await(t, "served", func() bool { return now.Load() > 0 })
		}
		stream.CancelRead(0)
		stream.CancelWrite(0)
	}
	stillHears(t, n, messages)
	kit.Await(t, "all have ended", func() bool { return now.Load() == 0 })
	if most.Load() > peerRequests {
		t.Errorf("%d at a time", most.Load())
	}
}

// The node sends a request, and the peer's answer is malformed.
func TestMalformedAnswerEndsTheConnection(t *testing.T) {
	for name, answer := range map[string][]byte{
		"empty":           {},
		"unknown status":  {7},
		"endless refusal": append([]byte{statusRefused}, make([]byte, maxRefusal+1)...),
	} {
		t.Run(name, func(t *testing.T) {
			n, members := besieged(t, setup{})
			conn, _ := enter(t, n, members)
			go func() {
				stream, err := conn.AcceptStream(context.Background())
				if err != nil {
					t.Error(err)
					return
				}
				_, _ = stream.Write(answer)
				_ = stream.Close()
			}()
			if _, err := n.Request(t.Context(), 1, []byte("?")); !errors.Is(err, errAnswer) {
				t.Errorf("got %v", err)
			}
			if err := endOf(t, conn); !closedWith(err, codeMalformed) {
				t.Errorf("ended with %v", err)
			}
		})
	}
}

func TestPacerSharesTheRate(t *testing.T) {
	p := pacer{rate: 1000, start: time.Unix(0, 0)}
	now := time.Unix(1, 0)
	for i, want := range []time.Duration{-flow.Slack, 90, 190, 290} {
		if i > 0 {
			want *= time.Millisecond
		}
		if got := p.grant(now, 100); got != want {
			t.Errorf("grant %d waits %v, want %v", i, got, want)
		}
	}
	if got := p.grant(now.Add(time.Hour), 1); got != -flow.Slack {
		t.Errorf("after an hour, %v are caught up", -got)
	}
}
