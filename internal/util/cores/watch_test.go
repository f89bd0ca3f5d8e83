package cores

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestProbeFindsTheTimeThatAQuotaWithholds(t *testing.T) {
	const period, span = 100 * time.Millisecond, 5 * time.Second
	for _, quota := range []time.Duration{period / 10, period / 2, period} {
		synctest.Test(t, func(t *testing.T) {
			stopped := probe(time.Now().Add(span), func(d time.Duration) bool {
				time.Sleep(d)
				if into := time.Since(time.Now().Truncate(period)); into > quota {
					time.Sleep(period - into)
				}
				return true
			})

			if want := span / period * (period - quota); (stopped - want).Abs() > span/10 {
				t.Errorf("with a quota of %v: stopped for %v, want about %v", quota, stopped, want)
			}
		})
	}
}
