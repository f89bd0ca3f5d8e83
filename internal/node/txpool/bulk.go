package txpool

import "time"

const (
	// A window shrinks no further than to what floorRate, in bytes per second, gives in the shortest flight, within these bounds.
	// A busy machine delays flights of any size, and a smaller window would only cost throughput.
	floorRate             = 1 << 30
	leastFloor, mostFloor = 256 << 10, 2 << 20
	// mostDelay bounds the delay that large transactions may add to a flight, beyond half of the shortest one.
	mostDelay = 40 * time.Millisecond
	// delayFactor bounds the same as a multiple of the shortest flight. That matters for a lone node.
	delayFactor = 20
	// probeEvery is how old the shortest flight may be when the window shrinks.
	probeEvery = 10 * time.Second
	// firstRate, in bytes per second, and the shortest flight give the first size, up to firstBulk: distant members need not wait
	// for the window to grow.
	firstRate = 32 << 20
	firstBulk = 8 << 20
)

// bulkWindow bounds how many bytes of large transactions fly. Nothing overtakes them once they are in events, so the window
// follows the delay that they cause, as in LEDBAT (RFC 6817): it grows while a flight, the time from an event to the applier, is
// not much longer than the shortest one, and shrinks otherwise. Since the network may have become slower, it sometimes drains and
// lets one transaction fly alone, as in BBR.
type bulkWindow struct {
	size     int           // 0 before its first use
	used     int           // by what flies
	filled   time.Duration // when it was last full
	shortest time.Duration // flight of any transaction since the last probe; 0: unknown
	probing  bool
	probed   time.Duration // when the last probe began
}

// shut reports whether a large transaction has to wait.
func (w *bulkWindow) shut() bool { return w.used > 0 && (w.probing || w.used >= w.size) }

func (w *bulkWindow) floor() int {
	return int(min(max(w.shortest.Seconds()*floorRate, leastFloor), mostFloor))
}

// take lets so many bytes fly.
func (w *bulkWindow) take(bytes int, now time.Duration) {
	if w.size == 0 {
		w.size, w.probed = max(w.floor(), int(min(w.shortest.Seconds()*firstRate, firstBulk))), now
	}
	if w.used += bytes; w.used >= w.size {
		w.filled = now
	}
}

// observe records the flight of a transaction of any size.
func (w *bulkWindow) observe(flight time.Duration) {
	if w.shortest == 0 || flight < w.shortest {
		w.shortest = flight
	}
}

// give says that so many bytes, which have flown since start, were applied. Within one flight the window grows by half or shrinks
// by a quarter at most.
func (w *bulkWindow) give(bytes int, start, now time.Duration) {
	w.used -= bytes
	flight := now - start
	allowed := w.shortest + w.shortest/2 + min(delayFactor*w.shortest, mostDelay)
	switch {
	case w.probing && start >= w.probed:
		w.shortest, w.probing = flight, false
	case w.probing, w.filled < start: // the size was not the limit
	case flight < allowed:
		w.size += int(float64(bytes/2) * float64(allowed-flight) / float64(allowed-w.shortest))
	case now >= w.probed+probeEvery:
		w.probing, w.probed = true, now
	default:
		w.size = max(w.floor(), w.size-int(float64(bytes/4)*float64(flight-allowed)/float64(flight+1)))
	}
}
