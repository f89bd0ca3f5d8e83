package foxmq

import (
	"errors"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
)

func TestANewcomerWaitsForASlowMemberButOnlyAWhileForOneThatIsDown(t *testing.T) {
	silent := errors.New("no answer")
	links := []access.Link{{Member: 0}, {Member: 1}}

	// The cluster has four members, so it tolerates one failure.
	for name, c := range map[string]struct {
		asked             []int
		errs              []error
		faulty            int
		atOnce, atTimeout bool
	}{
		"the lone member is slow":  {[]int{0}, []error{silent}, 0, false, false},
		"the lone member is down":  {[]int{2}, []error{silent}, 0, false, true},
		"the lone member is older": {[]int{0}, []error{rpc.ErrOlder}, 0, true, true},
		"one of four is slow":      {[]int{0, 1, 2, 3}, []error{silent, nil, nil, nil}, 1, true, true},
		"one of four is down":      {[]int{0, 1, 2, 3}, []error{nil, nil, nil, silent}, 1, true, true},
		"two left, one is slow":    {[]int{0, 1}, []error{silent, nil}, 1, false, false},
		"two left, one is down":    {[]int{1, 2}, []error{nil, silent}, 1, false, true},
		"one left, which is slow":  {[]int{0}, []error{silent}, 1, true, true},
		"two of four are down":     {[]int{0, 1, 2, 3}, []error{nil, nil, silent, silent}, 1, false, false},
	} {
		counted := countSilent(c.asked, c.errs, links)
		atOnce := counted.acceptable(c.faulty, 1, false)
		atTimeout := counted.acceptable(c.faulty, 1, true)
		if atOnce != c.atOnce || atTimeout != c.atTimeout {
			t.Errorf("%s: the fetch goes on at once: %v; after a while: %v", name, atOnce, atTimeout)
		}
	}

	// Seven members tolerate two failures, but the slow member's vote is needed.
	if countSilent([]int{0, 1, 2}, []error{nil, silent, silent}, links).acceptable(1, 2, true) {
		t.Error("a connected member is given up together with one that is down")
	}
}
