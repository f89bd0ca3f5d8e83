package status

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// lossLogInterval is the least time between two log lines with the count of one reason. Losses that
	// are no fault are also saved only so often, since some nodes have them all the time.
	lossLogInterval = time.Minute

	// lossSaveRate limits the bytes a second that the saving of losses writes, apart from checkpoints.
	lossSaveRate = 64 << 10
)

// LossKeeper saves a node's ledger of losses, and logs each lost message once. Its methods may be
// called from any goroutine.
type LossKeeper struct {
	Ledger *loss.Ledger
	Write  func(data []byte) error // replaces the stored ledger
	Pause  time.Duration           // the least time between two saves that Run makes
	Log    *zap.Logger

	makeSaving sync.Once
	saving     chan struct{} // a lock that is held during a save, while time passes; it guards the fields below
	next       time.Time     // Run makes no save before then
	failing    bool          // the last save has failed
}

// lock takes k.saving, and returns the function that releases it.
func (k *LossKeeper) lock() (unlock func()) {
	k.makeSaving.Do(func() { k.saving = make(chan struct{}, 1) })
	k.saving <- struct{}{}
	return func() { <-k.saving }
}

// Run saves and logs new losses until ctx ends. The caller then calls Flush.
func (k *LossKeeper) Run(ctx context.Context) {
	var logged time.Time
	for pace.Sleep(ctx, pace.Next(checkInterval)) {
		if !k.rested() {
			continue
		}

		var unlogged []loss.Unlogged
		due := time.Since(logged) >= lossLogInterval
		if due {
			unlogged = k.Ledger.TakeUnlogged()
		}

		change := k.Ledger.Unsaved()
		if change == loss.Major || change == loss.Minor && due {
			k.saveAndLog(unlogged)
			if due {
				logged = time.Now()
			}
		}
	}
}

func (k *LossKeeper) rested() bool {
	defer k.lock()()
	return !time.Now().Before(k.next)
}

// Flush saves and logs all losses now.
func (k *LossKeeper) Flush() { k.saveAndLog(k.Ledger.TakeUnlogged()) }

// saveAndLog saves first, so that a run after a kill does not log the same losses again.
func (k *LossKeeper) saveAndLog(unlogged []loss.Unlogged) {
	k.Save()

	for _, u := range unlogged {
		d := u.Reason.Describe()
		level := zap.InfoLevel
		if d.Fault {
			level = zap.WarnLevel
		}

		latest := ""
		if owners := u.Total.Owners; len(owners) > 0 {
			latest = fmt.Sprintf("%s lost %s", owners[0].Owner, lostAmount(d, owners[0].Count))
		}
		k.Log.Log(level, "acknowledged messages were dropped", zap.String("reason", d.Name),
			zap.Uint64("count", u.Count), zap.Uint64("total", u.Total.Count), optional("latest", hideTokens(latest)))
	}
}

// Save saves the ledger now, if it has changed. After a failure, Run tries again.
func (k *LossKeeper) Save() {
	defer k.lock()()

	err := k.Ledger.Save(func(data []byte) error {
		k.next = time.Now().Add(max(k.Pause, time.Duration(len(data))*time.Second/lossSaveRate))
		return k.Write(data)
	})
	if err != nil && !k.failing {
		k.Log.Warn("cannot save the counts of dropped messages; retrying", zap.Error(err))
	}
	k.failing = err != nil
}
