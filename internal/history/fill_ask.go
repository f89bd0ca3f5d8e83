package history

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
)

// On a thin link a segment is fetched in parts. Each is verified and kept by itself, so a broken
// connection loses little.
const (
	// leastPart and mostPart bound the bytes that are asked for at a time.
	leastPart, mostPart = 64 << 10, 4 * MaxSegment
	// partTime is how long an answer should take at most.
	partTime = 4 * time.Second
	// slowPenalty is for how many times its duration a slower answer makes its member the
	// last choice.
	slowPenalty = 10
)

// segmentRequest asks for the segment that contains an index. Older programs know only Index.
type segmentRequest struct {
	Index uint64 `json:"index"`
	// A Limit asks for only the entries from From to Index, and of these the newest that fit into
	// so many bytes, but at least one. They come as an attachment.
	From  uint64 `json:"from,omitempty"`
	Limit int    `json:"limit,omitempty"`
}

// segmentAnswer is a member's segment. It is zero if the member has none.
type segmentAnswer struct {
	rpc.Attachment
	First uint64 `json:"first"`
	Data  []byte `json:"data"`
}

func (s *Store) serve(_ context.Context, r *segmentRequest) (segmentAnswer, error) {
	g, err := s.load(r.Index)
	if _, gap := errors.AsType[*GapError](err); gap {
		return segmentAnswer{}, nil
	} else if err != nil {
		return segmentAnswer{}, err
	}
	if r.Limit <= 0 {
		return segmentAnswer{First: g.first, Data: g.data}, nil
	}

	g, err = g.newest(Range{max(r.From, g.first), r.Index}, r.Limit)
	if err != nil {
		return segmentAnswer{}, err
	}
	return segmentAnswer{First: g.first, Attachment: rpc.Attachment{Attached: g.data}}, nil
}

// newest returns a segment with the last entries of a range that fit into limit bytes, and at
// least one.
func (g *segment) newest(r Range, limit int) (*segment, error) {
	end := g.seek(r.Last + 1).offset
	c := g.seek(min(r.First, r.Last))
	for c.err == nil && c.index < r.Last && end-c.offset > limit {
		c.skip()
	}

	if c.index == g.first && r.Last == g.last {
		return g, c.err
	}
	return g.rebuild(Range{c.index, r.Last}, unchanged)
}

// ask asks a member for the end of a gap, and adapts the next question to the time that this takes.
func (f *Filler) ask(ctx context.Context, member int, gap Range) (segmentAnswer, error) {
	began := time.Now()
	answer, err := f.question.One(ctx, member, &segmentRequest{Index: gap.Last, From: gap.First, Limit: f.limit})
	if len(answer.Attached) > 0 {
		answer.Data = answer.Attached
	}

	switch took := time.Since(began); {
	case took > partTime:
		f.limit = max(leastPart, f.limit/4)
		f.slowUntil[member] = time.Now().Add(slowPenalty * took)
	case took < partTime/4:
		f.limit = min(mostPart, max(f.limit, 4*len(answer.Data)))
	}
	return answer, err
}

// peers returns the other members in the order in which they are asked.
func (f *Filler) peers() []int {
	peers := slices.DeleteFunc(slices.Clone(f.members.Numbers()), func(n int) bool { return n == f.members.Self() })
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })

	// Sometimes keep the random order, or a member with tiny answers would stay first.
	if i := slices.Index(peers, f.source); i > 0 && rand.IntN(16) > 0 {
		peers[0], peers[i] = peers[i], peers[0]
	}

	now := time.Now()
	penalty := func(member int) time.Duration { return max(0, f.slowUntil[member].Sub(now)) }
	slices.SortStableFunc(peers, func(a, b int) int { return cmp.Compare(penalty(a), penalty(b)) })
	return peers
}
