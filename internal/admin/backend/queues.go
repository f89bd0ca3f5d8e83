package backend

import (
	"context"
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

// workQueues gives the admin API access to the queues.
type workQueues struct{ *Parts }

// List implements admin.Queues.
func (q workQueues) List() ([]replica.QueueView, error) { return q.Queues() }

// Queues returns the work queues, sorted by name.
func (p *Parts) Queues() (list []replica.QueueView, err error) {
	err = p.Node.Do(func(m *replica.Machine) { list = m.ViewWorkQueues() })
	return list, err
}

// Order implements admin.Queues.
func (q workQueues) Order(ctx context.Context, cmd replica.Command) (replica.Outcome, error) {
	current := q.Node.Node().Level()
	if current < level.Queues {
		return 0, levelError(broker.ErrLevel)
	}
	if set, ok := cmd.(*replica.SetQueue); ok && current < level.Shares {
		if set.AtLimit == replica.RefuseNew {
			return 0, fmt.Errorf("%w: a queue can refuse from machine level %d on; see `foxmq level`", admin.ErrLevel, level.Shares)
		}
		set.AtLimit = 0 // below level.Shares every full queue drops messages, and the state machine does not know this setting
	}
	return q.order(ctx, cmd)
}

// SystemTime implements admin.Queues.
func (q workQueues) SystemTime(at int64) time.Time { return q.Node.SystemTime(at) }

// quotas gives the admin API access to the users' resource usage and quotas.
type quotas struct{ *Parts }

// View implements admin.Quotas.
func (q quotas) View(look func(*replica.Machine)) error { return q.Node.Do(look) }

// Holdings implements admin.Quotas.
func (q quotas) Holdings() ([]broker.Holding, error) { return q.Broker.Holdings() }

// PoolSize implements admin.Quotas.
func (q quotas) PoolSize(p broker.Pool) int64 { return q.Broker.PoolSize(p) }

// Set implements admin.Quotas.
func (q quotas) Set(ctx context.Context, cmd *replica.SetQuota) (replica.Outcome, error) {
	if q.Node.Node().Level() < level.Shares {
		return 0, fmt.Errorf("%w: quotas need machine level %d; see `foxmq level`", admin.ErrLevel, level.Shares)
	}
	return q.order(ctx, cmd)
}
