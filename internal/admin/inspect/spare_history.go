package inspect

import (
	"cmp"
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/util/container"
)

// holders sorts the other members by what they have of one index of the history.
type holders struct {
	have     int
	fetching []int // these members go on asking for it
	trimmed  int   // these keep a history, but no longer this far back
}

// add counts a member that keeps the kind of history in question.
func (c *holders) add(s *Standing, index uint64) {
	switch h := s.Holdings; {
	case includes(h.Ranges, index), index > h.Last && s.Unready == "": // the stream brings it in a moment
		c.have++
	case includes(h.Fetching, index), index > h.Last:
		c.fetching = append(c.fetching, s.Member)
	case includes(h.Stuck, index): // waiting for it would never end
	default:
		c.trimmed++
	}
}

// countHolders counts the other members' copies of an index, with the payloads that a leaving member
// keeps for subscribers.
func countHolders(others []Standing, own *history.Holdings, index uint64) (c holders) {
	for i := range others {
		switch s := &others[i]; {
		case s.Holdings == nil && s.Unready == "":
			c.have++
		case s.Holdings != nil && keepsAsMuch(s.Holdings, own):
			c.add(s, index)
		}
	}
	return c
}

// countBridgeHolders counts the other members' copies of an index that a bridge waits for. Every
// member keeps these, whatever its settings.
func countBridgeHolders(others []Standing, index uint64) (c holders) {
	for i := range others {
		switch s := &others[i]; {
		case s.Holdings == nil && s.Unready == "":
			c.have++
		case s.Holdings == nil:
		case s.Unready == "" && (s.Holdings.Bridges == 0 || index < s.Holdings.Bridges):
			c.have++ // it has seen the bridges get past the index
		default:
			c.add(s, index)
		}
	}
	return c
}

// keepsAsMuch reports whether a member keeps the payloads of all topics that another one keeps.
func keepsAsMuch(h, other *history.Holdings) bool {
	leavesOutMore := slices.ContainsFunc(h.Except, func(filter string) bool {
		return !slices.Contains(other.Except, filter)
	})
	return h.Keeps && !leavesOutMore
}

func includes(ranges []history.Range, index uint64) bool {
	i, _ := slices.BinarySearchFunc(ranges, index, func(r history.Range, index uint64) int {
		return cmp.Compare(r.Last, index)
	})
	return i < len(ranges) && ranges[i].First <= index
}

// shortfall sums up the indexes that too few other members have, for one purpose.
type shortfall struct {
	indexes  uint64
	fetching map[int]bool // the members that fetch some of them
}

func (f *shortfall) add(part history.Range, c holders) {
	if f.fetching == nil {
		f.fetching = map[int]bool{}
	}
	f.indexes += part.Last - part.First + 1
	for _, member := range c.fetching {
		f.fetching[member] = true
	}
}

// compareHistory objects if fewer than so many other members have a part of a leaving member's
// history that matters.
func (s *Spare) compareHistory(leaving Standing, others []Standing, copies int) {
	own := leaving.Holdings
	if own == nil {
		own = assumedHoldings(others)
	}

	var bridges, sessions, rest shortfall
	for _, part := range evenParts(own, others) {
		index := part.First
		if own.Bridges > 0 && index >= own.Bridges {
			if c := countBridgeHolders(others, index); c.have < copies {
				bridges.add(part, c)
				continue
			}
		}

		c := countHolders(others, own, index)
		waited := own.Sessions > 0 && index >= own.Sessions

		// Members remove old history at different moments. If one has done so, another that claims
		// to fetch it must not force a no by itself.
		expired := c.trimmed > 0 && len(c.fetching) < copies && (!waited || index < own.Recent)
		switch {
		case !own.Keeps, c.have >= copies, expired:
		case waited:
			sessions.add(part, c)
		case len(c.fetching) > 0:
			rest.add(part, c)
		}
	}

	s.objectTo(bridges, leaving.Member, "that bridges wait for")
	s.objectTo(sessions, leaving.Member, "that sessions wait for")
	s.objectTo(rest, leaving.Member, "of the history")

	mayKeep := func(o Standing) bool { return o.Holdings == nil || o.Holdings.Keeps }
	if leaving.Holdings != nil && own.Keeps && container.Count(others, mayKeep) == 0 {
		s.note("only member %d keeps a history, which would be lost with its disk", leaving.Member)
	}
}

func (s *Spare) objectTo(f shortfall, member int, what string) {
	const has = "member %d has %d indexes %s, which "
	if len(f.fetching) > 0 {
		fetchers := Numbered("member", slices.Sorted(maps.Keys(f.fetching)))
		s.object(ObstacleFetching, has+"%s must still fetch", member, f.indexes, what, fetchers)
	} else if f.indexes > 0 {
		s.object(ObstacleBacklog, has+"too few others keep or can fetch", member, f.indexes, what)
	}
}

// assumedHoldings stands in for a member that does not report its own. It may be the one from which
// the others fetch.
func assumedHoldings(others []Standing) *history.Holdings {
	assumed := &history.Holdings{Keeps: true}
	for _, s := range others {
		if h := s.Holdings; h != nil {
			assumed.Last = max(assumed.Last, h.Last)
			assumed.Except = append(assumed.Except, h.Except...)
			if h.Bridges > 0 && (assumed.Bridges == 0 || h.Bridges < assumed.Bridges) {
				assumed.Bridges = h.Bridges
			}
		}
	}
	assumed.Ranges = []history.Range{{First: 1, Last: assumed.Last}}
	return assumed
}

// evenParts cuts what a leaving member has into parts whose indexes all get the same verdict.
func evenParts(own *history.Holdings, others []Standing) (parts []history.Range) {
	var cuts []uint64
	cutAt := func(h *history.Holdings) {
		cuts = append(cuts, h.Bridges, h.Sessions, h.Recent, h.Last+1)
		for _, r := range slices.Concat(h.Ranges, h.Fetching, h.Stuck) {
			cuts = append(cuts, r.First, r.Last+1)
		}
	}
	cutAt(own)
	for _, s := range others {
		if s.Holdings != nil {
			cutAt(s.Holdings)
		}
	}
	slices.Sort(cuts)
	cuts = slices.Compact(cuts)

	for i := 1; i < len(cuts); i++ {
		if includes(own.Ranges, cuts[i-1]) {
			parts = append(parts, history.Range{First: cuts[i-1], Last: cuts[i] - 1})
		}
	}
	return parts
}
