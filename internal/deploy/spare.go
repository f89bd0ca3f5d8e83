package deploy

import (
	"context"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// awaitSpare waits until the cluster can do without a member that is about to restart. A no that
// lasts is only a warning, since the restart keeps the disk, and checkQuorum guards the quorum.
func (r *run) awaitSpare(ctx context.Context, h *host) error {
	if !h.Member {
		return nil
	}

	began := time.Now()
	var told time.Time
	for {
		obstacles := r.obstaclesOf(h)
		waited := time.Since(began)
		passing := slices.IndexFunc(obstacles, func(o inspect.Obstacle) bool { return waited < r.patienceFor(h, o) })
		if passing < 0 {
			for _, o := range obstacles {
				r.Warn("the cluster cannot do without " + h.Name + " yet: " + harmless(o.Text))
			}
			return nil
		}

		if time.Since(told) >= patience/2 {
			told = time.Now()
			r.Say(h.Name + ": waiting; " + harmless(obstacles[passing].Text))
		}
		if !pace.Sleep(ctx, pollEvery) {
			return ctx.Err()
		}
	}
}

// obstaclesOf asks a member why the cluster cannot do without it. One that cannot tell, such as one of
// an older release, is judged by checkQuorum alone.
func (r *run) obstaclesOf(h *host) []inspect.Obstacle {
	answer, err := h.conn.call(request{Op: opSpare})
	if err != nil {
		return nil
	}

	// An outage that the operator has allowed, or that is there already, needs no warning.
	expectsOutage := r.AllowOutage || !h.node.Ready
	return slices.DeleteFunc(answer.Obstacles, func(o inspect.Obstacle) bool {
		return expectsOutage && o.Kind != inspect.ObstacleFetching && o.Kind != inspect.ObstacleBacklog
	})
}

// patienceFor returns how long a member's restart waits for an obstacle to pass.
func (r *run) patienceFor(h *host, o inspect.Obstacle) time.Duration {
	switch {
	case r.AllowOutage, !h.node.Ready, o.Kind == inspect.ObstacleBacklog:
		return 0
	case o.Kind == inspect.ObstacleFetching:
		return r.Timeout
	}
	return min(patience, r.Timeout)
}
