package bench

import (
	"math/bits"
	"time"
)

// fineBits sets the resolution: the width of a bucket is at most 1/64 of the values in it.
const fineBits = 6

// histogram counts durations in buckets that grow with their values. The zero value is empty.
type histogram struct {
	counts [(64 - fineBits) << fineBits]uint64
	total  uint64
}

// bucket returns the index of the bucket for v. Each value below 2<<fineBits has a bucket
// to itself.
func bucket(v uint64) int {
	shift := max(0, bits.Len64(v)-fineBits-1)
	return shift<<fineBits + int(v>>shift)
}

// ceiling returns the largest value of bucket i.
func ceiling(i int) uint64 {
	shift := max(0, i>>fineBits-1)
	return uint64(i-shift<<fineBits+1)<<shift - 1
}

// add counts d; negative values count as 0.
func (h *histogram) add(d time.Duration) {
	h.counts[bucket(uint64(max(0, d)))]++
	h.total++
}

func (h *histogram) merge(o *histogram) {
	for i, n := range o.counts {
		h.counts[i] += n
	}
	h.total += o.total
}

// permille returns the p/1000 quantile of the durations, or 0 if there are none. The result is at
// most 1/64 too high.
func (h *histogram) permille(p uint64) time.Duration {
	rank := (h.total*p + 999) / 1000
	seen := uint64(0)
	for i, n := range h.counts {
		seen += n
		if n > 0 && seen >= rank {
			return time.Duration(ceiling(i))
		}
	}
	return 0
}
