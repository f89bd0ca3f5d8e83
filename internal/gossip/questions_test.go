package gossip

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// anyQuestion answers every request with nothing.
type anyQuestion struct{}

func (anyQuestion) Takes([]byte) bool                                   { return true }
func (anyQuestion) Serve(context.Context, int, []byte, io.Writer) error { return nil }

// TestQuestionsDoNotCountAsRequests: an open page must not delay a node that catches up.
func TestQuestionsDoNotCountAsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, members := newWorld(time.Millisecond), simulatedMembers(t, 2)
		asked := w.startWith(t, members, 0, setup{Config: Config{Questions: anyQuestion{}}})
		asking := w.start(t, members, 1)
		asking.awaitConnected(t, 0)
		asked.awaitConnected(t, 1)
		for range 3 * requestBurst {
			answer, err := asking.Request(t.Context(), 0, []byte("?"))
			if err != nil {
				t.Fatal(err)
			}
			answer.Close()
		}
		if s := asked.Peers()[0]; s.RequestsDelayed != 0 {
			t.Errorf("counted: %+v", s)
		}
	})
}
