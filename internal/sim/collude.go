package sim

import "github.com/foxmq/foxmq/internal/consensus/event"

// colluder creates the events of two Byzantine members that share their keys. It sends events of both in one message to
// all members, so that each member receives both at the same time and their consensus times are equal. Neither ever
// becomes a judge, because their chains have no other-parents.
//
// They create events about once a round, the second half as often as the first. When an event arrives, the self-parent
// of the first member's event is already ordered at some nodes and not at others, while that of the second is ordered
// at all of them.
type colluder struct {
	open
	ends  [2]*event.Event // of the two chains
	next  int64           // when to speak again
	count int
}

// made implements scheme.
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
			f.Creator, f.Seq, f.Parents = i, 1, nil
			follow(f, c.ends[i])
			l.sayElse(f)
		})
		pair = append(pair, c.ends[i])
	}
	l.adopt(pair...)
	l.tellAll(everyone, pair...)
}

// show implements scheme.
func (c *colluder) show(l *liar, e *event.Event, _ int) *event.Event {
	if e.Creator == l.index && !l.forged[e.ID()] {
		return nil
	}
	return e
}
