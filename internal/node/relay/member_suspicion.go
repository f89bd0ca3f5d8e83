package relay

import (
	"context"
	"slices"
	"sort"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/node/liveness"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// checkEvery is the time between two checks of the followers.
	checkEvery = 500 * time.Millisecond
	// deathCost is by how much each connection of a suspected follower postpones the next
	// suspicion. Ending it takes up to a quarter of that, and nothing else is applied meanwhile.
	deathCost = 40 * time.Microsecond
)

// suspicion finds the started followers that are absent or lag, and submits this member's votes
// that they are dead.
//
// Its clock counts only the checks in which the member serves. A member that hung or was cut off
// cannot tell whether followers were away.
type suspicion struct {
	cfg      *MemberConfig
	progress func() map[int]Progress
	news     pace.Signal

	// Only run uses these.
	now     time.Duration
	watches map[int]watch // by the follower's number
	deaths  pace.Meter

	mu      sync.Mutex
	indexes []uint64 // the member's index at the latest checks, the oldest first; guarded by mu
}

// watch is what a member remembers of one incarnation of a follower. Its times are those of
// suspicion.now.
type watch struct {
	incarnation uint64
	index       uint64        // the highest that it has reported, or that of its start
	seen        time.Duration // when it was last present
	suspected   bool          // by this member, according to the state
	nextVote    time.Duration // no suspicion or withdrawal is submitted before this time
}

func newSuspicion(cfg *MemberConfig, progress func() map[int]Progress) *suspicion {
	return &suspicion{cfg: cfg, progress: progress, news: pace.NewSignal()}
}

func (s *suspicion) run(ctx context.Context) {
	for pace.Await(ctx, s.news) {
		for again := true; again && pace.Sleep(ctx, checkEvery); {
			again = s.check()
		}
	}
}

// check judges all started followers. It reports whether time alone may change the result.
func (s *suspicion) check() (again bool) {
	report, _ := s.cfg.Report()
	if !report.Serves {
		s.forget()
		return false
	}
	s.now += checkEvery
	s.record(report.Index)

	// All members go by number, so that their first suspicions are of the same followers.
	progress := s.progress()
	watches := make(map[int]watch, len(s.watches))
	for _, f := range s.cfg.Table().Followers {
		if !f.Started {
			continue
		}

		w := s.observe(&f, progress[f.Number], report.Index)
		fails := s.fails(&w)
		if fails != w.suspected {
			s.vote(f.Number, &w)
		}
		watches[f.Number] = w

		behind := w.index < report.Index && s.lag(w.index) < liveness.FollowerLag(s.cfg.NodeTimeout)
		absent := w.seen < s.now && s.cfg.NodeTimeout > 0
		again = again || fails != w.suspected || !fails && (behind || absent)
	}
	s.watches = watches
	return again
}

// observe returns a follower's watch, brought up to date. Its report counts only up to the member's own
// index, so that a wrong report counts only until the next one.
func (s *suspicion) observe(f *replica.Follower, p Progress, own uint64) watch {
	w, known := s.watches[f.Number]
	if !known || w.incarnation != f.Incarnation {
		w = watch{incarnation: f.Incarnation, index: f.Incarnation, seen: s.now - checkEvery}
	}

	// A restarted process does not have the clients of the last one, so it does not count.
	if p.Incarnation == f.Incarnation {
		w.index = max(w.index, min(p.Index, own))
		w.seen = s.now
	}

	if suspected := slices.Contains(f.SuspectedBy, s.cfg.Self); suspected != w.suspected {
		w.suspected = suspected
		w.nextVote = 0
	}
	return w
}

// fails reports whether a follower should be suspected. One that is must get well below the limits,
// so that it does not cause votes over and over.
func (s *suspicion) fails(w *watch) bool {
	absence := s.now - w.seen
	longestLag := liveness.FollowerLag(s.cfg.NodeTimeout)

	switch {
	case s.cfg.NodeTimeout == 0:
		return false
	case w.suspected:
		return absence > 0 || s.lag(w.index) >= longestLag/2
	case w.index == w.incarnation: // a faulty feeder may keep it from learning of its start
		return absence > longestLag || s.lag(w.index) >= longestLag
	default:
		return absence > s.cfg.NodeTimeout || s.lag(w.index) >= longestLag
	}
}

// vote submits a suspicion, or withdraws the present one. If it cannot yet, a later check does.
func (s *suspicion) vote(number int, w *watch) {
	postponed := !w.suspected && s.deaths.Debt(int64(s.now)) >= checkEvery
	if postponed || s.now < w.nextVote {
		return
	}

	// Count the connections first, since the vote may end them.
	connections := s.cfg.Connections(number)
	command := &command.Suspect{Member: number, Incarnation: w.incarnation, Withdraw: w.suspected}
	if err := s.cfg.Pool.TrySubmit(fair.Key{}, command, effect.Token{}); err != nil {
		return
	}
	w.nextVote = s.now + liveness.FollowerLag(s.cfg.NodeTimeout)/2

	if !w.suspected {
		s.deaths.Spend(int64(s.now), time.Duration(connections)*deathCost)
		s.cfg.Log.Info("a follower is absent or lags; this member votes to end its connections",
			zap.Int("follower", number), zap.Bool("absent", w.seen < s.now), zap.Int("connections", connections))
	}
}

// forget gives all followers the whole timeout again.
func (s *suspicion) forget() {
	s.watches = nil

	s.mu.Lock()
	defer s.mu.Unlock()
	s.indexes = nil
}

// record notes the member's index at this check.
func (s *suspicion) record(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	kept := int(liveness.FollowerLag(s.cfg.NodeTimeout)/checkEvery) + 2
	s.indexes = append(s.indexes, index)
	s.indexes = s.indexes[max(0, len(s.indexes)-kept):]
}

// lag returns how long ago the member passed an index.
func (s *suspicion) lag(index uint64) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	passed := sort.Search(len(s.indexes), func(i int) bool { return s.indexes[i] > index })
	return time.Duration(max(0, len(s.indexes)-1-passed)) * checkEvery
}
