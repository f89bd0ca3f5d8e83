package history

import (
	"cmp"
	"errors"

	"github.com/foxmq/foxmq/internal/util/merkle"
)

// ErrNoTree means that an index was ordered before the stream had a Merkle tree.
var ErrNoTree = errors.New("the index was ordered before the cluster reached machine level 6")

// Prove returns the audit path of an index in the tree that ends with the index last.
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

// prover computes hashes of the tree. After an error they are meaningless.
type prover struct {
	store   *Store
	first   uint64        // the index of the tree's first leaf
	edges   []merkle.Edge // they also supply tree nodes whose entries have been removed
	known   map[merkle.Node]merkle.Hash
	segment *segment // loaded last
	err     error
}

// edge returns the tree's edge before an index, and caches the tree nodes that it computes on the way.
func (p *prover) edge(index uint64) (edge merkle.Edge) {
	if p.err == nil && (index < p.segment.first || index > p.segment.last+1 || index == p.segment.first && p.edges != nil) {
		p.segment, p.err = p.store.load(index - 1)
	}
	if p.err == nil {
		edge, p.err = p.segment.tree(index, func(n merkle.Node, h merkle.Hash) { p.known[n] = h })
	}
	return edge
}

// node is a merkle.Source.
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
