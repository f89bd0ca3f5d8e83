package history

import (
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

// verifier proves that segments are part of the stream that led to a state. It takes them from the newest to the oldest. A segment is
// proven if its entries lead to the tree's edge after it, and that also proves the edge before it.
type verifier struct {
	next uint64      // the lowest proven index; initially the state's index + 1
	edge merkle.Edge // before next
}

func newVerifier(m *replica.Machine) verifier {
	if edge := m.Tree(); edge.Size > 0 {
		return verifier{m.Index() + 1, edge}
	}
	return verifier{next: 1} // without a tree nothing can be proven
}

// reach returns the highest index up to limit after which the tree's edge is known, and that edge. The index is 0 if there is none. Below a
// gap, an edge is known only where one of the full subtrees of t.edge ends.
func (t *verifier) reach(limit uint64) (uint64, merkle.Edge) {
	if limit+1 >= t.next {
		return t.next - 1, t.edge
	}
	edge := t.edge.Within(t.edge.Size - min(t.edge.Size, t.next-1-limit))
	if edge.Size == 0 {
		return 0, edge
	}
	return t.next - 1 - (t.edge.Size - edge.Size), edge
}

// prove returns a copy of the provable part of a segment from the given index on, or nil. Edit may erase messages in the copy.
func (t *verifier) prove(g *segment, from uint64, edit func(Place, *leaf.Item)) *segment {
	last, edge := t.reach(g.last)
	if from = max(from, g.first); from > last || g.inTree() != (edge.Size > 0) {
		return nil
	}
	unproven := false
	made, err := g.rebuild(Range{from, last}, func(index uint64, e *leaf.Entry) {
		for i := range e.Items {
			if item := &e.Items[i]; item.Kind == leaf.Message {
				// Every cluster orders a few indexes before it has a tree. They are accepted without proof if they hold no message.
				unproven = unproven || !g.inTree()
				edit(Place{index, item.Number}, item)
			}
		}
	})
	if err != nil || unproven || !made.leadsTo(edge) {
		return nil
	}
	if from > g.first || g.after == 0 && from > 1 {
		made.dateByFirst()
	}
	t.next = from
	t.edge, _ = made.tree(from, nil) // cannot fail: rebuild has written the edge
	return made
}
