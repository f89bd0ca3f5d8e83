package history

import (
	"bytes"
	"errors"
	"slices"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

var errWithheld = errors.New("the segment lacks payloads that this node keeps")

// answers collects the segments that members have sent for the newest part of a gap (a range of
// missing indexes).
type answers struct {
	gap    Range
	edge   merkle.Edge // the hashes along the Merkle tree's right side (its edge) after the gap
	enough int         // f+1: any group of this many members includes at least one correct member

	// Segments from before the stream had a Merkle tree; accepted only if enough members send the
	// same entries.
	unproven []*segment

	partial []*segment // segments that are verified, but lack some payloads that this node would keep
}

// check verifies a member's answer, and returns the part that lies in the gap, as this node would
// have stored it. It returns nil without an error if more members must first send the same entries.
// To bound memory use, no entry is fully decoded before it is verified.
func (f *Filler) check(o *answers, p *segmentAnswer) (*segment, error) {
	theirs := &segment{first: p.First, last: o.gap.Last, data: p.Data}
	if theirs.empty() || theirs.inTree() != (o.edge.Size > 0) {
		return nil, errMalformed
	}
	first, err := o.prove(theirs)
	if first == 0 {
		return nil, err
	}
	needed, err := f.needed(theirs, first)
	if err != nil {
		return nil, err
	}
	withheld := false
	g, err := theirs.rebuild(Range{first, theirs.last}, func(index uint64, e *leaf.Entry) {
		for i := range e.Items {
			if item := &e.Items[i]; needed[item.Topic] && !f.store.Erased(MessageID{index, item.Number}) {
				withheld = withheld || item.Erased
			} else {
				item.Erase()
			}
		}
	})
	switch {
	case err != nil:
		return nil, err
	case withheld:
		o.partial = append(o.partial, g)
		return nil, errWithheld
	}
	return g, nil
}

// prove verifies a member's segment. It returns the first index from which the segment is known to
// be correct, or 0 if there is none.
func (a *answers) prove(g *segment) (first uint64, err error) {
	first = max(a.gap.First, g.first)
	if !g.inTree() {
		a.unproven = append(a.unproven, g)
		first = a.common(a.unproven)
	}
	edge, err := g.recompute(first)
	switch {
	case err != nil:
		return 0, err
	case g.inTree() && edge != a.edge:
		return 0, errors.New("the segment does not match the hash that the members voted on")
	case !g.inTree() && !a.agree(a.unproven, func(other *segment) bool {
		theirs, err := other.recompute(first)
		return err == nil && theirs == edge
	}):
		return 0, nil
	}
	return first, nil
}

// recompute computes the Merkle tree's edge after the segment. It starts from the edge before
// the given index and hashes all later entries, since the later edges stored in the segment are
// not trusted.
func (g *segment) recompute(from uint64) (merkle.Edge, error) {
	edge, err := g.tree(from, nil)
	if err != nil {
		return edge, err
	}
	c := g.seek(from)
	c.extend(&edge, g.last+1, nil)
	return edge, c.err
}

// bestPartial returns a segment that lacks payloads if enough members lack the same ones, or else
// nil. Correct members lack a payload if its topic was excluded from the history when it was
// published, even if a bridge or a changed setting needs the payload now.
func (a *answers) bestPartial() *segment {
	common := Range{a.common(a.partial), a.gap.Last}
	for i, g := range a.partial {
		a.partial[i], _ = g.rebuild(common, unchanged) // cannot fail: check has built g
	}
	return container.Find(a.partial, func(g *segment) bool {
		return a.agree(a.partial, func(other *segment) bool { return bytes.Equal(other.data, g.data) })
	})
}

// common returns the first index of the gap that all the segments have.
func (a *answers) common(segments []*segment) uint64 {
	first := a.gap.First
	for _, g := range segments {
		first = max(first, g.first)
	}
	return first
}

// agree reports whether the function same returns true for at least a.enough of the segments.
func (a *answers) agree(segments []*segment, same func(*segment) bool) bool {
	return container.Count(segments, same) >= a.enough
}

// needed reports for each topic in a segment, starting at the given index, whether this node stores
// the topic's payloads.
func (f *Filler) needed(g *segment, from uint64) (map[string]bool, error) {
	needed := map[string]bool{}
	var doubtful []string
	var e leaf.Entry
	for c := g.seek(from); c.next(&e); {
		for i := range e.Items {
			name := e.Items[i].Topic
			if _, known := needed[name]; !known && name != "" {
				needed[name] = !f.store.LeavesOut(name)
				if !needed[name] {
					doubtful = append(doubtful, name)
				}
			}
		}
	}
	for some := range slices.Chunk(doubtful, 1024) {
		err := f.do(func(m *replica.Machine) {
			for _, name := range some {
				needed[name] = f.store.cfg.Bridged(m, name)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return needed, nil
}
