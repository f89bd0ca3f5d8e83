package cores

import (
	"runtime"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

// A timer that has expired unseen must not count for the next one, or a moment's work would be
// taken for a full processor.
func TestTheTimerExpiresAfterASliceOfWork(t *testing.T) {
	worked, err := workTimer()
	kit.Must(t, err)

	for range 3 {
		before := Used()
		for expired := worked(); len(expired) == 0; {
			runtime.Gosched()
		}
		if used := Used() - before; used < workSlice/4 { // the kernel counts in ticks of up to 10 ms
			t.Errorf("the timer has expired after %v of work", used)
		}
	}
}
