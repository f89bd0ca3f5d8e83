package node

import (
	"io"
	"testing"

	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/store"
)

// TestTailOfARestoringNode: a peer that asks for a log while this node is still restoring leaves no
// reference to it behind.
func TestTailOfARestoringNode(t *testing.T) {
	n := newTestNode(t, 4, func(cfg *Config) { cfg.Disk = &flaky{} })
	n.server.tails.Put(1, &tail{Tail: &store.Tail{}, birth: 10})
	if err := n.Serve(t.Context(), 1, (&transfer.LogRequest{Birth: 20}).Append(nil), io.Discard); err == nil {
		t.Fatal("it is served")
	}
	if !n.server.tails.Holds(1) || n.server.tails.Holds(2) {
		t.Error("want 2 users of the log: the shelf and this test")
	}
}
