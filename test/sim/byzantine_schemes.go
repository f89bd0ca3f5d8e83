package sim

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/graphtest"
	"github.com/foxmq/foxmq/internal/util/container"
)

// equivocator forks at selected events and sends a different branch to each half of the members.
// Both branches continue for a while. Then the second one ends, and all members receive both.
type equivocator struct {
	open
	begins func(l *liar, e *event.Event) bool // whether to fork at this event

	// The second branch omits a parent from one other member, so that it may vote differently.
	differ bool

	start  uint64       // sequence number at which the fork begins
	end    uint64       // sequence number at which the second branch ends
	second *event.Event // the latest event of the second branch, nil between two forks
	branch map[event.ID]bool
	sides  []bool // by member: true if that member is sent the second branch
}

func (eq *equivocator) made(l *liar, e *event.Event) {
	var f *event.Event
	switch {
	case eq.second != nil && e.Seq >= eq.end:
		eq.second = nil
		return
	case eq.second != nil:
		f = l.forge(e, func(f *event.Event) { setSelfParent(f, eq.second); l.randomPayload(f) })
	case eq.begins(l, e):
		eq.start, eq.end = e.Seq, e.Seq+1+l.w.rng.Uint64N(12)
		eq.sides, eq.branch = l.splitMembers(), make(map[event.ID]bool)
		f = eq.fork(l, e)
	}
	if f == nil {
		return
	}
	eq.second = f
	eq.branch[f.ID()] = true
	l.adopt(f)
	l.tellAll(func(to int) bool { return eq.sides[to] }, f)
}

// fork creates the first event of the second branch, which has the same sequence number as e. If
// the branches are to vote differently, it omits one of e's parents from other members, provided
// that the round stays the same.
func (eq *equivocator) fork(l *liar, e *event.Event) *event.Event {
	others := e.OtherParents()
	if !eq.differ {
		return l.forge(e, l.randomPayload)
	}
	for _, skip := range l.w.rng.Perm(len(others)) {
		without := slices.DeleteFunc(slices.Clone(e.Parents), func(p event.Parent) bool { return p == others[skip] })
		ids := container.Map(without, func(p event.Parent) event.ID { return p.ID })
		if l.driver.Engine().Preview(l.index, ids).Round == l.roundOf(e) {
			return l.forge(e, func(f *event.Event) { f.Parents = without; l.randomPayload(f) })
		}
	}
	return l.forge(e, l.randomPayload)
}

func (eq *equivocator) show(_ *liar, e *event.Event, to int) *event.Event {
	if eq.second != nil && e.Seq >= eq.start && eq.branch[e.ID()] != eq.sides[to] {
		return nil
	}
	return e
}

// atFirst forks at the very first event, and never again.
func atFirst(_ *liar, e *event.Event) bool { return e.Seq == 1 }

// atWitness forks at most of the liar's witnesses. A witness is a member's first event in a round.
func atWitness(l *liar, e *event.Event) bool { return l.isWitness(e) && l.w.chance(0.7) }

// atVote forks at witnesses that vote in the running election, that is, those of a round above the
// first undecided one.
func atVote(l *liar, e *event.Event) bool {
	return l.isWitness(e) && l.roundOf(e) > int64(l.driver.Engine().Pending())
}

// bomber creates many forks at a time, starting from its recent events, and sends each to
// some members.
type bomber struct {
	open
	late []*event.Event // its latest events, genuine and forged
}

func (b *bomber) made(l *liar, e *event.Event) {
	b.late = append(b.late, e)
	if len(b.late) > 4*puppetMemory {
		b.late = b.late[1:]
	}
	if l.w.chance(0.5) {
		return
	}
	for range 1 + l.w.rng.IntN(6) {
		self := pick(l.w.rng, b.late...)
		if l.w.chance(0.1) {
			self = nil
		}
		f := l.forge(e, func(f *event.Event) { setSelfParent(f, self); l.randomPayload(f) })
		if l.w.chance(0.5) {
			l.adopt(f)
			b.late = append(b.late, f)
		}
		share := pick(l.w.rng, 0.3, 0.6, 1)
		l.tellAll(func(int) bool { return l.w.chance(share) }, f)
	}
}

// withholder withholds one of its witnesses and all its later events until it receives a witness
// whose round is higher by lead. With a lead of 1, its vote arrives after the others. With 2, its
// witness comes so late that only some members have it when they receive the first witness of that
// higher round.
type withholder struct {
	lead  int64
	half  bool           // withheld events are released to only half of the members
	held  []*event.Event // own events that were not sent yet
	round int64          // round of the first withheld event
}

// forever is a lead that is never reached, so events are withheld for ever.
const forever = 1 << 40

func (w *withholder) made(l *liar, e *event.Event) {
	if len(w.held) == 0 {
		if !l.isWitness(e) {
			return
		}
		w.round = l.roundOf(e)
	}
	w.held = append(w.held, e)
}

func (w *withholder) received(l *liar, e *event.Event) {
	if len(w.held) == 0 || l.roundOf(e) < w.round+w.lead || !l.isWitness(e) {
		return
	}
	chosen := everyone
	if w.half {
		sides := l.splitMembers()
		chosen = func(to int) bool { return sides[to] }
	}
	l.tellAll(chosen, w.held...)
	w.held = nil
}

func (w *withholder) show(_ *liar, e *event.Event, _ int) *event.Event {
	if len(w.held) > 0 && e.Seq >= w.held[0].Seq {
		return nil
	}
	return e
}

// onePeerSender sends its events to a single member, and changes that member now and then.
type onePeerSender struct {
	open
	confidant int
}

func (s *onePeerSender) made(l *liar, _ *event.Event) {
	if s.confidant == l.index || l.w.chance(0.05) {
		s.confidant = (l.index + 1 + l.w.rng.IntN(len(l.w.members)-1)) % len(l.w.members)
	}
}

func (s *onePeerSender) show(_ *liar, e *event.Event, to int) *event.Event {
	if to != s.confidant {
		return nil
	}
	return e
}

// signer sends each member a different signature of the same event.
type signer struct{ open }

func (signer) show(_ *liar, e *event.Event, to int) *event.Event {
	return withSignature(*e, byte(37*to))
}

// forgedOnly withholds the events that the liar's driver has created. Schemes that replace those
// events embed it.
type forgedOnly struct{ open }

func (forgedOnly) show(l *liar, e *event.Event, _ int) *event.Event {
	if !l.forged[e.ID()] {
		return nil
	}
	return e
}

// rewriter never sends its driver's own events. Instead it sends a modified version of each, on a
// separate chain.
type rewriter struct {
	forgedOnly
	alter func(l *liar, e, f *event.Event) // changes f, the replacement of the driver's event e
	last  *event.Event                     // the last event of the chain that it sends
}

func (r *rewriter) made(l *liar, e *event.Event) {
	f := l.forge(e, func(f *event.Event) {
		setSelfParent(f, r.last)
		r.alter(l, e, f)
	})
	if f == nil {
		return
	}
	r.last = f
	l.adopt(f)
	l.tellAll(everyone, f)
}

// fabricate falsifies a claim about a parent, in a way that still lets every node insert the event.
func fabricate(l *liar, _, f *event.Event) {
	others := f.OtherParents()
	if len(others) == 0 || l.w.chance(0.5) {
		return
	}
	p := &others[l.w.rng.IntN(len(others))]
	switch l.w.rng.IntN(4) {
	case 0: // a sequence number that is not the parent's
		p.Seq++
	case 1: // a birth round that is not the parent's
		p.BirthRound = 1 + l.w.rng.Uint64N(f.BirthRound)
	case 2: // an ancient parent that does not exist
		if ancient := l.driver.Engine().Ancient(); ancient > 1 {
			p.ID[0]++
			p.BirthRound = 1 + l.w.rng.Uint64N(ancient-1)
		}
	case 3: // another member's event
		p.ID = pick(l.w.rng, others...).ID
	}
}

// misdate claims a birth round that is too low, or a little too high.
func misdate(l *liar, _, f *event.Event) {
	switch l.w.rng.IntN(4) {
	case 0, 1:
		f.BirthRound = graphtest.LeastBirthRound(f)
	case 2:
		f.BirthRound = max(f.BirthRound, l.driver.Engine().Pending()+l.w.rng.Uint64N(4))
	}
}

// lieAboutTime returns a function that falsifies event times in one of five ways: an hour ahead, an
// hour behind, frozen, random, or sometimes not after the creator's previous event, so that
// consensus does not link the two events.
func lieAboutTime(w *World) func(l *liar, e, f *event.Event) {
	way := w.rng.IntN(5)
	return func(l *liar, _, f *event.Event) {
		least := int64(1)
		if f.Seq > 1 {
			if self := l.driver.Engine().Get(f.Parents[0].ID); self != nil {
				least = self.Time + 1
			}
		}
		switch way {
		case 0:
			f.Time = max(least, l.w.now+3600e9)
		case 1:
			f.Time = max(least, l.w.now-3600e9)
		case 2:
			f.Time = max(least, startTime)
		case 3:
			f.Time = max(least, l.w.now+l.w.between(-1e9, 1e9))
		case 4:
			if l.w.chance(0.1) {
				f.Time = max(1, least-1-l.w.between(0, 1e9))
			}
		}
	}
}

// coinSplitter chooses the coins (random votes, event.Event.Coin) of its witnesses after it has
// seen those of others in the same round. It joins the minority, so that votes by coin stay split.
type coinSplitter struct {
	rewriter
	coins map[int64]int // by round: YES coins minus NO coins
}

func newCoinSplitter() *coinSplitter {
	c := &coinSplitter{coins: make(map[int64]int)}
	c.alter = func(l *liar, e, f *event.Event) {
		f.Coin &^= 1
		if c.coins[l.roundOf(e)] < 0 {
			f.Coin |= 1
		}
	}
	return c
}

func (c *coinSplitter) received(l *liar, e *event.Event) {
	if l.isWitness(e) && e.Creator != l.index {
		c.coins[l.roundOf(e)] += 2*int(e.Coin&1) - 1
	}
}

// flooder creates additional events that no node can insert.
type flooder struct {
	open
	spoil func(l *liar, f *event.Event)
}

// flood is the number of events that a flooder adds for each valid one.
const flood = 10

func (fl *flooder) made(l *liar, e *event.Event) {
	events := make([]*event.Event, 0, flood)
	for range flood {
		f := l.forge(e, func(f *event.Event) { fl.spoil(l, f); l.randomPayload(f) })
		if f != nil {
			events = append(events, f)
		}
	}
	l.tellAll(everyone, events...)
}

// orphan replaces a parent by one that does not exist.
func orphan(l *liar, f *event.Event) {
	if len(f.Parents) > 0 {
		p := &f.Parents[l.w.rng.IntN(len(f.Parents))]
		p.ID[l.w.rng.IntN(len(p.ID))] ^= byte(1 + l.w.rng.IntN(255))
		p.BirthRound = f.BirthRound
	}
}

// fromFuture sets a birth round far in the future.
func fromFuture(l *liar, f *event.Event) { f.BirthRound += 1 + l.w.rng.Uint64N(1<<20) }

// colluder creates the events of two Byzantine members that share their keys. It sends events of
// both in one message to all members, so that each member receives both at the same time and their
// consensus times are equal. None of these events ever becomes a judge, because they have no
// parents from other members.
//
// The first member creates an event about once a round, the second one half as often. So when a
// pair of events arrives, the first member's previous event is already ordered at some nodes and
// not at others, while the second member's previous event is ordered at all of them.
type colluder struct {
	forgedOnly
	ends  [2]*event.Event // the last events of the two chains
	next  int64           // when to create the next events
	count int
}

func (c *colluder) made(l *liar, e *event.Event) {
	if l.index > 0 || l.w.now < c.next {
		return
	}
	c.next = l.w.now + l.w.between(3*l.w.sc.Delay, 15*l.w.sc.Delay)
	c.count++
	var pair []*event.Event
	for i := range c.ends {
		if i > 0 && c.count%2 > 0 {
			continue
		}
		c.ends[i] = l.forge(e, func(f *event.Event) {
			f.Creator = i
			f.Seq = 1
			f.Parents = nil
			setSelfParent(f, c.ends[i])
			l.randomPayload(f)
		})
		pair = append(pair, c.ends[i])
	}
	l.adopt(pair...)
	l.tellAll(everyone, pair...)
}
