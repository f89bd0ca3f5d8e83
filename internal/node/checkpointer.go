package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/store"
)

// retryCheckpoint is how long after a failure the checkpointer tries again.
const retryCheckpoint = time.Second

// job is a checkpoint that the applier has made and the checkpointer writes.
type job struct {
	segment uint64
	level   uint64 // of the machine
	base    *driver.Snapshot
	meta    []byte
	changes map[string][]byte
	full    bool               // changes has all records
	kept    checkpoint.OwnVote // the vote on its position
}

// checkpointer is the goroutine that writes checkpoints. There is at most one job at a time.
type checkpointer struct {
	node *Node
	jobs chan job
	left map[string][]byte // changes of a job that was interrupted
}

// run writes checkpoints until ctx is done.
func (c *checkpointer) run(ctx context.Context) {
	if c.node.heritage != nil {
		c.node.cfg.Disk.Trim()
	}
	purger := &purger{node: c.node}
	look := time.NewTimer(lookEvery)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-look.C:
			look.Reset(min(c.look(), purger.step(ctx)))
		case j := <-c.jobs:
			if c.write(ctx, &j) {
				c.node.unkept.Store(nil)
				c.node.kept.Store(&j.kept)
				c.node.checkpointing.Store(false)
				purger.committed(j.base)
			} else {
				c.left = j.changes
				return // the node stops, and nothing may be purged after a commit that may have failed
			}
		}
	}
}

// giveBack adds the changes that were not written to the later ones, after run has returned.
func (c *checkpointer) giveBack(later map[string][]byte) {
	if len(c.jobs) > 0 {
		c.left = (<-c.jobs).changes
	}
	for key, value := range c.left {
		if _, changed := later[key]; !changed {
			later[key] = value
		}
	}
}

// lookEvery is how often the checkpointer calls look, and checks for erasures.
const lookEvery = time.Second

// look causes a checkpoint if the state on the disk is damaged, or many changes wait in memory: an idle cluster makes none. It returns
// when to check again.
func (c *checkpointer) look() time.Duration {
	if disk := c.node.cfg.Disk; disk == nil || !disk.Damaged() && !c.node.unwritten.Load() {
		return lookEvery
	}
	c.node.nudge()
	return nudgeEvery
}

// write commits a checkpoint, and retries until that succeeds. It reports false if it was interrupted. Meanwhile the log keeps
// growing, up to unkeptBytes.
func (c *checkpointer) write(ctx context.Context, j *job) bool {
	next := store.Checkpoint{
		Segment: j.segment, Base: j.base.Append(nil), Meta: j.meta, Changes: j.changes, Full: j.full,
		Proof: c.node.certify(ctx, j.kept),
	}
	c.node.cfg.History.Sync(ctx)
	for {
		began := c.node.cfg.Now()
		err := c.node.levels.secure(j.level)
		if err == nil {
			err = c.node.cfg.Disk.Commit(next)
		}
		c.node.checkpointTook.Store(c.node.cfg.Now() - began)
		if err == nil || errors.Is(err, store.ErrInstalled) {
			return err == nil
		}
		c.failed(err)
		select {
		case <-ctx.Done():
			return false
		case <-time.After(retryCheckpoint):
		}
	}
}

// failed logs that a checkpoint could not be written. A damaged state accepts no checkpoint. If the other members can do
// without this node, it stops, so that the data directory is set aside and fetched from them.
func (c *checkpointer) failed(err error) {
	n := c.node
	if damage := (*store.CorruptError)(nil); errors.As(err, &damage) && n.ballots.faults > 0 {
		n.fail(fmt.Errorf("write a checkpoint: %w", err))
		return
	}
	if n.unkept.Swap(&err) == nil {
		n.cfg.Logger.Error("checkpoint cannot be written; retrying", zap.Error(err))
	}
}

// certifiedWithin is how long a checkpoint waits for its certificate before it is written without.
const certifiedWithin = time.Second

// certify returns the certificate that is stored with a checkpoint, or nil if votes are missing. It matters when all members
// start from copies of their directories: none may then have a state on which the others still vote.
func (n *Node) certify(ctx context.Context, of checkpoint.OwnVote) []byte {
	for end := time.Now().Add(certifiedWithin); ; {
		if votes := n.ballots.certificate(of.Round, of.Digest); votes != nil {
			return checkpoint.EncodeVotes(votes)
		}
		if !n.member() || time.Now().After(end) || !rest(ctx, nudgeEvery) {
			return nil
		}
	}
}
