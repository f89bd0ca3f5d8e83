package history

import (
	"context"
	"errors"
	"slices"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/replica"
)

// longestHoldings bounds a member's answer, in bytes. That is room for tens of thousands of gaps.
const longestHoldings = 1 << 20

// Holdings is a member's report of what its history has and lacks. All ranges are ascending.
type Holdings struct {
	Keeps  bool     `json:"keeps"`  // see Store.Keeps
	Except []string `json:"except"` // see Config.Except
	Last   uint64   `json:"last"`   // the last index that was applied

	Ranges   []Range `json:"ranges"`   // what it has
	Fetching []Range `json:"fetching"` // what it lacks and goes on asking for
	Stuck    []Range `json:"stuck"`    // what it lacks, and all members have failed to supply

	Bridges  uint64 `json:"bridges"`  // the first index that a bridge waits for; 0: none
	Sessions uint64 `json:"sessions"` // the first index that a session may wait for; 0: none, or not asked

	// The indexes below this one are in the older half of what its limits let it keep. Members
	// with the same limits differ in how much of that they have removed.
	Recent uint64 `json:"recent"`
}

type holdingsRequest struct {
	Sessions bool `json:"sessions"` // fill in Holdings.Sessions, which takes a pass over all sessions
}

// AskHoldings asks a member, which may be this node, for its Holdings. The error is rpc.ErrOlder
// if its release does not know the question.
func (s *Store) AskHoldings(ctx context.Context, member int, withSessions bool) (Holdings, error) {
	f := s.filler.Load()
	if f == nil {
		return Holdings{}, errors.New("this history knows no members")
	}
	return f.holdings.One(ctx, member, &holdingsRequest{Sessions: withSessions})
}

func (f *Filler) defineHoldings() *rpc.Question[holdingsRequest, Holdings] {
	return rpc.Define(f.members, "holdings", func(_ context.Context, r *holdingsRequest) (Holdings, error) {
		h, resumed := f.store.holdings()
		if !resumed {
			return Holdings{}, errors.New("it has not read its state yet")
		}
		if !r.Sessions || !h.Keeps {
			return h, nil
		}

		err := f.do(func(m *replica.Machine) { h.Sessions = m.OldestBacklog() })
		return h, err
	}).AtMost(longestHoldings)
}

func (s *Store) holdings() (h Holdings, resumed bool) {
	h = Holdings{Keeps: s.Keeps(), Except: s.cfg.Except, Recent: s.firstRecent()}

	s.mu.Lock()
	defer s.mu.Unlock()
	h.Last = s.Last()
	h.Bridges = s.held.Load()
	h.Ranges = s.ranges()

	for gap, above := range s.gaps {
		if above.stuck && !s.mayGet(above) {
			h.Stuck = append(h.Stuck, s.wantedPart(gap))
		} else {
			h.Fetching = append(h.Fetching, s.wantedPart(gap))
		}
	}
	slices.Reverse(h.Stuck)
	slices.Reverse(h.Fetching)
	return h, s.resumed
}

// firstRecent returns Holdings.Recent.
func (s *Store) firstRecent() uint64 {
	s.mu.Lock()
	size := s.cfg.Size
	if s.diskLow { // the disk is the limit
		size = s.size()
	}
	s.mu.Unlock()

	first := uint64(1)
	if size > 0 {
		first = s.Within(size / 2)
	}
	if s.cfg.Age > 0 {
		first = max(first, s.youngerThan(s.cfg.Age/2))
	}
	return first
}
