package sim

import (
	"math/rand/v2"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// distortion is how a liar misleads one peer about their link. It controls its end of the
// connection, so it can time its acknowledgements and send any bytes at any pace.
type distortion int

const (
	undistorted distortion = iota
	seemsFar               // it delays all acknowledgements
	seemsQueued            // it has begun to delay them
	hidesQueue             // it acknowledges data before that arrives
	seemsWeak              // it reports a stall and a low capacity, and wants no pushes
	trickles               // it sends a message that never ends, a few bytes at a time
	fillsLink              // it sends useless messages as fast as the peer receives them
	distortions            // the number of these
)

// thinWithLiars generates a cluster with thin links, whose liars follow any scheme and also distort
// their links.
func thinWithLiars(s *Scenario, r *rand.Rand) {
	thin(s, r)
	s.Schemers = faults(s.Members)
	s.Scheme = pick(r, mixable...).name
	s.Buffer /= int64(s.Schemers) // together they add at most a second to each step of a round
	s.Distort = pick[int64](r, 1e9, 5e9, 60e9)
}

// distortLinks has each liar choose a distortion for each peer, again and again. Unlike other
// faults this never ends, since it makes no events that would wake an idle cluster.
func (n *network) distortLinks() {
	w := n.w
	if w.sc.Distort == 0 {
		return
	}

	n.eachLink(func(from, to int, l *link) {
		if from >= w.sc.liars() || from == to {
			return
		}

		l.distortion = distortion(w.rng.IntN(int(distortions)))
		n.sendBallast(l)
	})
	w.after(max(w.sc.Distort, w.sc.Delay), n.distortLinks)
}

// sendBallast keeps a link's bottleneck full for as long as its liar chooses fillsLink.
func (n *network) sendBallast(l *link) {
	isBallast := func(t *transfer) bool { return t.ballast }
	if l.distortion != fillsLink || l.bottleneck == nil || slices.ContainsFunc(l.queue, isBallast) {
		return
	}

	size := n.w.between(1, 4*n.w.sc.Rate)
	n.enqueue(l, &transfer{unsent: int(size), ballast: true, travel: func(int64) { n.sendBallast(l) }})
}

// measure returns what the liar's peer measures of a link, so many ns into the run.
func (d distortion) measure(l driver.Link, elapsed int64) driver.Link {
	switch d {
	case seemsFar:
		l.RoundTrip += 4e9
	case seemsQueued:
		l.Queue += 4e9
	case hidesQueue:
		l.RoundTrip = 1
		l.Queue = 0
	case trickles:
		l.Reading = elapsed
		l.Received += uint64(elapsed / 1e6)
	default:
	}
	return l
}

// report returns what the liar sends in place of a message.
func (d distortion) report(m *event.Message) *event.Message {
	if d != seemsWeak || !m.IsReport() {
		return m
	}

	c := *m
	c.Stalled = true
	c.Capacity = 50_000
	c.NoPush = true
	return &c
}
