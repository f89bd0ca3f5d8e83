package histogram

import (
	"testing"
	"time"
)

const ms = time.Millisecond

func of(durations ...time.Duration) Histogram {
	var m Recorder
	b := m.Batch()
	for _, d := range durations {
		b.Observe(d)
	}
	b.Flush()
	return m.Read()
}

func TestBoundsAreInclusive(t *testing.T) {
	h := of(ms+1, ms, time.Minute, ms, 0, 10*time.Second)
	for bound, want := range map[float64]uint64{0.00001: 1, 0.0007: 1, 0.001: 3, 0.0015: 4, 10: 5} {
		if got := h.Cumulative()[bound]; got != want {
			t.Errorf("%d up to %v s, want %d", got, bound, want)
		}
	}
	if h.Count() != 6 || h.Seconds != 70.003 {
		t.Errorf("%d in %v s", h.Count(), h.Seconds)
	}
}

func TestQuantile(t *testing.T) {
	h := of(4*ms, 4*ms, 20*ms, time.Hour)
	for q, want := range map[float64]time.Duration{0.25: 4 * ms, 0.5: 5 * ms, 0.75: 20 * ms, 1: 10 * time.Second} {
		if got := h.Quantile(q); got != want {
			t.Errorf("quantile %v is %v, want %v", q, got, want)
		}
	}
	if got := of().Quantile(0.5); got != 0 {
		t.Errorf("the median of nothing is %v", got)
	}
}

func TestArithmetic(t *testing.T) {
	a, b, both := of(time.Second), of(250*ms, time.Second), of(time.Second, 250*ms, time.Second)
	if both.Sub(a) != b {
		t.Errorf("difference %v", both.Sub(a))
	}
	if a.Sub(both) != a {
		t.Errorf("after a restart: %v", a.Sub(both))
	}
}
