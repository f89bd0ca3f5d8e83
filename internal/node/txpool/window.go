package txpool

// Bounds on the small transactions in flight, in bytes with overhead.
const (
	leastWindow  = 16 << 10  // some 50 small messages
	firstWindow  = 128 << 10 // the initial size
	plentyWindow = 256 << 10 // beyond this, an event's fixed cost is negligible beside its payload
)

// window bounds the bytes of small transactions in flight. To keep latency low, it allows just enough to keep the applier busy. It
// grows when the applier was idle although more was waiting, and otherwise shrinks slowly, like the dynamic queue limits of Linux's
// network devices (lib/dynamic_queue_limits.c). It grows beyond plentyWindow only while the transactions in flight are with the
// peers or wait for a slow disk. If they wait for this node to make events, a larger window would only make longer events, which
// would delay later transactions.
type window struct {
	size  int  // in bytes with overhead
	used  int  // bytes in flight
	shut  bool // it was full, and is not half empty yet
	tight bool // it has been full since it last grew, and may grow
}

// take counts a transaction that begins its flight.
func (w *window) take(cost int) {
	w.used += cost
	if w.used < w.size {
		return
	}
	w.shut, w.tight = true, true
	w.size = max(leastWindow, w.size-w.size/128)
}

// give counts a transaction whose flight has ended.
func (w *window) give(cost int) { w.used -= cost }

// opens reopens a shut window once it is half empty, and reports whether it did.
func (w *window) opens() bool {
	if !w.shut || w.used > w.size/2 {
		return false
	}
	w.shut = false
	return true
}

// idle grows the window because the applier has nothing to do, and reports whether that opened it.
func (w *window) idle() bool { return w.grow(plentyWindow) }

// starved grows a shut window, up to most, because the applier waits for transactions in flight. It reports whether that opened it.
func (w *window) starved(most int) bool { return w.shut && w.grow(most) }

func (w *window) grow(most int) bool {
	if !w.tight || w.size >= most {
		return false
	}
	w.size = min(2*w.size, most)
	w.tight = false
	return w.opens()
}
