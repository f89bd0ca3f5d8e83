package flow

import (
	"cmp"
	"math"
	"time"
)

// QUIC sends until packets are lost, so a long answer would fill the buffer of the slowest hop.
// That buffer may hold seconds, and the events of all connections wait in it. So long answers are
// paced by the round-trip time: they take what the link has left, and keep the queue short.
const (
	// leastWindow is how many bytes they may send in a round trip, however long the queue is.
	leastWindow = 4 << 10
	// leastPeriod takes the place of shorter round trips: a thin link needs that long to show
	// a queue.
	leastPeriod = FullQueue * 3 / 4
	// mostGrowth limits the factor by which the window grows in one period. Once a queue shows,
	// lateGrowth does, since the queue is longer by then than the last round trip says. It also
	// does for bulkIdle after too long a queue, or each empty moment would cause an overshoot.
	mostGrowth, lateGrowth = 4.0, 1.25
	// Until then it about doubles even on a long path, as QUIC's does, since questions have
	// only seconds.
	earlyGrowth = 2.0
	// bulkIdle is after how long a pause the window is outdated.
	bulkIdle = 5 * time.Second
)

// Bulk paces the long answers on one link. The zero value is ready for use.
type Bulk struct {
	window   float64 // bytes per period
	least    float64 // the least window; 0: leastWindow
	period   time.Duration
	began    time.Time     // start of the current period
	sent     int           // bytes in the current period
	next     time.Time     // when the next chunk may be sent
	lastFull time.Time     // when the delay was last more than allowed
	route    time.Duration // at the last chunk
	foreign  Foreign
	wait     time.Duration // see SetWait
	margin   time.Duration // how much shorter than usual the queue is kept
}

// SetWait records how long packets wait for this node's processor.
func (b *Bulk) SetWait(wait time.Duration) { b.wait = wait }

// resume begins pacing with the present window, which the caller has kept up to date.
func (b *Bulk) resume(now time.Time, r Reading) {
	b.began, b.sent = now, 0
	b.next = now
	b.lastFull = time.Time{}
	b.route = r.Route
	b.foreign = Foreign{}
}

// Fit returns how many of the wanted bytes to send at once.
func (b *Bulk) Fit(now time.Time, r Reading, wanted int) int {
	b.period = max(r.roundTrip(), leastPeriod)
	switch {
	case now.Sub(b.next) > bulkIdle:
		b.window = max(leastWindow, thinnestRate*r.Route.Seconds())
		b.foreign = Foreign{delay: max(b.foreign.delay, headroom(r))}
		b.began, b.sent = now, 0
	case r.Route > b.route:
		// This window keeps its queue so even that it may pass for a route, and would then add
		// another. After a pause, the gauge sees the link empty.
		b.next = b.next.Add(r.roundTrip())
		b.foreign = Foreign{}
		b.lastFull = now
	case now.Sub(b.began) >= b.period:
		b.resize(now, r)
		b.began, b.sent = now, 0
	}
	b.route = r.Route

	return min(wanted, int(b.window)/4)
}

// Reserve returns how long to wait before sending so many bytes. It must follow Fit.
func (b *Bulk) Reserve(now time.Time, bytes int) (pause time.Duration) {
	b.sent += bytes
	pause = max(b.next.Sub(now), -Slack)
	b.next = now.Add(pause + time.Duration(float64(b.period)*float64(bytes)/b.window))
	return pause
}

// resize moves the window towards the size that causes just the allowed delay. On a long route that
// is twice the usual one, or answers would take many round trips to reach their speed.
func (b *Bulk) resize(now time.Time, r Reading) {
	least := cmp.Or(b.least, leastWindow)
	foreign := b.foreign.Update(now, r.meanQueue(), b.window <= least)
	allowed := r.Route + max(foreign, b.wait) + min(max(FullQueue, r.Route), 2*FullQueue) - b.margin

	trip := float64(r.roundTrip())
	factor := float64(allowed) / trip
	growth := min(max(factor, earlyGrowth*float64(r.Route)/trip), mostGrowth)
	if b.window <= least { // on a thin link only the first packet is back, which met no queue
		growth = min(growth, earlyGrowth)
	}
	if r.HasQueue() || now.Sub(b.lastFull) < bulkIdle {
		growth = min(factor, lateGrowth)
	}

	used := float64(b.sent) * float64(b.period) / float64(now.Sub(b.began))
	if factor >= 1 { // a window that is not used neither grows nor shrinks
		b.window = max(b.window, min(b.window, used)*growth)
	} else { // the next period will show the same queue again, so go half the way
		b.window = max(least, min(b.window, 2*used)*math.Sqrt(factor))
		b.lastFull = now
	}
}

// headroom returns the foreign delay with which answers begin. A delay near FullQueue would
// otherwise hold the window just above its least size, where it neither grows nor is seen
// to starve.
func headroom(r Reading) time.Duration {
	if (r.meanQueue() - FullQueue).Abs() < FullQueue/4 {
		return FullQueue / 2
	}
	return 0
}
