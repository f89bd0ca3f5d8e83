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
func (n *Node) installOnLoop(ctx context.Context, i *installation) error {
	i.done = make(chan error, 1)
	select {
	case n.installs <- i:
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
	case !l.node.lostInState(l.driver.State(), l.driver.Engine().Pending()):
		return errFound
	case i.position.Round < l.driver.Engine().Pending():
		return errBackwards
	}
	return nil
}
