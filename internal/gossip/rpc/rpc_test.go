package rpc

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type refused struct{ error }

func (refused) Refusal() string { return "malformed" }

// doubling returns a member whose question doubles a number, which takes as many milliseconds.
func doubling(cfg Config) (*Members, *Question[int, []int]) {
	m := New(cfg)
	return m, Define(m, "double", func(_ context.Context, n *int) ([]int, error) {
		time.Sleep(time.Duration(*n) * time.Millisecond)
		return []int{2 * *n}, nil
	})
}

func TestSilentPeerIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		good, _ := doubling(Config{})
		refusals := 0
		_, q := doubling(Config{
			Numbers: func() []int { return []int{0, 1, 2, 3, 4, 5, 7, 8} },
			Request: func(ctx context.Context, peer int, request []byte) (_ io.ReadCloser, err error) {
				var answer bytes.Buffer
				switch peer {
				case 1:
					err = good.Serve(ctx, 0, request, &answer)
				case 2:
					err = New(Config{}).Serve(ctx, 0, request, &answer)
				case 3:
					refusals++
					err = refused{}
				case 4:
					<-ctx.Done()
					err = ctx.Err()
				case 5:
					answer.WriteString(`{"answer": "seven"}`)
				case 8:
					answer.WriteString(`{"answer": null, "answer": {"": {}}}`)
				case 7:
					answer.WriteString(`{"a\":": 1, "answer": [` + strings.Repeat("0,", maxObjects+1) + `0]}`)
				}
				return io.NopCloser(&answer), err
			},
		})
		for range 2 {
			const want = "[{0 [14]} {1 [14]}] [{2 the node runs an older release} {3 the node runs an older release} {4 no answer within 3s} " +
				"{5 malformed answer} {7 the answer is too long; ask for less} {8 malformed answer}]"
			if got := fmt.Sprint(q.All(t.Context(), new(7))); got != want || refusals != 1 {
				t.Errorf("got %s after %d refusals", got, refusals)
			}
		}
	})
}

func TestPeerGetsItsShareOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := doubling(Config{})
		serve := func(peer, times int) time.Duration {
			start := time.Now()
			for range times {
				m.Serve(t.Context(), peer, []byte("?double 100"), io.Discard)
			}
			return time.Since(start).Round(time.Second)
		}
		if greedy, other := serve(1, 1000), serve(2, 10); greedy != 390*time.Second || other != time.Second {
			t.Errorf("100 s of work take %v, and then 1 s for another peer %v", greedy, other)
		}
	})
}

func TestUrgentQuestionPassesASlowOneAndKnowsItsAsker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		who := func(ctx context.Context, _ *struct{}) (int, error) { return Asker(ctx), nil }
		peer, _ := doubling(Config{})
		DefineUrgent(peer, "who", who)
		m, slow := doubling(Config{
			Self: 5,
			Request: func(ctx context.Context, _ int, request []byte) (io.ReadCloser, error) {
				var answer bytes.Buffer
				return io.NopCloser(&answer), peer.Serve(ctx, 5, request, &answer)
			},
		})
		urgent, done := DefineUrgent(m, "who", who), make(chan struct{})
		go func() { defer close(done); slow.One(t.Context(), 1, new(2000)) }()
		synctest.Wait()
		asker, err := urgent.One(t.Context(), 1, &struct{}{})
		select {
		case <-done:
			t.Error("it waited for the slow question")
		default:
		}
		if <-done; asker != 5 || err != nil {
			t.Errorf("asked by %d: %v", asker, err)
		}
	})
}
