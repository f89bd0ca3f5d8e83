package files

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// retryInterval is the time between two attempts at a save.
const retryInterval = time.Second

// IsFull reports whether an error says that there is no space on the disk.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// Retrier repeats saves that have failed on a full disk, until there is room. A nil Retrier repeats
// nothing. It is safe for concurrent use.
type Retrier struct {
	log    *zap.Logger
	failed pace.Signal

	mu      sync.Mutex              // held during a save, so that an older one cannot follow a newer one
	pending map[string]func() error // by name; guarded by mu
}

// NewRetrier returns a Retrier. It repeats nothing before Run.
func NewRetrier(log *zap.Logger) *Retrier {
	return &Retrier{log: log, failed: pace.NewSignal(), pending: map[string]func() error{}}
}

// Save calls save, and returns its error. If the disk was full, Run calls it again, unless a later
// save of the same name replaces it. The name is for the log.
func (r *Retrier) Save(name string, save func() error) error {
	if r == nil {
		return save()
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.pending, name)

	err := save()
	if IsFull(err) {
		r.pending[name] = save
		r.failed.Raise()
	}
	return err
}

// Write is Save for the function Write.
func (r *Retrier) Write(f File) error { return r.Save(f.Path, func() error { return Write(f) }) }

// Run repeats the failed saves until ctx ends.
func (r *Retrier) Run(ctx context.Context) {
	for pace.Await(ctx, r.failed) && pace.Sleep(ctx, pace.Next(retryInterval)) {
		r.retry()
	}
}

func (r *Retrier) retry() {
	r.mu.Lock()
	defer r.mu.Unlock()

	for name, save := range r.pending {
		err := save()
		if IsFull(err) {
			r.failed.Raise()
			continue
		}

		delete(r.pending, name)
		if err != nil {
			r.log.Warn("file cannot be saved, although the disk has room", zap.String("file", name), zap.Error(err))
		} else {
			r.log.Info("file saved, now that the disk has room", zap.String("file", name))
		}
	}
}
