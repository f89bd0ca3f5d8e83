package node

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/fair"
)

const (
	// feedLimit is how long a node reads from one peer before it tries the next, in case the first is faulty.
	feedLimit = 30 * time.Second
	// inFlightWait is how long a node that learns of a link to a later epoch waits for events that were sent before the link.
	inFlightWait = 30 * time.Millisecond
	// readyEvery is the number of checks after which a learner repeats that it is ready.
	readyEvery = int(membership.ReadyFor / 4 / int64(changeCheckEvery))
)

// catchUp gets the events that gossip does not bring: all of them for a learner, and the last ones for a member whose peers have
// switched to the next list. If no peer has the events, the node restarts in the latest epoch and fetches its state.
func (n *Node) catchUp(ctx context.Context) error {
	for n.driverStatus.Load() == nil && rest(ctx, tickEvery) {
	}
	learning, stop := context.WithCancel(ctx)
	var learner sync.WaitGroup
	if n.learner() && !n.lacksState() {
		learner.Go(func() { n.followFeeds(learning) })
		learner.Go(func() { n.reportReady(learning) })
	}
	select {
	case <-ctx.Done():
	case <-n.links.found:
	}
	rest(ctx, inFlightWait)
	stop()
	learner.Wait()
	if ctx.Err() != nil || n.left || n.reachEnd(ctx) || ctx.Err() != nil {
		return nil
	}
	return n.retryWrite(ctx, func() error { return n.recovery.Leave(n.links.known()) })
}

// reachEnd reads the rest of the graph from the peers that have left it, and reports whether the node has applied its last round.
func (n *Node) reachEnd(ctx context.Context) bool {
	c := n.links.known()[0].Change
	if c == nil || n.lacksState() {
		return false
	}
	decided := func() bool { return n.driverStatus.Load().Pending > c.Round }
	for range 2 { // the second pass is for peers that were slow to answer
		for peer := range n.peers {
			if ahead, _ := n.links.of(peer); ahead && !decided() {
				_ = within(ctx, answerWithin, func(ctx context.Context) error { n.readFeed(ctx, peer); return nil })
			}
			n.links.asks[peer].raise()
		}
		for rest(ctx, changeCheckEvery) && n.busy() {
		}
	}
	return n.ended()
}

// busy reports whether events or rounds are on their way to the state machine.
func (n *Node) busy() bool {
	return n.backlog.Bytes() > 0 || slices.ContainsFunc(n.peers, func(box *mailbox) bool { return len(box.mail) > 0 })
}

// followFeeds reads the feed of one member after another until ctx is done. If the members are too far ahead, the node counts as lost
// until it decides another round.
func (n *Node) followFeeds(ctx context.Context) {
	for pause := time.Duration(0); rest(ctx, pause); pause = fetchPause {
		pending, tooFar := n.driverStatus.Load().Pending, false
		for _, peer := range rand.Perm(len(n.peers)) {
			_ = within(ctx, feedLimit, func(ctx context.Context) error { tooFar = n.readFeed(ctx, peer) || tooFar; return nil })
			n.links.asks[peer].raise() // the feed may have ended because the graph did
		}
		if tooFar {
			n.lostAtRound.Store(pending)
			n.wake()
		}
	}
}

// reportReady tells a member how far this learner has come, for each proposed list that includes it. In an idle cluster the first
// report carries a consensus time that is too old to count, but ordering that report advances the time.
func (n *Node) reportReady(ctx context.Context) {
	for turn := 0; rest(ctx, changeCheckEvery); turn++ {
		for _, t := range n.poll.Load().At(n.applied.Time.Load()).Tallies() {
			place := t.List.Find(&n.cfg.Key.PublicKey)
			if place < 0 || turn%readyEvery > 0 && slices.Contains(t.Ready, t.List.Members[place].Number) {
				continue
			}
			_ = within(ctx, time.Second, func(ctx context.Context) error { // on failure, the next attempt picks a member again
				w, err := membership.SignReady(t.List, n.cfg.Key, n.applied.Time.Load())
				if err == nil {
					_, err = n.requestShort(ctx, rand.IntN(len(n.peers)), (&replica.Confirm{List: t.List.Digest(), Word: *w}).Append([]byte{askReady}), 0)
				}
				return err
			})
		}
	}
}

// serveReady submits a learner's signed report that it is ready. The state machine verifies the signature.
func (n *Node) serveReady(request []byte) error {
	cmd, _ := replica.DecodeCommand(request[1:])
	if _, ok := cmd.(*replica.Confirm); !ok {
		return codec.ErrMalformed
	}
	if !n.Quorum() {
		return errNothing
	}
	return n.pool.TrySubmit(fair.Key{}, cmd, replica.Token{})
}
