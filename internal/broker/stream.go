package broker

import (
	"context"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Stream accepts commands for the ordered stream; *txpool.Pool implements it. Results come back through Broker.Applied, in the
// order of submission for each client. The key identifies the client for fair scheduling. A command is encoded before the call
// returns, so the caller may reuse it.
type Stream interface {
	// Submit adds a command. It blocks while too much waits to be ordered, until ctx ends.
	Submit(ctx context.Context, from fair.Key, cmd replica.Command, token replica.Token) error
	// TrySubmit is like Submit but fails instead of blocking.
	TrySubmit(from fair.Key, cmd replica.Command, token replica.Token) error
	// Withdraw removes a CONNECT that has not been sent to other nodes yet, and reports whether it could.
	Withdraw(from fair.Key, token replica.Token) bool
}

// State is the replicated state, up to the last transaction applied on this node.
type State interface {
	// Do runs f on the apply goroutine, between two calls of Applied, and returns when it has run. The only error is
	// that the node has stopped.
	Do(f func(*replica.Machine)) error
	// Stalled reports that nothing can be ordered because too few nodes are connected, and that this node has applied
	// all that was ordered. A node that has just started and does not know that yet is not stalled.
	Stalled() bool
	// Idle reports whether this node has applied all transactions that it knows of, and the host is not busy with other work.
	Idle() bool
}
