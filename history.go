package foxmq

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/store"
)

// openHistory opens the store of the ordered stream. Now tells the cluster's time.
func (i *instance) openHistory(now func() int64) *history.Store {
	dir, log := filepath.Join(i.id.DataDir, store.HistoryDir), i.log.Named("history")
	i.kept = historySettings(i.options, dir, log)
	age, size, _ := config.ParseRetention(i.kept.Keep) // it has been checked
	if age == 0 && size == 0 {
		i.kept = history.Settings{}
	}
	if err := i.kept.Save(dir); err != nil {
		log.Warn("cannot save keep-stream; set it at the next start, too", zap.Error(err))
	}
	return history.Open(history.Config{
		Dir: dir, Age: age, Size: size, Except: i.kept.Except,
		Held: i.held, Bridged: (*replica.Machine).Bridged,
		Now: now, Free: i.store.Free, Log: log,
	})
}

// historySettings returns the settings in the options, or those of the last start if KeepStream is not set.
func historySettings(o *Options, dir string, log *zap.Logger) history.Settings {
	if o.KeepStream != "" {
		return history.Settings{Keep: o.KeepStream, Except: o.KeepStreamExcept}
	}
	last, err := history.LoadSettings(dir)
	if err == nil {
		_, _, err = config.ParseRetention(last.Keep)
	}
	switch {
	case err != nil:
		log.Error("keep-stream is not set and its last value is unreadable; keeping no history", zap.Error(err))
	case last.Keep != "":
		log.Warn("keep-stream is not set; using its last value. Set it to off to remove the history", zap.String("keep_stream", last.Keep))
	case len(o.KeepStreamExcept) > 0:
		log.Warn("keep-stream-except has no effect without keep-stream")
	}
	if len(o.KeepStreamExcept) > 0 {
		last.Except = o.KeepStreamExcept
	}
	return last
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
	return admin.Kept{Keep: k.kept.Keep, Bytes: k.history.Stats().Bytes, Ranges: k.history.Ranges()}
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
