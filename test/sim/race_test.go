package sim

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"slices"
	"testing"
)

var racesPerFigure = flag.Int("races", 0, "TestRaces runs so many races for each figure, and prints a table")

var (
	equalFour     = venue{4, Equal, 10e6}
	equalSeven    = venue{7, Equal, 10e6}
	atlanticFour  = venue{4, Atlantic, 42e6}
	atlanticSeven = venue{7, Atlantic, 42e6}
)

// contest is a kind of race, and a row of the table.
type contest struct {
	name    string
	tricks  *tricks // nil: all members are correct
	prepare func(*track) (start func())

	// The percentage of races that the rival may win, on equal links and across the Atlantic.
	equal, atlantic bounds
}

type bounds struct{ least, most int }

var (
	never      = bounds{0, 0}
	sometimes  = bounds{1, 100}
	mostly     = bounds{75, 100}
	always     = bounds{100, 100}
	unpromised = bounds{0, 100}
)

var contests = []contest{
	{"Bids 0.5 δ later", nil, headStart(0.5, false), unpromised, unpromised},
	{"The same, against a busy node", nil, headStart(0.5, true), unpromised, unpromised},
	{"Bids 1 δ later, against a busy node", nil, headStart(1, true), unpromised, unpromised},
	{"Bids 0.5 δ later, all with full windows", nil, amongWindows(0.5), unpromised, unpromised},
	{"Bids 2 δ later", nil, headStart(2, false), never, never},
	{"The same, against a busy node", nil, headStart(2, true), never, never},

	{"Reacts to a bid", &tricks{cue: rightfulBid, hides: true}, fromAnyMember(rightfulBid), never, unpromised},
	{"Also lies about times", lying(0), fromAnyMember(rightfulBid), never, unpromised},
	{"The same, against its nearest neighbour", lying(0), bidOfNearestMember, never, sometimes},
	{"Lies, 1 δ late", lying(1), fromAnyMember(rightfulBid), unpromised, unpromised},
	{"Lies, 2 δ late", lying(2), fromAnyMember(rightfulBid), never, never},
	{"Lies, and ignores the bid for 1 δ", ignoring(), fromAnyMember(rightfulBid), unpromised, unpromised},
	{"The same, and makes rounds wait", marking(), fromAnyMember(rightfulBid), never, unpromised},
	{"Lies, and slows the others", slowing(0), fromAnyMember(rightfulBid), unpromised, unpromised},
	{"The same, 2 δ late", slowing(2), fromAnyMember(rightfulBid), unpromised, unpromised},
	{"The same, 5 δ late", slowing(5), fromAnyMember(rightfulBid), unpromised, unpromised},

	{"Reads the task before it is ordered", &tricks{cue: task}, fromAnyMember(task), always, always},
	{"The same, 3 δ late", &tricks{cue: task, late: 3}, fromAnyMember(task), mostly, unpromised},
}

func lying(late float64) *tricks {
	return &tricks{cue: rightfulBid, late: late, hides: true, lies: true}
}

func ignoring() *tricks {
	t := lying(0)
	t.hidesLonger = 1
	return t
}

func slowing(late float64) *tricks {
	t := lying(late)
	t.hidesLonger = 2
	t.slows = true
	return t
}

func marking() *tricks {
	t := ignoring()
	t.marks = true
	return t
}

// amongWindows lets two random members bid, the rival so many δ later, while rounds wait for slow
// clients of all members.
func amongWindows(lead float64) func(*track) func() {
	return func(tr *track) func() {
		for member := range tr.members {
			window(5, tr.delays(0.35), member)(tr)
		}

		return func() {
			tr.advance(tr.delays(20)) // the last bids have disturbed the refills
			order := tr.random.Perm(tr.members)
			tr.racers[order[0]].submit(rightfulBid)
			tr.advance(tr.delays(lead))
			tr.racers[order[1]].submit(rivalBid)
		}
	}
}

// headStart lets two random members bid, the rival so many δ later. If busy is set, the earlier
// bidder's node has heavy traffic.
func headStart(lead float64, busy bool) func(*track) func() {
	return func(tr *track) func() {
		order := tr.random.Perm(tr.members)
		for _, r := range tr.racers {
			r.makeTraffic(heavyTraffic, func() bool { return busy && r.index == order[0] })
		}

		return func() {
			tr.racers[order[0]].submit(rightfulBid)
			tr.advance(tr.delays(lead))
			tr.racers[order[1]].submit(rivalBid)

			// The next race's node must be busy before that race begins.
			tr.advance(tr.delays(3))
			order = tr.random.Perm(tr.members)
		}
	}
}

// fromAnyMember lets a random correct member submit a bid or a task, under light traffic.
func fromAnyMember(what role) func(*track) func() {
	return func(tr *track) func() {
		tr.makeLightTraffic()
		return func() { pick(tr.random, tr.correct...).submit(what) }
	}
}

// bidOfNearestMember lets the correct member bid that is nearest to a faulty one, under light
// traffic.
func bidOfNearestMember(tr *track) func() {
	distance := func(r *racer) int64 {
		least := int64(math.MaxInt64)
		for _, other := range tr.racers {
			if other.cheat != nil {
				least = min(least, tr.links[r.index][other.index].mean)
			}
		}
		return least
	}
	nearest := slices.MinFunc(tr.correct, func(a, b *racer) int { return cmp.Compare(distance(a), distance(b)) })

	tr.makeLightTraffic()
	return func() { nearest.submit(rightfulBid) }
}

func (tr *track) makeLightTraffic() {
	for _, r := range tr.correct {
		r.makeTraffic(lightTraffic, func() bool { return true })
	}
}

// pause returns how many ns must pass between two races.
func (c *contest) pause(tr *track) int64 {
	switch {
	case c.tricks == nil:
		return tr.delays(8) // until the cluster is idle
	case c.tricks.slows:
		return tr.delays(25) + 2*confirmationLag // until the others have slowed down
	}
	return tr.delays(25) // until a liar's times are early again
}

// measure returns the percentage of races that the rival wins. It is 0 or 100 only if that is
// exact. The races are divided among as many tracks as there are members, so that each member is
// faulty in some.
func (c *contest) measure(t *testing.T, v venue, races int) int {
	racesPerTrack := (races + v.members - 1) / v.members
	won := 0
	for seed := range v.members {
		tr := newTrack(t, v, c.tricks, seed)
		start := c.prepare(tr)
		tr.warmUp()

		for range racesPerTrack {
			tr.advance(c.pause(tr) + tr.random.Int64N(tr.delays(5)))
			if tr.runRace(start) == rivalBid {
				won++
			}
		}
	}

	all := racesPerTrack * v.members
	percent := int(math.Round(100 * float64(won) / float64(all)))
	if won > 0 && won < all {
		return min(max(percent, 1), 99)
	}
	return percent
}

func (c *contest) boundsAt(v venue) bounds {
	if v.layout == Equal {
		return c.equal
	}
	return c.atlantic
}

// check measures one figure, and compares it with its bounds.
func (c *contest) check(t *testing.T, v venue, races int) int {
	percent := c.measure(t, v, races)
	if want := c.boundsAt(v); percent < want.least || percent > want.most {
		t.Errorf("%s, %+v: the rival wins %d %%, want %d to %d %%", c.name, v, percent, want.least, want.most)
	}
	return percent
}

// TestRaces checks how fair the order is: how often a rival that bids later, or cheats, comes
// first. Without -races it runs only clusters of four, and only the figures that have bounds.
func TestRaces(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	if *racesPerFigure > 0 {
		printRaces(t, *racesPerFigure)
		return
	}

	for _, c := range contests {
		for _, v := range []venue{equalFour, atlanticFour} {
			if c.boundsAt(v) != unpromised {
				c.check(t, v, 24)
			}
		}
	}
}

// printRaces prints the table of docs/internals/benchmarks.md.
func printRaces(t *testing.T, races int) {
	fmt.Println("| The rival | Equal | US/EU |")
	fmt.Println("|---|---|---|")
	for _, c := range contests {
		fmt.Printf("| %s | %d/%d | %d/%d |\n", c.name,
			c.check(t, equalFour, races), c.check(t, equalSeven, races),
			c.check(t, atlanticFour, races), c.check(t, atlanticSeven, races))
	}
}
