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

// voteCheckEvery is how often a request for a certificate checks the votes, and submits a tick if the node is idle.
const voteCheckEvery = 5 * time.Millisecond

// Reach implements receipt.Cluster.
func (h *Host) Reach(ctx context.Context, index uint64) error {
	if index > h.applied.Index.Load() { // the client may have got the index from a faster node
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
		n.submitTick() // without transactions no rounds are decided, and no vote falls due
		if !rest(ctx, voteCheckEvery) {
			return nil, ctx.Err()
		}
	}
}

// certificateOver returns the oldest certificate whose Merkle tree includes the index, or nil. A proof for the oldest one needs the
// least history.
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

// keepPosition records a position on which this node votes. Only the applier calls it.
func (n *Node) keepPosition(p *checkpoint.Position) {
	list := append(slices.Clone(n.positions()), p)
	n.ballots.positions.Store(new(list[max(0, len(list)-checkpoint.VotesKept):]))
}

// lastVoteWithin is how long a change of members waits for the last vote in a cluster of two or three.
const lastVoteWithin = 10 * time.Second

// votesForLink returns how many votes this node waits for before it switches to the next list. In a cluster of two or three, one
// vote less than a supermajority is enough to switch. But receipts can only be verified across a link with a supermajority, so the
// node waits a while for that.
func (n *Node) votesForLink() int {
	if n.switcher.since.IsZero() {
		n.switcher.since = time.Now()
		time.AfterFunc(lastVoteWithin, n.switcher.news.raise)
	}
	if n.Level() >= leaf.Level && time.Since(n.switcher.since) < lastVoteWithin {
		return n.quorum
	}
	return n.ballots.enough
}
