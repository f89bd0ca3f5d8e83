package sim

import (
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/graphtest"
)

// puppet is a Byzantine member that does not run a consensus driver. It forks, sends different
// events to different members, withholds events, claims parents that do not exist or do not match,
// refers to old events, and uses wrong rounds and times.
type puppet struct {
	w     *World
	index int
	own   []*event.Event // all events that it has created, on all its branches
	known [][]*event.Event
	held  map[event.ID]*event.Event
	round uint64 // highest birth round seen
	fresh bool   // it has received an event since it created its last one
}

// puppetMemory is the number of events of each creator that a puppet remembers, to use as parents.
const puppetMemory = 12

func newPuppet(w *World, index int) *puppet {
	p := &puppet{
		w:     w,
		index: index,
		known: make([][]*event.Event, w.sc.Members),
		held:  make(map[event.ID]*event.Event),
		round: 1,
	}
	w.underLoad(w.between(0, 20*w.sc.Delay), p.act)
	return p
}

// receive stores events and answers requests. When the load has ended, the puppet is silent: events
// that it withheld would wake the cluster again and again.
func (p *puppet) receive(from int, m *event.Message) {
	if p.w.ended {
		return
	}
	for _, e := range m.Events {
		if p.held[e.ID()] == nil {
			p.fresh = true
			p.learn(e)
		}
	}
	if m.Boot && !m.Answer {
		p.w.net.send(p.index, from, &event.Message{Answer: true})
	}
	if len(m.Want) > 0 && p.w.chance(0.7) {
		p.answer(from, m.Want)
	}
}

func (p *puppet) learn(e *event.Event) {
	p.held[e.ID()] = e
	p.round = max(p.round, e.BirthRound)
	list := append(p.known[e.Creator], e)
	p.known[e.Creator] = list[max(0, len(list)-puppetMemory):]
}

// answer sends up to 32 of the requested events.
func (p *puppet) answer(to int, want []event.ID) {
	var m event.Message
	for _, id := range want {
		if e := p.held[id]; e != nil && len(m.Events) < 32 {
			m.Events = append(m.Events, e)
		}
	}
	p.w.net.send(p.index, to, &m)
}

// act makes events and sends them to some members. It only acts after it has received something,
// because otherwise the cluster would never be idle.
func (p *puppet) act() {
	w := p.w
	if p.fresh || len(p.own) == 0 {
		p.fresh = false
		for range 1 + w.rng.IntN(2) {
			p.show(p.invent())
		}
	}
	if w.chance(0.05) && len(p.own) > 0 { // sends a withheld event late
		p.show(pick(w.rng, p.own...))
	}
	w.underLoad(w.between(w.sc.Delay/2, 4*w.sc.Delay), p.act)
}

// show sends an event to a few, half or all of the members.
func (p *puppet) show(e *event.Event) {
	if e == nil {
		return
	}
	share := pick(p.w.rng, 0.2, 0.5, 1, 1)
	for to := range p.w.members {
		if to != p.index && p.w.chance(share) {
			p.w.net.send(p.index, to, &event.Message{Events: []*event.Event{e}})
		}
	}
}

// invent makes an event, or returns nil if it is malformed.
func (p *puppet) invent() *event.Event {
	w := p.w
	e := &event.Event{Creator: p.index, Seq: 1, BirthRound: p.round, Coin: byte(w.rng.Uint32())}
	if self := p.selfParent(); self != nil {
		e.Seq = self.Seq + 1
		e.Time = self.Time + 1
		e.Parents = append(e.Parents, self.AsParent())
	}
	e.Parents = append(e.Parents, p.otherParents()...)
	e.BirthRound = max(e.BirthRound, graphtest.LeastBirthRound(e))
	switch {
	case w.chance(0.03):
		e.BirthRound += uint64(w.rng.IntN(20))
	case w.chance(0.5):
		e.BirthRound = graphtest.LeastBirthRound(e)
	}
	e.Time = max(e.Time, w.now+w.between(-1e9, 1e9))
	if w.chance(0.03) {
		e.Time = w.rng.Int64N(2 * startTime)
	}
	if w.chance(0.3) {
		e.Payload = event.AppendTransaction(nil, []byte{byte(p.index), 1, 2})
	}
	if e.Seal(domain) != nil {
		return nil
	}
	p.own = append(p.own, e)
	p.held[e.ID()] = e
	return e
}

// selfParent chooses which of the puppet's own events the next one follows: mostly the latest,
// sometimes an earlier one, which makes a fork, and sometimes none.
func (p *puppet) selfParent() *event.Event {
	switch w := p.w; {
	case len(p.own) == 0 || w.chance(0.03):
		return nil
	case w.chance(0.1):
		return p.own[max(0, len(p.own)-1-w.rng.IntN(puppetMemory))]
	}
	return p.own[len(p.own)-1]
}

// otherParents chooses known events of other members as parents, mostly the latest ones, and
// falsifies a few of the claims about them.
func (p *puppet) otherParents() []event.Parent {
	w := p.w
	var parents []event.Parent
	share := pick(w.rng, 0.3, 0.7, 1, 1)
	for creator, list := range p.known {
		if creator == p.index || len(list) == 0 || !w.chance(share) {
			continue
		}
		e := list[len(list)-1]
		if w.chance(0.2) {
			e = pick(w.rng, list...)
		}
		c := e.AsParent()
		if w.chance(0.01) {
			c = p.lie(c)
		}
		parents = append(parents, c)
	}
	return parents
}

// lie falsifies a claim about a parent, or names one that does not exist.
func (p *puppet) lie(c event.Parent) event.Parent {
	switch p.w.rng.IntN(3) {
	case 0:
		c.Seq++
	case 1:
		c.BirthRound = max(1, c.BirthRound-1)
	case 2:
		c.ID[0]++
	}
	return c
}
