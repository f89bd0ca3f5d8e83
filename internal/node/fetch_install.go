package node

import (
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/store"
)

// installation is a completely fetched checkpoint, ready to be installed.
type installation struct {
	target   *store.Import
	position *checkpoint.Position
	base     *driver.Snapshot
	proof    []byte
	done     chan error // capacity 1: the result
}

// installOnLoop has the loop install a checkpoint. Once the loop has started, installOnLoop waits for it even if ctx is done, because the
// import is in use.
func (f *fetcher) installOnLoop(ctx context.Context, i *installation) error {
	i.done = make(chan error, 1)
	select {
	case f.installs <- i:
		return <-i.done
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Reasons not to install a fetched checkpoint.
var (
	errBackwards = errors.New("checkpoint is not newer than local state")
	errFound     = errors.New("missing events are available from peers again")
)

// install replaces this node's state with a checkpoint, which takes effect at the next start, and reports whether it did. It
// runs on the loop, because no event may be made or written meanwhile: an own event that was sent and then forgotten would be
// made again with the same number. The latest own event is stored with the checkpoint, since peers may not have it.
func (l *loop) install(i *installation) bool {
	err := l.installable(i)
	if err == nil {
		if own := l.node.lastOwn.Load(); own != nil {
			i.base.AddLast(own)
		}
		m := i.position.Meta(nil)
		if err = l.node.levels.require(m.Level); err == nil {
			err = i.target.Install(i.base.Append(nil), m.Append(nil), i.proof, nil)
		}
	}
	i.done <- err
	return err == nil
}

// installable returns nil if the checkpoint is still useful, and otherwise the reason why not.
func (l *loop) installable(i *installation) error {
	switch {
	case !l.node.fetcher.lostInState(l.driver.State(), l.driver.Engine().Pending()):
		return errFound
	case i.position.Round < l.driver.Engine().Pending():
		return errBackwards
	}
	return nil
}

// mute reports whether this node must not send messages. The peers' answers would delay the checkpoint or log that it is reading.
func (l *loop) mute() bool {
	switch l.driver.State() {
	case driver.Active:
		return false
	case driver.Lost:
		return l.node.fetcher.fetching.Load() || l.node.fetcher.readingLog.Load()
	}
	return l.node.fetcher.readingLog.Load()
}

// resyncAfterMute resynchronizes all peers once the node is no longer mute.
func (l *loop) resyncAfterMute(now int64) {
	if !l.silent || l.node.fetcher.fetching.Load() || l.node.fetcher.readingLog.Load() {
		return
	}
	l.silent = false
	for peer, box := range l.node.peers {
		if box.connected {
			l.driver.Lost(peer, now)
		}
	}
}

// unmute lets this node receive and send again after it has fetched records or read a log. The node is only muted once a peer's
// answer has begun: no peer may ever answer, and gossip may still bring the missing events.
func (f *fetcher) unmute() {
	f.fetching.Store(false)
	f.readingLog.Store(false)
	f.node.wake()
}
