package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/history/receipt"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica/leaf"
)

// lookVotes is how often a request for a certificate looks at the votes, and submits a tick if the node is idle.
const lookVotes = 5 * time.Millisecond

// Reach implements receipt.Cluster.
func (h *Host) Reach(ctx context.Context, index uint64) error {
	if index > h.applied.Index.Load() { // the client may have it from a faster node
		reached, err := h.Node().barrier(ctx)
		if err != nil {
			return err
		}
		if reached < index {
			return fmt.Errorf("index %d has not been ordered yet", index)
		}
	}
	if at := h.level.Load(); at < leaf.Level {
		return fmt.Errorf("receipts need machine level %d, and the cluster is at level %d; see foxmq level", leaf.Level, at)
	}
	return nil
}

// Certify implements receipt.Cluster.
func (h *Host) Certify(ctx context.Context, index uint64) (*receipt.Certificate, error) {
	for {
		n := h.Node()
		if c := n.certificateOver(index); c != nil {
			return c, nil
		}
		n.nudge() // without transactions no rounds are decided, and no vote falls due
		if !rest(ctx, lookVotes) {
			return nil, ctx.Err()
		}
	}
}

// certificateOver returns the oldest certificate whose tree reaches the index, or nil. The oldest needs the least history.
func (n *Node) certificateOver(index uint64) *receipt.Certificate {
	for _, p := range n.positions() {
		if p.Tree.Last < index {
			continue
		}
		if votes := n.ballots.atLeast(n.quorum, p.Round, p.Digest()); votes != nil {
			return &receipt.Certificate{
				Head: p.Tree, State: p.StateDigest(), Domain: n.domain, Round: p.Round, Votes: votes[:n.quorum], Links: n.changesOfMembers(),
			}
		}
	}
	return nil
}

// changesOfMembers returns the links from the founding list to this node's.
func (n *Node) changesOfMembers() (links []receipt.Link) {
	domains := n.notes.Domains(n.cfg.Domain)
	for i, l := range n.notes.Links {
		if l.Change != nil {
			links = append(links, receipt.Link{Domain: domains[i], Change: l.Change})
		}
	}
	return links
}

// positions returns the latest positions on which this node voted, the oldest first.
func (n *Node) positions() []*checkpoint.Position {
	if list := n.ballots.positions.Load(); list != nil {
		return *list
	}
	return nil
}

// keepPosition adds to them. Only the applier calls it.
func (n *Node) keepPosition(p *checkpoint.Position) {
	list := append(slices.Clone(n.positions()), p)
	n.ballots.positions.Store(new(list[max(0, len(list)-checkpoint.VotesKept):]))
}

// lastVoteWithin is how long a change of two or three members waits for the last one's vote.
const lastVoteWithin = 10 * time.Second

// votesForLink returns how many votes this node waits for before it switches to the next list. Of two or three members it needs
// one less than a supermajority. But a receipt can only be verified across a link that has a supermajority.
func (n *Node) votesForLink() int {
	if n.change.since.IsZero() {
		n.change.since = time.Now()
		time.AfterFunc(lastVoteWithin, n.change.news.raise)
	}
	if n.Level() >= leaf.Level && time.Since(n.change.since) < lastVoteWithin {
		return n.quorum
	}
	return n.ballots.enough
}
