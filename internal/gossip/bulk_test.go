package gossip

import (
	"context"
	"io"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// A long answer uses the link, and messages do not wait long behind it, although the buffer
// is endless.
func TestLongAnswerKeepsTheQueueShort(t *testing.T) {
	const seconds = 20
	for _, bandwidth := range []int{32_000, 125_000} {
		for _, delay := range []time.Duration{time.Millisecond, 20 * time.Millisecond, 100 * time.Millisecond} {
			synctest.Test(t, func(t *testing.T) {
				w, members := newWorld(delay), simulatedMembers(t, 2)
				w.bandwidth = bandwidth
				serve := func(_ context.Context, _ int, _ []byte, answer io.Writer) error {
					_, err := answer.Write(make([]byte, seconds*bandwidth))
					return err
				}
				server := w.startWith(t, members, 0, setup{Server: serverFunc(serve)})
				client := w.start(t, members, 1)
				time.Sleep(15 * time.Second)

				began := time.Now()
				answer, err := client.Request(t.Context(), 0, []byte{1})
				if err != nil {
					t.Fatal(err)
				}
				defer answer.Close()
				done := make(chan error, 1)
				go func() {
					_, err := io.Copy(io.Discard, answer)
					done <- err
				}()

				var longest time.Duration
				for len(done) == 0 {
					sent := time.Now()
					server.Send(1, &event.Message{})
					client.awaitMessage(t, 0)
					longest = max(longest, time.Since(sent)-delay)
					time.Sleep(50 * time.Millisecond)
				}
				took := time.Since(began)
				t.Logf("%d B/s, %v apart: took %v, and a message waited %v", bandwidth, delay, took, longest)
				if err := <-done; err != nil || took > seconds*time.Second*5/4 || longest > 800*time.Millisecond {
					t.Errorf("too slow, or failed: %v", err)
				}
			})
		}
	}
}

func TestLongAnswerGrowsBesideForeignDelay(t *testing.T) {
	const rtt = 250 * time.Millisecond
	s := quic.ConnectionStats{MinRTT: time.Millisecond, LatestRTT: rtt, SmoothedRTT: rtt}
	var w bulkWindow

	began := time.Unix(0, 0)
	w.grant(began, quic.ConnectionStats{}, serveChunk) // the delay begins during the answer
	for now := began; w.window < 1<<20; {
		_, pause := w.grant(now, s, serveChunk)
		now = now.Add(max(0, pause))
		if now.Sub(began) > 4*foreignAfter {
			t.Fatalf("the window stays at %.0f bytes", w.window)
		}
	}
}

// timeToSend returns how long the window holds back an answer on a path without a bottleneck. Other
// traffic adds a varying delay with the given mean.
func timeToSend(bytes int, rtt, foreign time.Duration) time.Duration {
	random := rand.New(rand.NewPCG(1, 2))
	s := quic.ConnectionStats{MinRTT: rtt, SmoothedRTT: rtt + foreign}
	var w bulkWindow

	began := time.Unix(0, 0)
	now := began
	for bytes > 0 {
		s.LatestRTT = rtt + time.Duration((0.5+random.Float64())*float64(foreign))
		s.SmoothedRTT += (s.LatestRTT - s.SmoothedRTT) / 8
		size, pause := w.grant(now, s, serveChunk)
		bytes -= size
		now = now.Add(max(0, pause))
	}
	return now.Sub(began)
}

// A delay near bulkQueue must not hold the window just above its least size.
func TestLongAnswerIsFastOnABusyLink(t *testing.T) {
	for foreign := time.Duration(0); foreign <= bulkQueue*3/2; foreign += bulkQueue / 10 {
		if took := timeToSend(20e6, time.Millisecond, foreign); took > 4*foreignAfter {
			t.Errorf("20 MB take %v beside a delay of %v", took, foreign)
		}
	}
}

// Earlier releases wait 3 s for a whole segment of the history, in base64.
func TestLongAnswerIsFastOnALongPath(t *testing.T) {
	const rtt = 300 * time.Millisecond
	if took := rtt + timeToSend(1.4e6, rtt, 0); took > 3*time.Second {
		t.Errorf("a segment takes %v", took)
	}
}

func TestPeersConnectThroughFullBuffers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, members := newWorld(2*time.Second), simulatedMembers(t, 2)
		a, b := w.start(t, members, 0), w.start(t, members, 1)
		a.awaitConnected(t, 1)
		exchange(t, a, b, &event.Message{})
	})
}
