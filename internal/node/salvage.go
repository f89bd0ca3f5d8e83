package node

import (
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica"
)

// Salvage is the latest state that can be rebuilt from the disk of a stopped node.
type Salvage struct {
	List     *membership.List
	Machine  *replica.Machine
	Position checkpoint.Position // the position at which a new graph would begin
	Time     int64               // consensus time of the last transaction, in ns
}

// ReadSalvage restores the state from the disk as a starting node would, without contacting any peer.
func ReadSalvage(ctx context.Context, cfg Config) (*Salvage, error) {
	n, err := New(cfg)
	if err != nil {
		return nil, err
	}
	if m, err := checkpoint.DecodeMeta(n.recovered.Meta); err == nil { // the data may be of an earlier epoch than the notes
		n.epoch = min(n.epoch, m.Epoch)
	} else {
		n.epoch = 0
	}
	n.notes, n.staleData = epoch.Notes{Links: n.notes.Links[:n.epoch]}, false
	n.init()
	n.cfg.Self = -1 // it casts no votes
	a := n.newApplier(nil, nil)
	if err := n.restore(ctx, newLoop(n, nil), a); err != nil {
		return nil, err
	}
	if a.Machine().Index() == 0 {
		return nil, errors.New("the node has no data")
	}
	p, base := n.nextEpochStart(a)
	return &Salvage{List: n.list, Machine: a.Machine(), Position: *p, Time: base.Time}, nil
}
