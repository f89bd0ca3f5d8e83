package server

import (
	"context"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/store"
)

// savedLosses is the ledger of losses in its stored form. It passes from one instance to the next,
// since the data directory may be full, or set aside in between.
type savedLosses struct {
	read     bool // the file has been read
	data     []byte
	outdated bool // the file may differ from data
}

// readLosses reads the ledger's file once in a Server's life. It comes before the store is opened,
// since damage that is found then makes the node set the directory aside.
func (i *Instance) readLosses() {
	saved := &i.server.losses
	if saved.read {
		saved.outdated = saved.outdated || saved.data != nil
		return
	}

	var err error
	saved.read = true
	saved.data, err = store.ReadLosses(i.machine.FS, i.id.DataDir)
	if err != nil {
		i.discardLosses(err)
	}
}

func (i *Instance) discardLosses(why error) {
	i.log.Warn("cannot read the counts of dropped messages; counting anew", zap.Error(why))
	i.server.losses = savedLosses{read: true, outdated: true}
}

// newLossKeeper loads the broker's ledger of losses, and returns the part that saves it.
func (i *Instance) newLossKeeper() *status.LossKeeper {
	ledger := i.broker.Losses()
	saved := &i.server.losses
	if saved.data != nil {
		if err := ledger.Load(saved.data); err != nil {
			i.discardLosses(err)
		}
	}
	if saved.outdated {
		ledger.MarkUnsaved()
	}

	return &status.LossKeeper{
		Ledger: ledger,
		Pause:  i.config.SyncInterval,
		Log:    i.log.Named("problems"),
		Write: func(data []byte) error {
			saved.data = data
			return i.store.SetLosses(data)
		},
	}
}

// streamRecords gives the applied transactions to the history, and to the ledger of losses. Both must
// see those that a start replays, and be on the disk before a checkpoint ends their replay.
type streamRecords struct {
	*history.Store
	instance *Instance // its broker is created later
}

// Append implements node.History.
func (s streamRecords) Append(m *replica.Machine, r *effect.Result) {
	s.Store.Append(m, r)
	s.instance.broker.RecordLosses(r)
}

// Sync implements node.History.
func (s streamRecords) Sync(ctx context.Context) {
	s.Store.Sync(ctx)
	s.instance.losses.Save()
}
