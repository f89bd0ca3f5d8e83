package txpool

// Bounds on what may fly, in bytes with overhead.
const (
	leastWindow  = 16 << 10  // some 50 small messages
	firstWindow  = 128 << 10 // what may at first
	plentyWindow = 256 << 10 // beyond this an event costs hardly more than what it carries
)

// window bounds how many bytes of small transactions are in events (fly), to keep latency low: just enough to keep the applier busy. It
// grows when the applier was idle although more was waiting, and otherwise shrinks slowly, like the dynamic queue limits of
// Linux's network devices (lib/dynamic_queue_limits.c). It grows beyond plentyWindow only while the flying transactions are
// with the peers or wait for a slow disk. If they wait for this node to make events, a larger window would only make longer
// events, which later transactions would have to wait for.
type window struct {
	size  int  // of the room
	used  int  // by what flies
	shut  bool // it was full, and is not half empty yet
	tight bool // it has been full since it last grew, and may grow
}

// take lets something fly.
func (w *window) take(cost int) {
	w.used += cost
	if w.used < w.size {
		return
	}
	w.shut, w.tight = true, true
	w.size = max(leastWindow, w.size-w.size/128)
}

// give says that something does not fly any more.
func (w *window) give(cost int) { w.used -= cost }

// opens reports whether more may fly since something was given back.
func (w *window) opens() bool {
	if !w.shut || w.used > w.size/2 {
		return false
	}
	w.shut = false
	return true
}

// idle says that the applier has nothing to do, and reports whether more may fly since then.
func (w *window) idle() bool { return w.grow(plentyWindow) }

// starved says that it has nothing to do until more of what flies comes, and reports the same. The window need not be larger
// than most.
func (w *window) starved(most int) bool { return w.shut && w.grow(most) }

func (w *window) grow(most int) bool {
	if !w.tight || w.size >= most {
		return false
	}
	w.size = min(2*w.size, most)
	w.tight = false
	return w.opens()
}
