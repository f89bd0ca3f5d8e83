package broker

import (
	"context"

	"github.com/foxmq/foxmq/internal/replica"
)

// Put changes a key-value entry in the cluster's state. It returns the outcome when the change is ordered and was passed to
// Config.Entries. After an error of ctx the change may still happen.
func (b *Broker) Put(ctx context.Context, cmd *replica.Put) (replica.Outcome, error) {
	if err := b.requires((*replica.Machine).KeepsEntries); err != nil {
		return 0, err
	}
	d, err := b.command(ctx, cmd)
	if err != nil {
		return 0, err
	}
	return d.outcome, nil
}
