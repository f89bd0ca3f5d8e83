package sim

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// liar makes a node with a real driver behave as a Byzantine member. It sees all events that the
// driver creates and receives, forges events in addition to or in place of the driver's own, and
// chooses which peers receive them.
type liar struct {
	*host
	scheme scheme
	forged map[event.ID]bool // IDs of the events that the liar has forged and then given to its own driver
}

// scheme is a strategy of a Byzantine member. Its methods are only called while clients still
// submit transactions. After that the member behaves correctly, because events that it withheld
// would otherwise wake the idle cluster again and again.
type scheme interface {
	// made is called for each event that the liar's driver has created, before the event is sent.
	made(l *liar, e *event.Event)
	// received is called for each other event that the driver has inserted.
	received(l *liar, e *event.Event)
	// show returns the version of one of the liar's own events to send to a peer, or nil to
	// withhold it.
	show(l *liar, e *event.Event, to int) *event.Event
}

// open is the scheme that sends all events to all peers unchanged. Other schemes embed it for the
// methods that they do not override.
type open struct{}

func (open) made(*liar, *event.Event) {}

func (open) received(*liar, *event.Event) {}

func (open) show(_ *liar, e *event.Event, _ int) *event.Event { return e }

// newSchemer returns the host of a faulty member that uses the named scheme.
func (w *World) newSchemer(index int, name string) *host {
	h := w.newHost(index)
	st := container.Find(strategies, func(st strategy) bool { return st.name == name })
	h.liar = &liar{host: h, scheme: st.start(w), forged: make(map[event.ID]bool)}
	return h
}

// observe passes the events that the driver has inserted and created to the scheme.
func (l *liar) observe(persist []*event.Event) {
	if l.w.ended {
		return
	}
	for _, e := range persist {
		if e.Creator == l.index && !l.forged[e.ID()] {
			l.scheme.made(l, e)
		} else {
			l.scheme.received(l, e)
		}
	}
}

// censor returns a copy of a message without the events that the scheme withholds from the peer, or
// nil if nothing is left.
func (l *liar) censor(to int, m *event.Message) *event.Message {
	if l.w.ended || len(m.Events) == 0 {
		return m
	}
	c := *m
	c.Events = nil
	for _, e := range m.Events {
		if e.Creator == l.index {
			e = l.scheme.show(l, e, to)
		}
		if e != nil {
			c.Events = append(c.Events, e)
		}
	}
	if len(c.Events) == 0 && len(c.Tips) == 0 && len(c.Want) == 0 && !c.Boot && !c.Answer {
		return nil
	}
	return &c
}

// forge returns a copy of e that was modified by change, or nil if the result is malformed.
func (l *liar) forge(e *event.Event, change func(f *event.Event)) *event.Event {
	f := new(*e)
	f.Parents, f.Signature = slices.Clone(e.Parents), event.Signature{}
	change(f)
	if f.Seal(domain) != nil {
		return nil
	}
	return f
}

// randomPayload gives the event a random payload, so that it differs from the original.
func (l *liar) randomPayload(f *event.Event) {
	f.Payload = event.AppendTransaction(nil, []byte{byte(l.w.rng.Uint32()), byte(l.w.rng.Uint32())})
}

// setSelfParent makes the event self the predecessor of f on its creator's chain. If self is nil, f
// becomes its creator's first event.
func setSelfParent(f, self *event.Event) {
	if f.Seq > 1 {
		f.Parents = f.Parents[1:]
	}
	f.Seq = 1
	if self != nil {
		f.Seq = self.Seq + 1
		f.Parents = append([]event.Parent{self.AsParent()}, f.Parents...)
		f.Time = max(f.Time, self.Time+1)
		f.BirthRound = max(f.BirthRound, self.BirthRound)
	}
}

// adopt gives forged events to the driver as if they had been received, so that it can send them
// on request.
func (l *liar) adopt(events ...*event.Event) {
	for _, e := range events {
		l.forged[e.ID()] = true
	}
	l.w.after(0, func() {
		if !l.crashed {
			l.receive(l.index, &event.Message{Events: events})
		}
	})
}

// tellAll sends events to the other members for which choose returns true, without consulting
// the scheme.
func (l *liar) tellAll(choose func(to int) bool, events ...*event.Event) {
	for to := range l.w.members {
		if choose(to) && to != l.index && len(events) > 0 {
			l.w.net.send(l.index, to, &event.Message{Events: events})
		}
	}
}

func everyone(int) bool { return true }

// splitMembers divides the members into two random groups, true and false. If possible, each group
// has a member other than the liar.
func (l *liar) splitMembers() []bool {
	sides := container.Map(l.w.members, func(member) bool { return l.w.chance(0.5) })
	n := len(sides)
	if n > 2 {
		first := (l.index + 1 + l.w.rng.IntN(n-1)) % n

		// The lowest member other than first and this one.
		second := container.Find([]int{0, 1, 2}, func(i int) bool { return i != first && i != l.index })
		sides[second] = !sides[first]
	}
	return sides
}

// isWitness reports whether the event is a witness (its creator's first event in a round) according
// to the driver's engine.
func (l *liar) isWitness(e *event.Event) bool { return l.driver.Engine().Witness(e.ID()) }

// roundOf returns the event's round as the driver's engine sees it now.
func (l *liar) roundOf(e *event.Event) int64 { return l.driver.Engine().RoundOf(e.ID()) }
