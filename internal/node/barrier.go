package node

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// barrier receives the result of a command when that has been applied on this node.
type barrier chan passage

type passage struct {
	index   uint64
	outcome replica.Outcome
}

// barrier returns when everything that was acknowledged on any node before the call has been applied here, and up to which
// index that is. What was acknowledged is in a decided round, and an event that is made now comes in a later one.
func (n *Node) barrier(ctx context.Context) (index uint64, err error) {
	p, err := n.order(ctx, &replica.Tick{})
	return p.index, err
}

// order submits a command and returns when it has been applied here.
func (n *Node) order(ctx context.Context, cmd replica.Command) (p passage, err error) {
	passed := make(barrier, 1)
	n.barriers.Add(1)
	if err := n.pool.Submit(ctx, fair.Key{}, cmd, replica.Token{Owner: passed}); err != nil {
		n.barriers.Add(-1)
		return p, err
	}
	select {
	case p = <-passed:
		return p, nil
	case <-ctx.Done():
		return p, ctx.Err()
	case <-n.over:
		return p, ErrStopped
	}
}

// pass reports a barrier that has been applied.
func (n *Node) pass(b barrier, r *replica.Result) {
	b <- passage{r.Index, r.Outcome}
	r.Token = replica.Token{}
	n.barriers.Add(-1)
}

// Drain returns when everything that was submitted on this node, or acknowledged on any node, before the call has been applied
// here: a copy of the data directory of the stopped node then contains it. It returns early if there is no quorum, or when ctx is
// done.
func (n *Node) Drain(ctx context.Context) {
	_ = n.pool.Submit(ctx, fair.Key{}, &replica.Tick{}, replica.Token{}) // is ordered after all that
	for count := 1; count > 0 && n.Quorum(); count, _ = n.pool.Load() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Millisecond):
		}
	}
}
