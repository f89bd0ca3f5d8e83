package files

import (
	"context"
	"io/fs"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// PollInterval is how often a Watcher polls.
const PollInterval = time.Second

const reloadTimeout = 5 * time.Second // how long Reload waits; the reload still happens afterwards

// Watched detects changes of one file by polling. That works on every file system, for replaced
// files and through symbolic links.
type Watched struct {
	Log *zap.Logger // gets a warning if a file mounted into a container was replaced on the host; nil: silent

	path   string
	seen   fs.FileInfo // result of the last Poll; nil: no poll yet, or no file
	warned bool        // the replacement of a mounted file has been logged
}

// Watch returns a Watched for a path. It does not poll yet.
func Watch(path string) *Watched { return &Watched{path: path} }

// Path returns the file's path.
func (w *Watched) Path() string { return w.path }

// Poll reports whether the file's identity, size or modification time has changed since the last
// Poll. The first Poll of an existing file reports a change. An error, such as fs.ErrNotExist,
// means that the file cannot be read. That counts as a change if the last Poll found the file.
func (w *Watched) Poll() (changed bool, err error) {
	before := w.seen
	now, err := os.Stat(w.path)
	if err != nil {
		w.seen = nil
		return before != nil, err
	}
	w.seen = now
	w.warnIfReplaced()
	return before == nil || !os.SameFile(before, now) ||
		!before.ModTime().Equal(now.ModTime()) || before.Size() != now.Size(), nil
}

// warnIfReplaced logs once that a file mounted into a container was replaced on the host. The
// container keeps seeing the old file.
func (w *Watched) warnIfReplaced() {
	lost := unlinked(w.seen)
	if lost && !w.warned && w.Log != nil {
		w.Log.Warn("mounted file was replaced on the host; restart the container, or mount its directory",
			zap.String("file", w.path))
	}
	w.warned = lost && w.Log != nil
}

// Watcher calls a function that polls files: periodically, and on request.
type Watcher struct {
	reloads chan func() // the pending request, as the function that answers it
}

// NewWatcher returns a Watcher.
func NewWatcher() *Watcher { return &Watcher{make(chan func(), 1)} }

// Run calls poll every PollInterval until ctx ends. After a Reload it calls poll at once, with
// force set. It may be called again.
func (w *Watcher) Run(ctx context.Context, poll func(force bool)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pace.Next(PollInterval)):
			poll(false)
		case done := <-w.reloads:
			poll(true)
			done()
		}
	}
}

// Reload makes Run poll now, with force set, and waits for that until ctx ends. The wait is
// limited, since a disk may hang.
func (w *Watcher) Reload(ctx context.Context) {
	ctx, done := context.WithTimeout(ctx, reloadTimeout)
	defer done()

	// If this fails, the files are read for the pending request, or at the next poll.
	pace.Send(ctx, w.reloads, func() { done() })
	<-ctx.Done()
}
