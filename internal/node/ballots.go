package node

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
)

// snapshotEvery is the number of rounds between two snapshots. At each one the members compare their states, and a node may write a
// checkpoint. It must be the same on all members.
const snapshotEvery = 32

// ballots holds the latest votes of each member on its state.
//
// Concurrency: safe for use by many goroutines.
type ballots struct {
	self   int
	enough int // how many votes make a certificate
	faults int // how many members may be Byzantine

	mu    sync.Mutex
	votes [][]event.Vote // by slot, sorted by round; guarded by mu

	positions atomic.Pointer[[]*checkpoint.Position] // see Node.positions
}

func newBallots(self, members int) *ballots {
	return &ballots{
		self: self, enough: event.Members(members).Certifying(), faults: event.Members(members).Faulty(),
		votes: make([][]event.Vote, members),
	}
}

// add stores a vote whose signature the caller has verified. It replaces the member's earlier vote on the same round. If a member
// has votes on too many rounds, its oldest is dropped.
func (b *ballots) add(v event.Vote) {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := b.votes[v.Creator]
	at, found := search(list, v.Round)
	if found {
		list[at] = v
		return
	}
	list = slices.Insert(list, at, v)
	if len(list) > checkpoint.VotesKept {
		list = slices.Delete(list, 0, 1)
	}
	b.votes[v.Creator] = list
}

// search returns the index at which the vote on a round is, or would be inserted.
func search(votes []event.Vote, round uint64) (at int, found bool) {
	return slices.BinarySearchFunc(votes, round, func(v event.Vote, round uint64) int { return cmp.Compare(v.Round, round) })
}

// has reports whether the same vote is stored.
func (b *ballots) has(v *event.Vote) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := b.votes[v.Creator]
	at, found := search(list, v.Round)
	return found && list[at].Digest == v.Digest
}

// on returns the votes on a round, at most one of each member. The caller holds mu.
func (b *ballots) on(round uint64) (votes []event.Vote) {
	for _, list := range b.votes {
		if at, found := search(list, round); found {
			votes = append(votes, list[at])
		}
	}
	return votes
}

// certificate returns the votes for that state at the round if they are enough to certify it, else nil.
func (b *ballots) certificate(round uint64, digest [sha256.Size]byte) []event.Vote {
	return b.atLeast(b.enough, round, digest)
}

// atLeast returns the votes for that state at the round, or nil if there are fewer than enough.
func (b *ballots) atLeast(enough int, round uint64, digest [sha256.Size]byte) []event.Vote {
	b.mu.Lock()
	defer b.mu.Unlock()
	votes := slices.DeleteFunc(b.on(round), func(v event.Vote) bool { return v.Digest != digest })
	if len(votes) < enough {
		return nil
	}
	return votes
}

// own returns this node's votes, the latest last.
func (b *ballots) own() []checkpoint.OwnVote {
	votes := b.signed()
	list := make([]checkpoint.OwnVote, len(votes))
	for i, v := range votes {
		list[i] = checkpoint.OwnVote{Round: v.Round, Digest: v.Digest}
	}
	return list
}

// signed returns this node's votes with their signatures, to be sent to a peer.
func (b *ballots) signed() []event.Vote {
	if b.self < 0 {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.votes[b.self])
}

// verdict says how a node's state compares with the votes of the others.
type verdict int

const (
	agreed   verdict = iota // all votes match, or there are too few to tell
	disputed                // a member voted for another state
	outvoted                // one other state has more than f votes, and more than this node's state
)

// judge compares this node's state at the round with those of the others.
func (b *ballots) judge(round uint64) verdict {
	b.mu.Lock()
	defer b.mu.Unlock()
	counts := map[[sha256.Size]byte]int{}
	var mine *event.Vote
	for _, v := range b.on(round) {
		counts[v.Digest]++
		if v.Creator == b.self {
			mine = &v
		}
	}
	if mine == nil || len(counts) < 2 {
		return agreed
	}
	most := 0 // the result does not depend on the order of the map
	for digest, n := range counts {
		if digest != mine.Digest {
			most = max(most, n)
		}
	}
	if most > b.faults && most > counts[mine.Digest] {
		return outvoted
	}
	return disputed
}

// vote signs this node's vote on its state at a round, and sends it to all peers.
func (n *Node) vote(round uint64, digest [sha256.Size]byte) {
	if !n.member() {
		return
	}
	v := event.Vote{Creator: n.cfg.Self, Round: round, Digest: digest}
	if err := v.Sign(n.cfg.Key, n.domain); err != nil {
		n.cfg.Logger.Error("vote cannot be signed", zap.Error(err))
		return
	}
	n.ballots.add(v)
	n.broadcastVotes([]event.Vote{v})
	n.compareVotes(round)
}

// broadcastVotes sends votes of this node to all peers. The loop resends them if they are dropped.
func (n *Node) broadcastVotes(votes []event.Vote) {
	m := &event.Message{Votes: votes}
	for peer := range n.peers {
		if peer != n.cfg.Self && !n.transport.Send(peer, m) {
			n.peers[peer].dropped.Store(true)
			n.wake()
		}
	}
}

// sendVotes sends this node's latest votes to a peer that has connected or may have missed some.
func (n *Node) sendVotes(peer int) {
	if votes := n.ballots.signed(); len(votes) > 0 {
		n.transport.Send(peer, &event.Message{Votes: votes})
	}
}

// receiveVotes verifies and stores the votes that a peer has cast. It runs on the peer's goroutine.
func (n *Node) receiveVotes(from int, votes []event.Vote) error {
	for i := range votes {
		v := &votes[i]
		if v.Creator == from && n.ballots.has(v) { // peers repeat their votes when they connect
			continue
		}
		n.throttlePeer(from, verifyCost)
		if v.Creator != from || v.Round%snapshotEvery != 0 || !v.Verify(n.cfg.Keys[from], n.domain) {
			n.verifier.Refused.Add(1)
			n.peers[from].bad.Add(1)
			return errForgedVote
		}
		n.ballots.add(*v)
		n.compareVotes(v.Round)
		if n.ended() {
			n.switcher.news.raise()
		}
	}
	return nil
}

// compareVotes checks whether the members agree on a round. A node that is outvoted stops: at least one of the more than f members
// that voted for the other state is correct.
func (n *Node) compareVotes(round uint64) {
	switch n.ballots.judge(round) {
	case agreed:
	case disputed:
		n.disputes.Add(1)
		n.disputed.Do(func() {
			n.cfg.Logger.Warn("members disagree about the state", zap.Uint64("round", round),
				zap.Uint64("index", n.applied.Index.Load()))
		})
	case outvoted:
		if round == 0 || round != n.newClusterRound() { // a restored backup is not wrong just because others were restored from a different one
			n.fail(n.divergence(round))
		}
	}
}

// divergence returns the error for a node that is outvoted at a round. The index is unknown while the log is being replayed.
func (n *Node) divergence(round uint64) error {
	err := fmt.Errorf("%w: at round %d", ErrDiverged, round)
	if index := n.applied.Index.Load(); index > 0 {
		err = fmt.Errorf("%w, at or before index %d", err, index)
	}
	return err
}
