package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
)

// A backup waits up to orderedWithin for the cluster to order a transaction, and then up to
// checkpointWithin for a checkpoint. Checkpoints can be 10 s apart.
const orderedWithin, checkpointWithin = 10 * time.Second, time.Minute

// freshWithin is how long a backup that accepts an old checkpoint waits for a new one.
const freshWithin = 15 * time.Second

// ErrNoSignedCheckpoint means that a backup needs the cluster to make a checkpoint.
var ErrNoSignedCheckpoint = errors.New("this node has no checkpoint that enough members have signed")

// Backup writes a backup of the cluster. It uses the first checkpoint that enough members have
// signed and that contains everything that was acknowledged on any node before the call. If no such
// checkpoint appears in time, nothing is written, unless of.WithoutQuorum is set. After any other
// error the backup is incomplete, and package backup refuses to read it.
func (n *Node) Backup(ctx context.Context, of backup.Source, to io.Writer) error {
	open := n.awaitFullCheckpoint
	if of.WithoutQuorum {
		open = n.newestSignedCheckpoint
	}

	begun := time.Now()
	of.Wall = n.cfg.Clock.Wall()
	c, err := open(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	n.cfg.Logger.Info("writing a backup", zap.Uint64("round", c.round), zap.Uint64("records", c.Count),
		zap.Duration("waited", time.Since(begun)))
	records := func(f func(key, value []byte) error) error {
		// Writing the history may take hours, and an open checkpoint blocks log purges and the
		// growth of the state file.
		defer c.Close()
		return c.Records(nil, f)
	}
	if err := of.Write(ctx, to, n.notes.Links, c.offer(), records); err != nil {
		return fmt.Errorf("write a backup: %w", err)
	}
	n.cfg.Logger.Info("backup written", zap.Duration("took", time.Since(begun)))
	return nil
}

// newestSignedCheckpoint returns a new checkpoint if the cluster still makes one, and otherwise the
// one on the disk.
func (n *Node) newestSignedCheckpoint(ctx context.Context) (*certified, error) {
	if n.Quorum() {
		ctx, cancel := context.WithTimeout(ctx, freshWithin)
		defer cancel()
		if c, err := n.awaitFullCheckpoint(ctx); err == nil || errors.Is(err, ErrStopped) {
			return c, err
		}
	}

	// Such a checkpoint is unusable, or belongs to another epoch than the proofs in the notes.
	if n.lacksState() || n.outdated() {
		return nil, ErrNoSignedCheckpoint
	}
	c, err := n.server.openCertified(0, n.ballots.Enough)
	switch {
	case err != nil:
		return nil, err
	case c == nil:
		return nil, ErrNoSignedCheckpoint
	case c.votes == nil: // peers accept an epoch's first state without votes, but a restore does not
		c.Close()
		return nil, ErrNoSignedCheckpoint
	}
	return c, nil
}

// awaitFullCheckpoint returns a certified checkpoint with everything that was acknowledged before
// the call.
func (n *Node) awaitFullCheckpoint(ctx context.Context) (*certified, error) {
	if why := n.refusal(); why != "" {
		return nil, fmt.Errorf("this node has no state to back up: %s; see foxmq status", why)
	}

	ordering, cancel := context.WithTimeout(ctx, orderedWithin)
	defer cancel()
	index, err := n.barrier(ordering)
	if err != nil {
		return nil, fmt.Errorf("the cluster ordered nothing within %v, see foxmq status: %w", orderedWithin, err)
	}
	ctx, cancel = context.WithTimeout(ctx, checkpointWithin)
	defer cancel()
	for round := uint64(0); ; {
		c, err := n.server.awaitCertified(ctx, round, func() int { return n.ballots.Enough })
		switch {
		case errors.Is(err, errNothing) && ctx.Err() == nil:
			continue // awaitCertified gives up sooner than a backup does
		case err != nil:
			return nil, fmt.Errorf("no certified checkpoint within %v: %w", checkpointWithin, err)
		}
		if m, err := checkpoint.DecodeMeta(c.Meta); err == nil && m.Chain.Index >= index {
			return c, nil
		}
		round = c.round + 1
		c.Close()
	}
}
