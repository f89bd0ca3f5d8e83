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

// checkpointJob is a checkpoint that the applier has made and the checkpointer writes.
type checkpointJob struct {
	segment uint64
	level   uint64 // the state machine's level
	base    *driver.Snapshot
	meta    []byte
	changes map[string][]byte
	full    bool               // changes holds all records, not only the changed ones
	vote    checkpoint.OwnVote // this node's vote on the checkpoint
}

// checkpointer is the goroutine that writes checkpoints. There is at most one job at a time.
type checkpointer struct {
	node      *Node
	jobs      chan checkpointJob
	unwritten map[string][]byte // changes of a job that was interrupted
}

// run writes checkpoints until ctx is done.
func (c *checkpointer) run(ctx context.Context) {
	if c.node.handover != nil {
		c.node.cfg.Disk.Trim()
	}
	purger := &purger{node: c.node}
	look := time.NewTimer(checkEvery)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-look.C:
			look.Reset(min(c.forceIfNeeded(), purger.step(ctx)))
		case j := <-c.jobs:
			if c.write(ctx, &j) {
				c.node.checkpointErr.Store(nil)
				c.node.lastCheckpoint.Store(&j.vote)
				c.node.checkpointing.Store(false)
				purger.committed(j.base)
			} else {
				c.unwritten = j.changes
				return // the node stops, and nothing may be purged after a commit that may have failed
			}
		}
	}
}

// returnUnwritten merges the changes that were not written into later, whose newer values win. Call it after run has returned.
func (c *checkpointer) returnUnwritten(later map[string][]byte) {
	if len(c.jobs) > 0 {
		c.unwritten = (<-c.jobs).changes
	}
	for key, value := range c.unwritten {
		if _, changed := later[key]; !changed {
			later[key] = value
		}
	}
}

// checkEvery is how often the checkpointer calls forceIfNeeded and checks for erasures.
const checkEvery = time.Second

// forceIfNeeded makes the cluster decide rounds if the state on disk is damaged or many changes wait in memory, because an idle cluster
// writes no checkpoints. It returns the time until the next check.
func (c *checkpointer) forceIfNeeded() time.Duration {
	if disk := c.node.cfg.Disk; disk == nil || !disk.Damaged() && !c.node.manyChanges.Load() {
		return checkEvery
	}
	c.node.submitTick()
	return tickEvery
}

// write commits a checkpoint, and retries until that succeeds. It reports false if it was interrupted. Meanwhile the log keeps
// growing, up to maxLogWithoutCheckpoint.
func (c *checkpointer) write(ctx context.Context, j *checkpointJob) bool {
	next := store.Checkpoint{
		Segment: j.segment, Base: j.base.Append(nil), Meta: j.meta, Changes: j.changes, Full: j.full,
		Proof: c.node.awaitCertificate(ctx, j.vote),
	}
	c.node.cfg.History.Sync(ctx)
	for {
		began := c.node.cfg.Now()
		err := c.node.levels.require(j.level)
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

// failed handles a checkpoint that could not be written. No checkpoint can be added to a damaged state file. So if the cluster
// tolerates a missing member, the node stops; its data directory is then set aside, and the state is fetched from the peers.
func (c *checkpointer) failed(err error) {
	n := c.node
	if damage := (*store.CorruptError)(nil); errors.As(err, &damage) && n.ballots.faults > 0 {
		n.fail(fmt.Errorf("write a checkpoint: %w", err))
		return
	}
	if n.checkpointErr.Swap(&err) == nil {
		n.cfg.Logger.Error("checkpoint cannot be written; retrying", zap.Error(err))
	}
}

// certifiedWithin is how long a checkpoint waits for its certificate before it is written without one.
const certifiedWithin = time.Second

// awaitCertificate waits for the certificate that is stored with a checkpoint, and returns nil if votes are missing. The certificate is
// needed when all members start from copies of their directories: the copies may be too far apart for the members to vote on the
// same round.
func (n *Node) awaitCertificate(ctx context.Context, of checkpoint.OwnVote) []byte {
	for end := time.Now().Add(certifiedWithin); ; {
		if votes := n.ballots.certificate(of.Round, of.Digest); votes != nil {
			return checkpoint.EncodeVotes(votes)
		}
		if !n.member() || time.Now().After(end) || !rest(ctx, tickEvery) {
			return nil
		}
	}
}
