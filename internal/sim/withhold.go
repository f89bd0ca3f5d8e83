package sim

import "github.com/foxmq/foxmq/internal/consensus/event"

// withholder withholds its witnesses and all later events until it receives a witness that is lead rounds higher. With
// a lead of 1, its vote arrives after the others. With 2, its witness is late, and only some members have it when they
// receive the first witness of that higher round.
type withholder struct {
	lead  int64
	half  bool           // what is withheld comes out at one half of the members only
	held  []*event.Event // own events not shown yet
	round int64          // of the first of them
}

// forGood is a lead that nobody has.
const forGood = 1 << 40

// made implements scheme.
func (h *withholder) made(l *liar, e *event.Event) {
	if len(h.held) == 0 {
		if !l.isWitness(e) {
			return
		}
		h.round = l.roundOf(e)
	}
	h.held = append(h.held, e)
}

// heard implements scheme.
func (h *withholder) heard(l *liar, e *event.Event) {
	if len(h.held) == 0 || l.roundOf(e) < h.round+h.lead || !l.isWitness(e) {
		return
	}
	chosen := everyone
	if h.half {
		sides := l.toss()
		chosen = func(to int) bool { return sides[to] }
	}
	l.tellAll(chosen, h.held...)
	h.held = nil
}

// show implements scheme.
func (h *withholder) show(l *liar, e *event.Event, _ int) *event.Event {
	if len(h.held) > 0 && e.Creator == l.index && e.Seq >= h.held[0].Seq {
		return nil
	}
	return e
}

// confider sends its events to a single member, and changes that member now and then.
type confider struct {
	open
	confidant int
}

// made implements scheme.
func (c *confider) made(l *liar, _ *event.Event) {
	if c.confidant == l.index || l.w.chance(0.05) {
		c.confidant = (l.index + 1 + l.w.rng.IntN(len(l.w.members)-1)) % len(l.w.members)
	}
}

// show implements scheme.
func (c *confider) show(l *liar, e *event.Event, to int) *event.Event {
	if e.Creator == l.index && to != c.confidant {
		return nil
	}
	return e
}

// signer sends each member a different signature of the same event.
type signer struct{ open }

// show implements scheme.
func (signer) show(l *liar, e *event.Event, to int) *event.Event {
	if e.Creator != l.index {
		return e
	}
	other := *e
	other.Signature[0] = byte(37 * to)
	return &other
}
