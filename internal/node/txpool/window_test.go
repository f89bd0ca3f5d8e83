package txpool

import "testing"

// fly repeatedly fills the window with transactions of that cost while the applier waits for them,
// and returns how many fit in the end.
func fly(w *window, cost int) (flying int) {
	for range 100 {
		for flying = 0; !w.shut; flying++ {
			w.take(cost)
		}
		if w.starved(32 << 20) {
			continue
		}
		w.give(w.used)
		if !w.opens() {
			panic("nothing flies and nothing may")
		}
	}
	return flying
}

// TestWindowGrows: while the applier is idle, the window grows until the applier is busy or the
// limit is reached.
func TestWindowGrows(t *testing.T) {
	for _, c := range []struct{ cost, least, most int }{
		{300, 100_000, 120_000},
		{64 << 10, 500, 520},
	} {
		if n := fly(&window{size: firstWindow}, c.cost); n < c.least || n > c.most {
			t.Errorf("%d transactions of %d bytes fly", n, c.cost)
		}
	}
}

// TestWindowStaysSmallWithoutPeers: if transactions are applied as soon as they are in an event,
// the window grows no further than plentyWindow.
func TestWindowStaysSmallWithoutPeers(t *testing.T) {
	w := &window{size: leastWindow}
	for range 100 {
		for !w.shut {
			w.take(300)
		}
		w.give(w.used)
		w.opens()
		if w.idle(); w.starved(32 << 20) {
			t.Fatal("more may fly, though all did")
		}
	}
	if w.size < plentyWindow/2 || w.size > plentyWindow {
		t.Errorf("%d bytes fly", w.size)
	}
}

// TestWindowShrinks: while the applier is always busy, the window shrinks.
func TestWindowShrinks(t *testing.T) {
	w := &window{size: 32 << 20}
	for range 2000 {
		for !w.shut {
			w.take(1 << 20)
		}
		w.give(w.used)
		w.opens()
	}
	if w.size != leastWindow {
		t.Errorf("%d bytes fly", w.size)
	}
}
