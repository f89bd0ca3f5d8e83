package reference_test

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/graphtest"
	"github.com/foxmq/foxmq/internal/consensus/reference"
)

// FuzzGraphFromBytes compares the engine with the oracle on graphs that bytes describe.
func FuzzGraphFromBytes(f *testing.F) {
	for _, data := range written() {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) { checkAll(t, decodeGraph(data, open)) })
}

// checkAll compares the engine with the oracle event by event, in other orders of arrival, and
// from snapshots. With at most f faulty members all guarantees must hold; with more, the two must
// still agree.
func checkAll(t *testing.T, g *graphtest.Graph) {
	t.Helper()
	if err := violations(g); err != nil {
		t.Errorf("%d members, %d of them liars: %v", g.Members, len(g.Faulty), err)
	}
}

// violations returns what the checks of checkAll find.
func violations(g *graphtest.Graph) error {
	return errors.Join(compare(g, consensus.NoMutation), anyOrderGivesOneLog(g), restoredGoesOnAlike(g))
}

// TestBytesReachEverything makes sure that something happens in graphs from bytes.
func TestBytesReachEverything(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	var seen tally
	for seed := range uint64(200) {
		g := graphFromBytes(seed)
		checkAll(t, g)
		seen.count(g)
	}
	t.Logf("%+v", seen)
	for name, count := range map[string]int{
		"rounds of four and more": seen.large, "snapshots that lack events": seen.aged, "stale events": seen.stale,
		"voters at the coin period and beyond": seen.long, "coins": seen.coins, "late witnesses": seen.late,
		"graphs with liars, up to f": seen.sound, "graphs with more": seen.unsound,
		"two famous witnesses of one member": seen.twins,
	} {
		if count == 0 {
			t.Errorf("no %s", name)
		}
	}
}

// graphFromBytes is the graph of random bytes, or of written ones some of which are random.
func graphFromBytes(seed uint64) *graphtest.Graph {
	data := randomBytes(seed)
	if rng := rand.New(rand.NewPCG(seed, 0xc4a6e)); seed%2 == 0 {
		known := written()
		data = known[rng.IntN(len(known))]
		for range min(rng.IntN(10), len(data)) {
			data[rng.IntN(len(data))] = byte(rng.Uint32())
		}
	}
	return decodeGraph(data, open)
}

// randomBytes returns a string with a varying share of zero bytes and of repetition, because votes
// only stay split if a pattern of delays repeats.
func randomBytes(seed uint64) []byte {
	rng := rand.New(rand.NewPCG(seed, 0xb17e5))
	data := make([]byte, 3+6*rng.IntN(160))
	plain, period := rng.Float64(), 6*(1+rng.IntN(30))
	for i := range data {
		switch {
		case i > 2 && rng.Float64() < plain:
		case i >= 3+period && rng.IntN(50) > 0:
			data[i] = data[i-period]
		default:
			data[i] = byte(rng.Uint32())
		}
	}
	return data
}

// tally counts what happens in graphs.
type tally struct {
	graphs, events, rounds, large, aged, stale, long, coins, late, sound, unsound, twins int
}

func (t *tally) count(g *graphtest.Graph) {
	t.graphs++
	t.events += len(g.Events)
	if len(g.Faulty) > 0 && g.Sound() {
		t.sound++
	} else if len(g.Faulty) > 0 {
		t.unsound++
	}
	oracle := reference.New(g.Members, g.CoinPeriod, g.RoundsKept)
	var minutes []reference.Explanation
	oracle.Watch(func(m reference.Explanation) { minutes = append(minutes, m) })
	for _, ev := range g.Events {
		for i, r := range oracle.Insert(ev) {
			t.round(g, r)
			t.election(g, r, minutes[i])
		}
		minutes = nil
	}
}

func (t *tally) round(g *graphtest.Graph, r consensus.Round) {
	t.rounds++
	t.stale += len(r.Stale)
	if g.Members > 3 {
		t.large++
	}
	if r.Ancient > 1 {
		t.aged++
	}
}

func (t *tally) election(g *graphtest.Graph, r consensus.Round, m reference.Explanation) {
	famous := 0
	for _, c := range m.Candidates {
		if c.Late {
			t.late++
		}
		if c.Fame == reference.Famous {
			famous++
		}
	}
	if famous > len(r.Judges) {
		t.twins++
	}
	for _, v := range m.Voters {
		if v.Distance >= int64(g.CoinPeriod) {
			t.long++
		}
		for _, vote := range v.Votes {
			if vote.Coin {
				t.coins++
			}
		}
	}
}
