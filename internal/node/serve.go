package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/fair"
)

const (
	// servedWithin is how long a peer's request waits for a certified checkpoint. The peer waits longer.
	servedWithin = 8 * time.Second
	// servedFor is how long a checkpoint stays open for the peer that was offered it. Meanwhile the state file cannot reuse old
	// pages, and the next checkpoint has to wait if the file must be mapped again.
	servedFor = 30 * time.Second
	// tickEvery is how often an idle cluster is given a tick while somebody waits for votes: members vote only every snapshotEvery
	// rounds.
	tickEvery = 20 * time.Millisecond
)

// Errors that are sent to a peer. Disk errors are only logged.
var (
	errNothing    = errors.New("no such checkpoint here")
	errUnreadable = errors.New("the checkpoint cannot be read here")
)

// Serve answers a peer's request: for an offer of the last checkpoint, for its records, for the log after it, or about machine
// levels, epochs and members.
func (n *Node) Serve(ctx context.Context, peer int, request []byte, answer io.Writer) error {
	switch {
	case len(request) == 1 && request[0] == askLevel:
		_, err := answer.Write(n.levels.appendAnswer(nil))
		return err
	case request[0] == askPromise:
		return n.servePromise(ctx, request, answer)
	case request[0] == askReport:
		if n.cfg.Disk == nil || n.outdated() {
			return errNothing
		}
		b, err := n.recovery.Answer(ctx, peer, request[1:])
		if err == nil {
			_, err = answer.Write(b)
		}
		return err
	case request[0] == askLinks:
		return n.serveLinks(request, answer)
	case request[0] == askFeed:
		return n.serveFeed(ctx, request, answer)
	case request[0] == askReady:
		return n.serveReady(request)
	case n.cfg.Disk == nil || n.lacksState():
		return errNothing
	}
	if r, err := decodeLogRequest(request); err == nil {
		return n.serveLog(peer, r.birth, answer)
	}
	r, err := decodeFetchRequest(request)
	switch {
	case err != nil:
		return err
	case r.digest != [sha256.Size]byte{}:
		return n.serveRecords(r, answer)
	}
	return n.serveOffer(ctx, peer, r, answer)
}

// serveOffer offers the last checkpoint, and keeps it and the log after it for the peer.
func (n *Node) serveOffer(ctx context.Context, peer int, r *fetchRequest, answer io.Writer) error {
	start := time.Now()
	c, err := n.awaitCertified(ctx, r.round)
	if errors.Is(err, errNothing) && n.fallbackVotes() < n.ballots.enough {
		if c, _ = n.openCertified(r.round, n.fallbackVotes()); c != nil { // an error is already logged
			err = nil
		}
	}
	if err != nil {
		return err
	}
	defer n.offered.release(n.offered.put(peer, c))
	if err := n.keepLog(peer, c.View); err != nil {
		return n.unreadable(err)
	}
	n.cfg.Logger.Info("offering a checkpoint", n.memberField(peer), zap.Uint64("round", c.round),
		zap.Uint64("records", c.Count), zap.Int("base_bytes", len(c.Base)), zap.Duration("waited", time.Since(start)))
	_, err = answer.Write(c.offer().Append(nil))
	return err
}

// fallbackVotes returns how many votes a checkpoint needs to be accepted when no full certificate can be had. After a change of members,
// f+1 votes are enough, since one of them is from a correct member. The newcomer cannot vote yet, so faulty members could otherwise
// keep it out by making events but not voting.
func (n *Node) fallbackVotes() int {
	if n.list.Number > 1 {
		return n.ballots.faults + 1
	}
	return n.ballots.enough
}

// serveRecords writes the records after the requested key.
func (n *Node) serveRecords(r *fetchRequest, answer io.Writer) error {
	c := n.offered.get(func(c *certified) int64 {
		if c.digest != r.digest {
			return -1
		}
		return 0
	})
	if c == nil {
		return errNothing
	}
	defer n.offered.release(c)
	w := codec.NewWriter(answer)
	err := c.item.Records(r.after, w.Record)
	if err != nil && w.Err() == nil {
		return n.unreadable(err)
	}
	return w.End()
}

// awaitCertified waits until the last checkpoint is certified and of the given round or later, and returns it. Votes may have been lost, or
// the cluster may be idle. So it resends this node's votes and submits ticks, which lead to a new checkpoint.
func (n *Node) awaitCertified(ctx context.Context, round uint64) (*certified, error) {
	if c, err := n.openCertified(round, n.ballots.enough); c != nil || err != nil {
		return c, err
	}
	if votes := n.ballots.signed(); len(votes) > 0 { // without votes, Run may not have set the transport yet
		n.broadcastVotes(votes)
	}
	ctx, cancel := context.WithTimeout(ctx, servedWithin)
	defer cancel()
	nudge := time.NewTicker(tickEvery)
	defer nudge.Stop()
	for {
		c, err := n.openCertified(round, n.ballots.enough)
		if c != nil || err != nil {
			return c, err
		}
		n.submitTick()
		select {
		case <-ctx.Done():
			return nil, errNothing
		case <-n.stopped:
			return nil, ErrStopped
		case <-nudge.C:
		}
	}
}

// submitTick submits a tick if the pool is empty, so that rounds are decided. A peer that keeps asking thus causes no more load than one
// client.
func (n *Node) submitTick() {
	if count, _ := n.pool.Load(); count == 0 {
		_ = n.pool.TrySubmit(fair.Key{}, &replica.Tick{}, replica.Token{}) // fails if the pool is full
	}
}

// certified is a checkpoint on the disk with its certificate.
type certified struct {
	*store.View
	round  uint64
	digest [sha256.Size]byte
	votes  []event.Vote // none for the state with which the epoch began
}

func (c *certified) offer() *checkpoint.Offer {
	return &checkpoint.Offer{Meta: c.Meta, Records: c.Count, Votes: c.votes, Base: c.Base}
}

// each calls f with each record.
func (c *certified) each(f func(key, value []byte) error) error { return c.Records(nil, f) }

// openCertified returns the last checkpoint if it is of the given round or later and has at least that many votes, and nil otherwise.
func (n *Node) openCertified(round uint64, votes int) (*certified, error) {
	// This runs fifty times a second while a peer waits, possibly for a checkpoint that never comes. So check first without reading
	// the disk.
	if k := n.lastCheckpoint.Load(); k != nil && (k.Round < round || k.Digest != n.epochDigest && n.ballots.atLeast(votes, k.Round, k.Digest) == nil) {
		return nil, nil
	}
	v, err := n.cfg.Disk.View()
	switch {
	case errors.Is(err, store.ErrNoCheckpoint):
		return nil, nil
	case err != nil:
		return nil, n.unreadable(err)
	}
	m, err := checkpoint.DecodeMeta(v.Meta)
	if err != nil {
		v.Close()
		return nil, n.unreadable(err)
	}
	c := &certified{View: v, round: m.Round, digest: m.Digest, votes: n.ballots.atLeast(votes, m.Round, m.Digest)}
	if m.Round < round || c.votes == nil && m.Digest != n.epochDigest {
		v.Close()
		return nil, nil
	}
	return c, nil
}

// unreadable logs a disk error and returns the one for the peer.
func (n *Node) unreadable(why error) error {
	n.cfg.Logger.Error("checkpoint cannot be read for a peer", zap.Error(why))
	return errUnreadable
}
