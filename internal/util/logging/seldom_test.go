package logging

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestSeldomAllowsFewSubjectsOnceInAPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Seldom
		for period := range 2 {
			for i := range 2 * seldomSubjects {
				first := s.Allow(strconv.Itoa(i))
				second := s.Allow(strconv.Itoa(i))
				if first != (i < seldomSubjects) || second {
					t.Fatalf("period %d, subject %d: allowed %v, then %v", period, i, first, second)
				}
			}
			time.Sleep(seldomPeriod)
		}
	})
}
