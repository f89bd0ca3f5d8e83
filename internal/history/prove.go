package history

import (
	"cmp"
	"errors"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

// ErrNoTree means that an index was ordered before the stream had a Merkle tree.
var ErrNoTree = errors.New("the index was ordered before the cluster reached machine level 6")

// Prove returns the Merkle inclusion proof (audit path) of an index, in the stream's tree as it was
// at the index given as last.
func (s *Store) Prove(index, last uint64) ([]merkle.Hash, error) {
	g, err := s.load(index)
	if err != nil {
		return nil, err
	}
	if !g.inTree() {
		return nil, ErrNoTree
	}
	p := prover{store: s, segment: g, known: map[merkle.Node]merkle.Hash{}}
	before := p.edge(index)
	p.first, p.edges = index-before.Size, []merkle.Edge{before, p.edge(last + 1)}
	proof, err := merkle.Prove(p.node, index-p.first, last+1-p.first)
	return proof, cmp.Or(p.err, err)
}

// prover computes hashes of the Merkle tree. Once err is set, the hashes that it returns
// are invalid.
type prover struct {
	store *Store
	first uint64 // the index of the tree's first leaf

	// Known edges (hashes along the right side) of the tree; they cover subtrees that are no
	// longer stored.
	edges []merkle.Edge

	known   map[merkle.Node]merkle.Hash
	segment *segment // the segment that was loaded last
	err     error
}

// edge returns the tree's edge before an index, and caches the tree nodes that it computes on
// the way.
func (p *prover) edge(index uint64) (edge merkle.Edge) {
	if p.err == nil &&
		(index < p.segment.first || index > p.segment.last+1 || index == p.segment.first && p.edges != nil) {
		p.segment, p.err = p.store.load(index - 1)
	}
	if p.err == nil {
		edge, p.err = p.segment.tree(index, func(n merkle.Node, h merkle.Hash) { p.known[n] = h })
	}
	return edge
}

// node returns the hash of a tree node. It implements merkle.Source.
func (p *prover) node(n merkle.Node) (merkle.Hash, bool) {
	for i := range p.edges {
		if h, ok := p.edges[i].Lookup(n); ok {
			return h, true
		}
	}
	if _, ok := p.known[n]; !ok {
		p.edge(p.first + (n.Number+1)<<n.Height)
	}
	return p.known[n], true
}

// verifier checks that segments belong to the stream that produced a state. It must get them from
// the newest to the oldest. A segment is proven if hashing its entries results in the known edge of
// the Merkle tree after it. The edge before the segment is then known too.
type verifier struct {
	next uint64      // the lowest proven index; initially the state's index + 1
	edge merkle.Edge // the Merkle tree's edge before the index in the field next
}

func newVerifier(m *replica.Machine) verifier {
	if edge := m.Tree(); edge.Size > 0 {
		return verifier{m.Index() + 1, edge}
	}
	return verifier{next: 1} // without a tree nothing can be proven
}

// reach returns the highest index up to limit after which the tree's edge is known, and that edge.
// The index is 0 if there is none. An edge lists the roots of the tree's full subtrees, so dropping
// the last roots from v.edge gives earlier edges. If entries are missing between limit and v.next,
// only those edges are known.
func (v *verifier) reach(limit uint64) (uint64, merkle.Edge) {
	if limit+1 >= v.next {
		return v.next - 1, v.edge
	}
	edge := v.edge.Within(v.edge.Size - min(v.edge.Size, v.next-1-limit))
	if edge.Size == 0 {
		return 0, edge
	}
	return v.next - 1 - (v.edge.Size - edge.Size), edge
}

// prove returns a copy of the provable part of a segment from the given index on, or nil. The
// function edit may erase messages in the copy.
func (v *verifier) prove(g *segment, from uint64, edit func(MessageID, *leaf.Item)) *segment {
	last, edge := v.reach(g.last)
	from = max(from, g.first)
	if from > last || g.inTree() != (edge.Size > 0) {
		return nil
	}
	unproven := false
	made, err := g.rebuild(Range{from, last}, func(index uint64, e *leaf.Entry) {
		for i := range e.Items {
			if item := &e.Items[i]; item.Kind == leaf.Message {
				// Every cluster orders a few indexes before it has a Merkle tree. These cannot be
				// proven, and are accepted only without messages.
				unproven = unproven || !g.inTree()
				edit(MessageID{index, item.Number}, item)
			}
		}
	})
	if err != nil || unproven || !made.leadsTo(edge) {
		return nil
	}
	if from > g.first || g.after == 0 && from > 1 {
		made.dateByFirst()
	}
	v.next = from
	v.edge, _ = made.tree(from, nil) // cannot fail: rebuild has written the edge
	return made
}
