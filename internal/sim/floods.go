package sim

import "github.com/foxmq/foxmq/internal/consensus/event"

// flooder creates additional events that no node can insert.
type flooder struct {
	open
	spoil func(l *liar, f *event.Event)
}

// flood is the number of such events for each valid one.
const flood = 10

// made implements scheme.
func (d *flooder) made(l *liar, e *event.Event) {
	events := make([]*event.Event, 0, flood)
	for range flood {
		f := l.forge(e, func(f *event.Event) { d.spoil(l, f); l.sayElse(f) })
		if f != nil {
			events = append(events, f)
		}
	}
	l.tellAll(everyone, events...)
}

// orphan adds a parent that does not exist.
func orphan(l *liar, f *event.Event) {
	if len(f.Parents) > 0 {
		p := &f.Parents[l.w.rng.IntN(len(f.Parents))]
		p.ID[l.w.rng.IntN(len(p.ID))] ^= byte(1 + l.w.rng.IntN(255))
		p.BirthRound = f.BirthRound
	}
}

// fromFuture sets a birth round far in the future.
func fromFuture(l *liar, f *event.Event) { f.BirthRound += 1 + l.w.rng.Uint64N(1<<20) }
