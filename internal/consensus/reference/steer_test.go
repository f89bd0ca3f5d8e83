package reference_test

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/graphtest"
)

// The steering search looks for graphs that random ones do not reach. Each climb starts with all
// members in step, changes the schedule at random, and keeps the changes that bring the votes
// nearer to its aim. It starts from no drawing. A seed determines a whole climb.

var (
	membersFlag = flag.Int("members", 0, "TestSteerLong: the size of the cluster")
	minutesFlag = flag.Float64("minutes", 0, "TestSteerLong: how long to search; 0 runs only the climb of -seed")
	plantFlag   = flag.Bool("plant", false, "TestSteerLong: plant QuorumOfJudges; needs -tags mutations")
)

// quickSeed is a seed whose climb soon leaves four members with two judges. After a change of the
// search, the tests go on to later seeds, which takes longer.
const quickSeed = 42

// TestSteering shows that the search reaches its aims, and that all invariants hold there.
func TestSteering(t *testing.T) {
	s := newSearch(t, 4, false)
	if err := s.climbUntil(fewJudges, func() bool { return s.fewest < s.quorum }); err != nil {
		t.Error(err)
	}
	if testing.Short() {
		return
	}

	s = newSearch(t, 7, false)
	if err := s.climbUntil(longElection, func() bool { return s.longest >= longEnough }); err != nil {
		t.Error(err)
	}
}

// TestSteeringFindsAStop shows that the search stops engines that need a supermajority of judges.
func TestSteeringFindsAStop(t *testing.T) {
	err := newSearch(t, 4, true).climbUntil(fewJudges, func() bool { return false })
	if !errors.Is(err, consensus.ErrJudges) {
		t.Errorf("got %v, want a stop", err)
	}
}

// TestSteerLong is the search of `make steer`.
func TestSteerLong(t *testing.T) {
	if *membersFlag == 0 {
		t.Skip("left to make steer")
	}
	if *membersFlag < 4 || *membersFlag > mostSteered {
		t.Fatalf("-members must be from 4 to %d", mostSteered)
	}
	s := newSearch(t, *membersFlag, *plantFlag)
	if *minutesFlag > 0 {
		s.end = time.Now().Add(time.Duration(*minutesFlag * float64(time.Minute)))
	}

	for seed := max(1, *seedFlag); ; seed++ {
		if err := s.climb(seed); err != nil {
			t.Fatal(err)
		}
		if s.end.IsZero() || s.over() {
			return
		}
	}
}

// aim is what a climb tries to reach.
type aim int

const (
	fewJudges aim = iota
	fewCorrectJudges
	longElection
	aims
)

func aimOf(seed uint64) aim { return aim(seed % uint64(aims)) }

const (
	patience   = 50_000 // a climb ends after so many graphs without a better score
	longEnough = 16     // or with an election of this length, since chosen coins can prolong it for ever
	mostNiches = 4000   // bounds the memory of a climb
	batch      = 25     // so many variations of a niche are tried in a row
	checkEvery = 500    // one of so many graphs gets the slow checks
	neighbours = 10     // so many variations of a graph that reaches the aim get them too
)

// search is a series of climbs, with the extremes that they have reached.
type search struct {
	t               *testing.T
	members, quorum int
	mutation        consensus.Mutation
	end             time.Time // zero: no limit

	climbs, graphs, checked        int
	fewest, fewestCorrect, longest int
}

func newSearch(t *testing.T, members int, plant bool) *search {
	quorum := event.Members(members).Quorum()
	s := &search{t: t, members: members, quorum: quorum, fewest: members, fewestCorrect: members}
	if plant {
		if !consensus.MutationsBuilt {
			t.Skip("needs -tags mutations")
		}
		s.mutation = consensus.QuorumOfJudges
	}
	t.Cleanup(func() {
		t.Logf("%d members: %d climbs, %d graphs, %d of them with all checks", members, s.climbs, s.graphs, s.checked)
		t.Logf("fewest judges %d, fewest correct judges %d, longest election %d", s.fewest, s.fewestCorrect, s.longest)
	})
	return s
}

func (s *search) over() bool { return !s.end.IsZero() && time.Now().After(s.end) }

// note records the extremes of a graph.
func (s *search) note(t *trial) {
	s.fewest = min(s.fewest, len(t.judges))
	s.fewestCorrect = min(s.fewestCorrect, t.correctJudges())
	s.longest = max(s.longest, t.length)
}

// steering holds the settings of one climb.
type steering struct {
	*search
	rng     *rand.Rand
	config  consensus.Config
	faulty  []bool  // by member
	forkers []int   // the faulty members
	clocks  []int64 // by member: the time of the first row
	aim     aim
	targets []int // all members, in the order in which the climb turns against them
	losers  int   // on so many targets the votes must be divided
}

func (s *search) newSteering(seed uint64) *steering {
	rng := rand.New(rand.NewPCG(seed, 0x57ee))
	st := &steering{search: s, rng: rng, aim: aimOf(seed), losers: 1}
	st.config = consensus.Config{
		Members: s.members, CoinPeriod: consensus.DefaultCoinPeriod, Mutation: s.mutation,
		RoundsKept: []int{1, 2, consensus.DefaultRoundsKept}[rng.IntN(3)],
	}
	if st.aim != longElection {
		st.losers = s.members - s.quorum + 1 // silence is enough for fewer
		if rng.IntN(4) == 0 {
			st.losers++
		}
	}

	st.targets = rng.Perm(s.members)
	st.forkers = slices.Clone(st.targets[:event.Members(s.members).Faulty()])
	for m := range s.members {
		faulty := slices.Contains(st.forkers, m)
		clock := int64(time.Hour) + rng.Int64N(3e6)
		if faulty {
			clock += (rng.Int64N(3) - 1) * int64(time.Hour)
		}
		st.faulty = append(st.faulty, faulty)
		st.clocks = append(st.clocks, clock)
	}
	if st.aim == fewCorrectJudges || st.aim == longElection && rng.IntN(2) == 0 {
		slices.Reverse(st.targets) // the correct members first
	}
	return st
}

// climb runs the climb of a seed, and returns the first violation of an invariant.
func (s *search) climb(seed uint64) error {
	s.climbs++
	if err := s.newSteering(seed).run(); err != nil {
		return fmt.Errorf("%w\nrepeat, with the same ARGS: make steer N=%d SEED=%d MINUTES=0", err, s.members, seed)
	}
	return nil
}

// climbUntil runs climbs with one aim until it is reached or an invariant is violated.
func (s *search) climbUntil(a aim, reached func() bool) error {
	for seed := uint64(quickSeed); s.climbs < 30; seed++ {
		if aimOf(seed) != a {
			continue
		}
		if err := s.climb(seed); err != nil || reached() {
			return err
		}
	}
	return fmt.Errorf("%d climbs do not reach their aim", s.climbs)
}

// niche holds the latest schedule that gave a pattern. Many patterns with a good score are dead
// ends, so a climb keeps one schedule for each, and not just the best.
type niche struct {
	rows    schedule
	focus   span
	pattern pattern
	batches int
	promise float64 // the score, less a penalty that grows with the batches tried
}

// run varies the most promising niche until the aim is reached or the score stops growing.
func (s *steering) run() error {
	niches := []*niche{{}}
	byPattern := map[pattern]*niche{}
	var from *niche
	best, improved := 0, 0

	for tried := 0; tried < improved+patience && !s.over(); tried++ {
		if tried%batch == 0 {
			from = slices.MaxFunc(niches, func(a, b *niche) int { return cmp.Compare(a.promise, b.promise) })
			from.batches++
			from.promise = float64(from.pattern.score) - math.Log2(float64(1+from.batches))/2
		}

		rows := s.vary(from.rows, from.focus)
		t := s.try(rows, steeredRound)
		s.graphs++
		if t.err != nil {
			return t.err
		}
		s.note(t)

		p, focus := t.rate()
		if t.length >= longEnough {
			return s.check(rows)
		}
		if s.aim != longElection && t.won() {
			return s.checkAround(rows, focus)
		}
		if tried%checkEvery == 0 {
			if err := s.check(rows); err != nil {
				return err
			}
		}

		if p.score > best {
			best, improved = p.score, tried
		}
		n := byPattern[p]
		if n == nil {
			n = &niche{pattern: p, promise: float64(p.score), focus: focus}
			byPattern[p] = n
			niches = append(niches, n)
		}
		// Longer schedules are seldom kept: they are slower, and a change in them matters
		// less often.
		if focus.last <= n.focus.last || s.rng.IntN(8) == 0 {
			n.rows = rows[:min(len(rows), t.row())]
			n.focus = focus
		}

		if len(niches) == mostNiches {
			slices.SortStableFunc(niches, func(a, b *niche) int { return b.pattern.score - a.pattern.score })
			for _, worse := range niches[mostNiches/2:] {
				delete(byPattern, worse.pattern)
			}
			niches = slices.Delete(niches, mostNiches/2, mostNiches)
		}
	}
	return nil
}

// checkAround checks a schedule and some variations of it.
func (s *steering) checkAround(rows schedule, focus span) error {
	err := s.check(rows)
	for i := 0; i < neighbours && err == nil; i++ {
		err = s.check(s.vary(rows, focus))
	}
	return err
}

// check plays a schedule on for three more rounds, and runs the checks that are too slow for every
// graph.
func (s *steering) check(rows schedule) error {
	s.checked++
	t := s.try(rows, steeredRound+3)
	g := &graphtest.Graph{
		Seed: s.rng.Uint64(), Members: s.members, CoinPeriod: s.config.CoinPeriod, RoundsKept: s.config.RoundsKept,
		Faulty: s.forkers, Events: t.events,
	}
	return errors.Join(t.err, violations(g))
}
