package reference_test

import (
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/graphtest"
)

// play generates a graph step by step, as directed by its caller.
type play struct {
	*graphtest.Graph
	now      int   // the current step
	tick     int64 // duration of a step, in ns
	next     int   // the member that creates the next event
	authors  []*author
	byID     map[event.ID]*event.Event
	observer *graphtest.Intake
	late     [16][]*event.Event // events in transit to the observer, by step of arrival modulo 16
}

// author is a member with the events that it knows.
type author struct {
	*graphtest.Intake
	view    graphtest.View
	creator int
	offered map[event.ID]bool
	made    []*event.Event // its events on all branches
	mayLie  bool
	lied    bool // it has behaved as no correct member would
}

func newPlay(g *graphtest.Graph, liars byte, open graphtest.Open) *play {
	p := &play{
		Graph:    g,
		byID:     map[event.ID]*event.Event{},
		observer: graphtest.NewIntake(open(g.Members, g.CoinPeriod, g.RoundsKept)),
	}
	for m := range g.Members {
		view := open(g.Members, g.CoinPeriod, g.RoundsKept)
		p.authors = append(p.authors, &author{
			Intake:  graphtest.NewIntake(view),
			view:    view,
			creator: m,
			offered: map[event.ID]bool{},
			mayLie:  named(liars&15, m) || named(liars>>4, m),
		})
	}
	return p
}

func named(liar byte, member int) bool { return liar == 15 || int(liar) == member }

// createEvent makes one event and sends it to the observer, an extra node whose order of insertion
// becomes the order of the graph.
func (p *play) createEvent(s step) {
	a := p.authors[(p.next+s.skip)%p.Members]
	p.next = a.creator + 1
	if !a.mayLie {
		s.lie = honest
	}
	ev := p.event(a, s)
	a.lied = p.lie(a, ev, s) || a.lied
	if err := ev.Seal(graphtest.Domain); err != nil {
		panic(err) // every step makes an event of a valid shape
	}
	id := ev.ID()
	copy(ev.Signature[:], id[16:]) // consensus does not verify signatures, and must not depend on them
	p.byID[id] = ev
	a.made = append(a.made, ev)
	p.offerWithAncestors(a, ev)
	at := (p.now + s.delay) % len(p.late)
	p.late[at] = append(p.late[at], ev)
	p.arrive()
}

// arrive delivers the events that reach the observer in this step, and advances to the next step.
func (p *play) arrive() {
	now := &p.late[p.now%len(p.late)]
	for _, ev := range *now {
		inserted, _ := p.observer.Offer(ev)
		p.Events = append(p.Events, inserted...)
	}
	*now = nil
	p.now++
}

// end delivers all events in transit and counts the faulty members.
func (p *play) end() {
	for range p.late {
		p.arrive()
	}
	for m, a := range p.authors {
		if a.lied {
			p.Faulty = append(p.Faulty, m)
		}
	}
}

// offerWithAncestors offers an event and its ancestors to a member, and reports whether the member
// could insert the event.
func (p *play) offerWithAncestors(a *author, ev *event.Event) bool {
	if id := ev.ID(); !a.offered[id] {
		a.offered[id] = true
		for _, claim := range ev.Parents {
			if parent := p.byID[claim.ID]; parent != nil {
				p.offerWithAncestors(a, parent)
			}
		}
		a.Offer(ev)
	}
	return a.Has(ev.ID())
}

// event creates the next event of a member as a correct member would, except that it builds on an
// older event if the step forks.
func (p *play) event(a *author, s step) *event.Event {
	ev := &event.Event{Creator: a.creator, Seq: 1, Coin: s.coin, Time: p.clock(s.clock)}
	if sp := p.selfParent(a, s); sp != nil {
		ev.Seq = sp.Seq + 1
		ev.Time = max(ev.Time, sp.Time+1)
		ev.Parents = append(ev.Parents, sp.AsParent())
	}
	for m, other := range p.authors {
		if m == a.creator || s.others>>m&1 == 0 {
			continue
		}
		if parent := other.latestBut(int(s.older>>m&1) * s.back); parent != nil && p.offerWithAncestors(a, parent) {
			ev.Parents = append(ev.Parents, parent.AsParent())
		}
	}
	ev.BirthRound = max(a.view.Pending(), graphtest.LeastBirthRound(ev))
	for i := range s.txs {
		ev.Payload = event.AppendTransaction(ev.Payload, binary.BigEndian.AppendUint32(nil, uint32(p.now<<2+i)))
	}
	return ev
}

// latestBut returns the member's event that lies few events before its latest, or nil if there
// is none.
func (a *author) latestBut(few int) *event.Event {
	if few >= len(a.made) {
		return nil
	}
	return a.made[len(a.made)-1-few]
}

// selfParent returns the member's latest event, unless the step forks.
func (p *play) selfParent(a *author, s step) *event.Event {
	switch s.lie {
	case branch:
		return a.latestBut(1 + s.extent)
	case start:
		return nil
	}
	return a.latestBut(0)
}

// clock returns a member's time in ns. For most values of the argument state it is the true time.
func (p *play) clock(state int) int64 {
	now := graphtest.StartTime + int64(p.now)*p.tick
	switch state {
	case 5:
		return graphtest.StartTime // the clock has stopped
	case 6:
		return now - 20*p.tick
	case 7:
		return now + 20*p.tick
	}
	return now
}

// lie is a deviation of a faulty member. Values without a name mean correct behaviour.
type lie int

const (
	honest       lie = 0
	branch       lie = iota + 3 // forks from an older event
	start                       // forks by creating another first event
	wrongSeq                    // claims that a parent has another sequence number
	wrongBirth                  // claims that a parent has another, lower birth round
	wrongID                     // gives a parent the ID of another parent
	noSuchParent                // claims an ancient parent that does not exist
	early                       // has a time that is not after its self-parent's
	lowBirth                    // has the lowest birth round that its parents allow
	highBirth                   // has a birth round that its creator has not reached yet
)

// lie falsifies an event as the step says, and reports whether that is faulty behaviour.
func (p *play) lie(a *author, ev *event.Event, s step) bool {
	switch extent := uint64(s.extent); s.lie {
	case branch, start:
		return len(a.made) > 0
	case early:
		ev.Time = max(0, ev.Time-int64(1+s.extent)*1e6)
	case lowBirth:
		ev.BirthRound = graphtest.LeastBirthRound(ev)
	case highBirth:
		ev.BirthRound += 1 + extent%3
	case wrongSeq, wrongBirth, wrongID, noSuchParent:
		if len(ev.Parents) > 0 {
			p.fabricate(a, ev, &ev.Parents[s.extent%len(ev.Parents)], s)
		}
	default:
		return false
	}
	return true
}

// fabricate makes a claim about a parent untrue, so that consensus does not link the event to
// that parent.
func (p *play) fabricate(a *author, ev *event.Event, claim *event.Parent, s step) {
	own := claim.Creator == ev.Creator
	switch s.lie {
	case wrongSeq:
		claim.Seq++
		if own {
			ev.Seq++
		}
	case wrongBirth:
		claim.BirthRound = 1 + uint64(s.extent)%claim.BirthRound
	case wrongID:
		claim.ID = ev.Parents[0].ID
	case noSuchParent:
		if ancient := a.view.Ancient(); ancient > 1 {
			claim.ID[0]++
			claim.BirthRound = ancient - 1
		}
	}
}
