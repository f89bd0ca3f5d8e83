package pace

import (
	"math/rand/v2"
	"time"
)

// Backoff computes the pauses between attempts. The pause begins at Min, which must be above 0, and doubles up to Max.
type Backoff struct {
	Min, Max time.Duration
	// Jitter is the largest fraction, from 0 to 1, by which a pause is shortened at random. It spreads out the retries of callers
	// that failed at the same moment.
	Jitter float64

	step time.Duration // the next pause before jitter; 0 means Min
}

// Next returns the next pause.
func (b *Backoff) Next() time.Duration {
	step := min(max(b.step, b.Min), b.Max)
	b.step = min(2*step, b.Max)
	return step - rand.N(time.Duration(float64(step)*b.Jitter)+1)
}

// Reset returns to the shortest pause.
func (b *Backoff) Reset() { b.step = 0 }

// SkipToMax makes the next pause the longest.
func (b *Backoff) SkipToMax() { b.step = b.Max }

// AtMax reports whether the next pause is the longest.
func (b *Backoff) AtMax() bool { return b.step >= b.Max }
