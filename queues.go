package foxmq

import (
	"context"
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// workQueues shows the queues to the admin listener.
type workQueues struct{ *instance }

// List implements admin.Queues.
func (q workQueues) List() (list []replica.QueueView, err error) {
	err = q.node.Do(func(m *replica.Machine) { list = m.ViewWorkQueues() })
	return list, err
}

// Order implements admin.Queues.
func (q workQueues) Order(ctx context.Context, cmd replica.Command) (replica.Outcome, error) {
	current := q.node.Node().Level()
	if current < level.Queues {
		return 0, fmt.Errorf("%w: %w", admin.ErrLevel, broker.ErrLevel)
	}
	if set, ok := cmd.(*replica.SetQueue); ok && current < level.Shares {
		if set.AtLimit == replica.RefuseNew {
			return 0, fmt.Errorf("%w: a queue can refuse from machine level %d on; see `foxmq level`", admin.ErrLevel, level.Shares)
		}
		set.AtLimit = 0 // all queues drop, and the machine does not know the setting yet
	}
	outcomes, err := q.broker.Order(ctx, fair.Key{}, cmd)
	if err != nil {
		return 0, err
	}
	return outcomes[0], nil
}

// SystemTime implements admin.Queues.
func (q workQueues) SystemTime(at int64) time.Time { return q.node.SystemTime(at) }
