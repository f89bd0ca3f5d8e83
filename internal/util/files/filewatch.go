// Package files detects changed files by polling, which works on every file system, for replaced files and behind
// symbolic links.
//
// # Concurrency
//
// A File, or a Content, belongs to one goroutine at a time, and so does a Watcher's Run. Reload may be called from any goroutine.
package files

import (
	"context"
	"io/fs"
	"os"
	"time"

	"go.uber.org/zap"
)

// PollInterval is the polling interval.
const PollInterval = time.Second

// Watched is a watched file.
type Watched struct {
	Log *zap.Logger // warns of a mounted file that was replaced; nil: silent

	path   string
	seen   fs.FileInfo // by the last Look; nil: none, or no file
	warned bool        // about a mounted file that was replaced
}

// Watch returns a file that has not been looked at.
func Watch(path string) *Watched { return &Watched{path: path} }

// Path returns the file's path.
func (f *Watched) Path() string { return f.path }

// Look reports whether the file's identity, size or modification time has changed since the last Look. The first Look
// of an existing file reports a change. An error, such as fs.ErrNotExist, means that the file cannot be read; it is a
// change if there was one before.
func (f *Watched) Look() (changed bool, err error) {
	before := f.seen
	now, err := os.Stat(f.path)
	if err != nil {
		f.seen = nil
		return before != nil, err
	}
	f.seen = now
	f.warn()
	return before == nil || !os.SameFile(before, now) ||
		!before.ModTime().Equal(now.ModTime()) || before.Size() != now.Size(), nil
}

// warn logs once that the mounted file was replaced on the host: what is visible here will never change again.
func (f *Watched) warn() {
	lost := nameless(f.seen)
	if lost && !f.warned && f.Log != nil {
		f.Log.Warn("mounted file was replaced on the host; restart the container, or mount its directory",
			zap.String("file", f.path))
	}
	f.warned = lost && f.Log != nil
}

// Watcher triggers looks at files.
type Watcher struct{ reload chan struct{} } // holds a token while a Reload waits for Run

// NewWatcher returns a Watcher.
func NewWatcher() *Watcher { return &Watcher{make(chan struct{}, 1)} }

// Run calls look periodically until ctx ends, with force after a Reload.
func (w *Watcher) Run(ctx context.Context, look func(force bool)) {
	ticker := time.NewTicker(PollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			look(false)
		case <-w.reload:
			look(true)
		}
	}
}

// Reload makes Run look now, with force.
func (w *Watcher) Reload() {
	select {
	case w.reload <- struct{}{}:
	default: // a Reload is waiting already
	}
}
