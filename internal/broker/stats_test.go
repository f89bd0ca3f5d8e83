package broker

import (
	"math"
	"testing"
)

func TestRateCoversTheLastSeconds(t *testing.T) {
	var sent traffic
	now := int64(0)
	for _, rate := range []uint64{1000, 100, 0, 300} {
		for range 900 {
			if now += second / 100; rate > 0 {
				sent.add(rate/100, now)
			}
		}
		if got := sent.read(0, now).Rate; math.Abs(got-float64(rate)) > float64(rate)/100 {
			t.Errorf("after 9 s at %d a second: %v", rate, got)
		}
	}
}
