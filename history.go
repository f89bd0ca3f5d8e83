package foxmq

import (
	"context"
	"path/filepath"
	"sync"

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
