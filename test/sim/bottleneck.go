package sim

import "math/rand/v2"

// datagramSize is in bytes. The datagrams of different senders take turns at a bottleneck.
const datagramSize = 1400

// bottleneck passes Network.Rate bytes per second, in the order of their arrival.
type bottleneck struct {
	free int64 // when all that waits there will have passed, in virtual time
}

// transfer is a message that has to pass a bottleneck.
type transfer struct {
	unsent  int              // in bytes
	ballast bool             // it only takes room
	travel  func(wait int64) // delivers the message, whose last byte passes the bottleneck in so many ns
}

// thin generates a cluster in which some members have a thin link, which large messages fill for
// a while.
func thin(s *Scenario, r *rand.Rand) {
	s.Members = pick(r, 4, 4, 4, 4, 4, 5, 7)
	s.Delay = pick[int64](r, 2e6, 10e6, 30e6)

	s.Thin = pick(r, 1, 1, 2, s.Members)
	s.Rate = int64(s.Members) * pick[int64](r, 16e3, 32e3, 128e3)
	s.Buffer = pick[int64](r, 10e6, 100e6, 1e9)
	s.Queue = 4 << 20

	s.Gap = int64(s.Members) * 50e6
	s.Large = int(s.Rate) / s.Members
}

func (n *network) placeBottlenecks() {
	sc := &n.w.sc
	if sc.Rate == 0 {
		return
	}

	up, down := make([]bottleneck, sc.Members), make([]bottleneck, sc.Members)
	firstThin := sc.Members - sc.Thin
	n.eachLink(func(from, to int, l *link) {
		switch {
		case sc.Thin == 0:
			l.bottleneck = &bottleneck{}
		case to >= firstThin:
			l.bottleneck = &down[to]
		case from >= firstThin:
			l.bottleneck = &up[from]
		}
	})
}

// enqueue sends a message after the earlier ones of a link that has a bottleneck.
func (n *network) enqueue(l *link, t *transfer) {
	l.queue = append(l.queue, t)
	l.queued += t.unsent
	n.sendDatagrams(l)
}

// dropQueue drops all messages but the one that is being sent.
func (l *link) dropQueue() {
	l.queue = l.queue[:1]
	l.queued = l.queue[0].unsent
}

// sendDatagrams fills the link and its part of the buffer, as a congestion window would.
func (n *network) sendDatagrams(l *link) {
	w, b := n.w, l.bottleneck
	window := int(w.sc.Rate * (l.mean + w.sc.Buffer) / 1e9)

	for len(l.queue) > 0 && l.inFlight <= window {
		t := l.queue[0]
		size := min(t.unsent, datagramSize)
		t.unsent -= size
		l.queued -= size
		l.inFlight += size

		b.free = max(b.free, w.now) + int64(size)*1e9/w.sc.Rate
		wait := b.free - w.now
		last := t.unsent == 0
		w.after(wait+l.mean, func() { n.receiveDatagram(l, size, last) })
		if last {
			l.queue = l.queue[1:]
			t.travel(wait)
		}
	}
}

// receiveDatagram updates what the receiver measures. The argument last says that a message ends.
func (n *network) receiveDatagram(l *link, size int, last bool) {
	l.received += uint64(size)
	if last {
		l.readingSince = 0
	} else if l.readingSince == 0 {
		l.readingSince = n.w.now
	}

	l.inFlight -= size
	n.sendDatagrams(l)
}
