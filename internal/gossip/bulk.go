package gossip

import (
	"math"
	"sync"
	"time"

	"github.com/quic-go/quic-go"
)

// QUIC sends until packets are lost, so a long answer would fill the buffer of the slowest hop.
// That buffer may hold seconds, and the events of all connections wait in it. So long answers are
// paced by the round-trip time: they take what the link has left, and keep the queue short.
const (
	// shortAnswer is how many bytes of each answer skip the window, with the priority of messages.
	shortAnswer = 2 << 10
	// The priorities (RFC 9218) of messages, of the rest of a live answer, and of the rest of any
	// other. Lower values go first.
	messageUrgency, liveUrgency, bulkUrgency = 3, 4, 5

	// bulkQueue is the delay that long answers may add to a round trip. On a long path they may add
	// twice as much, or they would take many round trips to reach their speed.
	bulkQueue = 100 * time.Millisecond
	// leastWindow is how many bytes they may send in a round trip, however long the queue is.
	leastWindow = 4 << 10
	// firstRate is the least speed at the start, in bytes per second. Even a thin link carries it.
	firstRate = 20_000
	// leastPeriod takes the place of shorter round trips: a thin link needs that long to show
	// a queue.
	leastPeriod = 75 * time.Millisecond
	// mostGrowth limits the factor by which the window grows in one period. Once a queue shows,
	// lateGrowth does, since the queue is longer by then than the last round trip says. It also
	// does for bulkIdle after too long a queue, or each empty moment would cause an overshoot.
	mostGrowth, lateGrowth = 4.0, 1.25
	// Until then it about doubles even on a long path, as QUIC's does, since questions have
	// only seconds.
	earlyGrowth = 2.0
	// bulkIdle is after how long a pause the window is outdated.
	bulkIdle = 5 * time.Second

	// A delay that lasts for foreignAfter at the least window comes from other traffic or a
	// new route. Up to mostForeign of it then counts as part of the path, so that answers do
	// not starve.
	foreignAfter = 5 * time.Second
	mostForeign  = 300 * time.Millisecond
)

// bulkWindow paces the long answers on one connection. The zero value is ready for use.
type bulkWindow struct {
	mu       sync.Mutex    // guards the following
	window   float64       // bytes per period
	began    time.Time     // start of the current period
	sent     int           // bytes in the current period
	next     time.Time     // when the next chunk may be sent
	lastRoom time.Time     // when the window was last above leastWindow
	lastFull time.Time     // when the delay was last more than allowed
	foreign  time.Duration // the delay that answers do not cause
}

// grant returns how many of the wanted bytes to send next, and how long to wait before that.
func (w *bulkWindow) grant(now time.Time, s quic.ConnectionStats, wanted int) (bytes int, pause time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()

	period := max(cautiousRTT(s), leastPeriod)
	switch {
	case now.Sub(w.next) > bulkIdle:
		w.window = max(leastWindow, firstRate*s.MinRTT.Seconds())
		w.foreign = max(w.foreign, headroom(s))
		w.lastRoom = now
		w.began, w.sent = now, 0
	case now.Sub(w.began) >= period:
		w.resize(now, s, period)
		w.began, w.sent = now, 0
	}

	bytes = min(wanted, int(w.window)/4)
	w.sent += bytes
	pause = max(w.next.Sub(now), -pacerSlack)
	w.next = now.Add(pause + time.Duration(float64(period)*float64(bytes)/w.window))
	return bytes, pause
}

// resize moves the window towards the size that causes just the allowed delay.
func (w *bulkWindow) resize(now time.Time, s quic.ConnectionStats, period time.Duration) {
	w.foreign = min(w.foreign, foreignDelay(s))
	if now.Sub(w.lastRoom) > foreignAfter {
		w.foreign = foreignDelay(s)
	}
	allowed := s.MinRTT + w.foreign + min(max(bulkQueue, s.MinRTT), 2*bulkQueue)

	rtt := cautiousRTT(s)
	factor := float64(allowed) / float64(rtt)
	growth := min(max(factor, earlyGrowth*float64(s.MinRTT)/float64(rtt)), mostGrowth)
	if rtt > s.MinRTT+bulkQueue/4 || now.Sub(w.lastFull) < bulkIdle {
		growth = min(factor, lateGrowth)
	}

	used := float64(w.sent) * float64(period) / float64(now.Sub(w.began))
	if factor >= 1 { // a window that is not used neither grows nor shrinks
		w.window = max(w.window, min(w.window, used)*growth)
	} else { // the next period will show the same queue again, so go half the way
		w.window = max(leastWindow, min(w.window, 2*used)*math.Sqrt(factor))
		w.lastFull = now
	}
	if w.window > leastWindow {
		w.lastRoom = now
	}
}

// foreignDelay returns how much of the present delay may count as part of the path.
func foreignDelay(s quic.ConnectionStats) time.Duration {
	return min(max(0, s.SmoothedRTT-s.MinRTT), mostForeign)
}

// headroom returns the foreign delay with which answers begin. A delay near bulkQueue would
// otherwise hold the window just above its least size, where it neither grows nor is seen
// to starve.
func headroom(s quic.ConnectionStats) time.Duration {
	if (foreignDelay(s) - bulkQueue).Abs() < bulkQueue/4 {
		return bulkQueue / 2
	}
	return 0
}

// cautiousRTT returns a round-trip time that rises at once and falls slowly. By the latest sample
// alone, each moment with an empty queue would cause a burst.
func cautiousRTT(s quic.ConnectionStats) time.Duration { return max(s.LatestRTT, s.SmoothedRTT, 1) }
