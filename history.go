package foxmq

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/store"
)

// openHistory opens the store of the ordered stream. Now tells the cluster's time.
func (i *instance) openHistory(now func() int64) *history.Store {
	age, size, _ := config.ParseRetention(i.options.KeepStream) // resolve has checked it
	return history.Open(history.Config{
		Dir: filepath.Join(i.id.DataDir, store.HistoryDir), Age: age, Size: size, Except: i.options.KeepStreamExcept,
		Held: i.held, Bridged: (*replica.Machine).Bridged,
		Now: now, Free: i.store.Free, Log: i.log.Named("history"),
	})
}

// runNode runs the node and its history, which ends last so that it saves all that was applied.
func (i *instance) runNode(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	later, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	running.Go(func() { i.history.Run(later) })
	running.Go(func() { i.filler.Run(later) })
	return i.node.Run(ctx, i.broker)
}

// keptStream shows the history to the admin listener.
type keptStream struct{ *instance }

// Kept implements admin.History.
func (k keptStream) Kept() admin.Kept {
	return admin.Kept{Keep: k.options.KeepStream, Bytes: k.history.Stats().Bytes, Ranges: k.history.Ranges()}
}

// Erase implements admin.History.
func (k keptStream) Erase(ctx context.Context, p history.Place) error {
	if !k.history.MayExist(p) {
		return admin.ErrNoMessage
	}
	switch outcome, err := k.broker.Put(ctx, history.Erasure(p)); {
	case errors.Is(err, broker.ErrLevel):
		return fmt.Errorf("%w: %w", admin.ErrLevel, err)
	case err == nil && outcome != replica.Applied:
		return errors.New("the limit on entries of the cluster is reached")
	default:
		return err
	}
}
