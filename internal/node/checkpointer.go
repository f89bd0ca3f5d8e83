package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/pace"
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
	counted int64              // the state's counted bytes

	nextAllowed bool // allowNext has been called
}

// checkpointer is the goroutine that writes checkpoints. There is one job at a time, except that a
// second may wait while the first lacks space.
type checkpointer struct {
	node      *Node
	jobs      chan checkpointJob
	unwritten map[string][]byte // changes of a job that was interrupted

	// The vote on the last checkpoint on the disk; nil: none, or not read yet.
	last atomic.Pointer[checkpoint.OwnVote]

	failure atomic.Pointer[error] // why the last checkpoint could not be written; nil: no problem
	busy    atomic.Bool           // a checkpoint is being made; set by the loop, reset by the checkpointer

	// The changes that wait for a checkpoint have reached maxChangedBytes; set by the applier.
	manyChanges atomic.Bool

	wanted atomic.Bool // request was called since the last checkpoint began; reset by the loop

	committing atomic.Bool // the disk is writing a checkpoint
	lending    lendingCost
	compactAt  time.Time // when the state file is compacted if it stays mostly unused; zero: it is not

	took   atomic.Int64  // how long the last checkpoint took to write, in ns
	purged atomic.Uint64 // the driver should drop events up to this round; set by the purger, reset by the loop
}

// run writes checkpoints until ctx is done.
func (c *checkpointer) run(ctx context.Context) {
	if c.node.handover != nil {
		c.node.cfg.Disk.Trim()
	}
	c.makeRoom()

	purger := &purger{node: c.node}
	timer := time.NewTimer(checkEvery)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			c.makeRoom()
			c.compactIfDue(ctx)
			timer.Reset(min(c.forceIfNeeded(), purger.step(ctx)))
		case j := <-c.jobs:
			if c.write(ctx, &j) {
				c.failure.Store(nil)
				c.last.Store(&j.vote)
				c.node.saved.Store(j.counted)
				c.allowNext(&j)
				purger.committed(j.base)
			} else {
				c.unwritten = j.changes
				return // the node is stopping; the purger must not run after a commit that may have failed
			}
		}
	}
}

// allowNext lets the loop begin one checkpoint after the given one.
func (c *checkpointer) allowNext(j *checkpointJob) {
	if !j.nextAllowed {
		j.nextAllowed = true
		c.busy.Store(false)
	}
}

// returnUnwritten adds the changes that were never written to the given map, except for keys
// already in it. Call it after run returns.
func (c *checkpointer) returnUnwritten(later map[string][]byte) {
	if len(c.jobs) > 0 {
		addEarlier(later, (<-c.jobs).changes)
	}
	addEarlier(later, c.unwritten)
}

// addEarlier adds earlier changes to later ones, which take precedence.
func addEarlier(later, earlier map[string][]byte) {
	for key, value := range earlier {
		if _, changed := later[key]; !changed {
			later[key] = value
		}
	}
}

// checkEvery is how often the checkpointer calls forceIfNeeded and checks for erased messages to
// purge from the log.
const checkEvery = time.Second

// forceIfNeeded submits a no-op if the state on disk is damaged or mostly deleted, or if many
// changes wait in memory. These need a checkpoint, and an idle cluster decides no rounds and so
// writes no checkpoints. It returns the time until the next check.
func (c *checkpointer) forceIfNeeded() time.Duration {
	if !c.node.cfg.Disk.Damaged() && !c.urgent() && !c.halved() {
		return pace.Next(checkEvery)
	}
	c.request()
	return tickEvery
}

// request has rounds decided, and a checkpoint written soon. Call it until there is one.
func (c *checkpointer) request() {
	c.wanted.Store(true)
	c.node.submitTick()
}

// write commits a checkpoint, and retries until that succeeds. It reports false if it was
// interrupted. Meanwhile the log keeps growing, up to maxLogWithoutCheckpoint.
func (c *checkpointer) write(ctx context.Context, j *checkpointJob) bool {
	next, votes := c.prepare(ctx, j)
	for {
		began := c.node.cfg.Now()
		err := c.node.levels.require(j.level)
		if err == nil {
			err = c.commit(next)
		}
		c.took.Store(c.node.cfg.Now() - began)
		if err == nil {
			c.node.ballots.Keep(votes)
			return true
		}
		if errors.Is(err, store.ErrInstalled) {
			return false
		}

		c.failed(err)
		if store.IsFull(err) {
			c.awaitRoom(ctx, j)
		} else {
			pace.Sleep(ctx, retryCheckpoint)
		}
		if ctx.Err() != nil {
			return false
		}
		if j.segment != next.Segment {
			next, votes = c.prepare(ctx, j)
		}
	}
}

// prepare waits for the votes on a checkpoint, and for the history before it.
func (c *checkpointer) prepare(ctx context.Context, j *checkpointJob) (store.Checkpoint, []event.Vote) {
	next := store.Checkpoint{
		Segment: j.segment, Base: c.node.encodeBase(j.base), Meta: j.meta, Changes: j.changes, Full: j.full,
	}
	votes := c.node.voter.awaitCertificate(ctx, j.vote)
	if votes != nil {
		next.Proof = checkpoint.EncodeVotes(votes)
	}

	c.node.cfg.History.Sync(ctx)
	return next, votes
}

// commit has the disk write a checkpoint. The loop may wait for that (Node.awaitsDisk).
func (c *checkpointer) commit(next store.Checkpoint) error {
	done := c.lending.watchCommit(c.node)
	defer done()

	c.committing.Store(true)
	err := c.node.cfg.Disk.Commit(next)
	c.committing.Store(false)
	c.node.wake()
	return err
}

// urgent reports whether so many changes wait in memory that a checkpoint is due at once.
func (c *checkpointer) urgent() bool { return c.manyChanges.Load() || c.node.unsavedBudgets() > 0 }

// failed handles a checkpoint that could not be written. Retrying is useless if the state file is
// damaged. In that case the node stops, provided that the cluster tolerates a missing member; its
// data directory is then moved away, and the state is fetched from the peers.
func (c *checkpointer) failed(err error) {
	n := c.node
	if damage := (*store.CorruptError)(nil); errors.As(err, &damage) && n.ballots.Faults > 0 {
		n.fail(fmt.Errorf("write a checkpoint: %w", err))
		return
	}
	if n.checkpointer.failure.Swap(&err) == nil {
		n.cfg.Logger.Error("checkpoint cannot be written; retrying", zap.Error(err))
	}
}

// pause returns the time between two checkpoints, in ns.
func (c *checkpointer) pause() int64 {
	pause := min(max(checkpointShare*c.took.Load(), checkpointInterval), checkpointLongest)
	if c.wanted.Load() {
		return pause
	}

	if c.lending.longTail.Load() {
		pause = longTailPause
	}
	return max(pause, int64(c.node.cfg.CheckpointPause))
}

// longestPause returns for how many ns a checkpoint is put off that would mostly repeat the log. A
// slow node would otherwise spend the time on those that it needs to catch up.
func (c *checkpointer) longestPause() int64 {
	if c.wanted.Load() {
		return checkpointLongest
	}
	return max(checkpointShare*c.took.Load(), checkpointLongest)
}

// lastIsCertified reports whether the last checkpoint has enough votes for a peer to accept it.
// There must be a last checkpoint.
func (c *checkpointer) lastIsCertified() bool {
	votes := c.node.voter.fallbackVotes()
	if c.node.list.Number == 1 { // peers of earlier releases accept no fewer there
		votes = c.node.ballots.Enough
	}

	kept := c.last.Load()
	return c.node.ballots.AtLeast(votes, kept.Round, kept.Digest) != nil
}
