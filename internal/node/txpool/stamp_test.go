package txpool

import (
	"bytes"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
)

func TestEachPayloadBeginsWithAStampWithinItsLimit(t *testing.T) {
	r := newRig(t, level.ArrivalTimes)
	r.fill(leastLimit) // its stamp must not be left over
	for _, size := range []int{5000, 1, 1, 5000, 1} {
		r.publish(1, size)
	}
	r.fill(6000)
	r.pool.Resubmit() // which takes parts

	stamp := replica.AppendStamp(nil, rigTime)
	for r.pool.Waiting() {
		payload := r.fill(leastLimit)
		for i, tx := range (&event.Event{Payload: payload}).AllTransactions {
			if stamped := bytes.Contains(tx, stamp); stamped != (i == 0) {
				t.Errorf("transaction %d has a stamp: %t", i, stamped)
			}
		}
		r.apply(payload)
	}
	r.drain(leastLimit)
}
