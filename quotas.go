package foxmq

import (
	"context"
	"fmt"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// quotas shows the accounts and quotas to the admin listener.
type quotas struct{ *instance }

// View implements admin.Quotas.
func (q quotas) View(look func(*replica.Machine)) error { return q.node.Do(look) }

// Holdings implements admin.Quotas.
func (q quotas) Holdings() ([]broker.Holding, error) { return q.broker.Holdings() }

// PoolSize implements admin.Quotas.
func (q quotas) PoolSize(p broker.Pool) int64 { return q.broker.PoolSize(p) }

// Set implements admin.Quotas.
func (q quotas) Set(ctx context.Context, cmd *replica.SetQuota) (replica.Outcome, error) {
	if q.node.Node().Level() < level.Shares {
		return 0, fmt.Errorf("%w: quotas need machine level %d; see `foxmq level`", admin.ErrLevel, level.Shares)
	}
	outcomes, err := q.broker.Order(ctx, fair.Key{}, cmd)
	if err != nil {
		return 0, err
	}
	return outcomes[0], nil
}
