package replica_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

func TestALinkedPublishNeedsTheOneBeforeIt(t *testing.T) {
	w := newTown(t, level.Chains-1, func(*replica.Limits) {})
	v := w.resident("eve")
	publish := func(after, number uint64, retain bool, want replica.Outcome) {
		t.Helper()
		link := replica.Link{After: after, Number: number}
		msg := replica.Message{Topic: "t", Payload: []byte("x"), QoS: 1, Retain: retain}
		if res := w.do(&replica.Publish{Connection: v.number, Link: link, Message: msg}); res.Outcome != want {
			t.Fatalf("%+v: %v, want %v", link, res.Outcome, want)
		}
		w.reload()
	}

	publish(0, 1, false, replica.Invalid)
	w.raise(level.Highest)
	w.do(quotaOf("eve", replica.PoolRetained, 0))

	publish(0, 1, false, replica.Applied)
	publish(1, 0, false, replica.Applied)
	publish(1, 2, false, replica.Applied)
	publish(2, 3, true, replica.Full)
	publish(3, 4, false, replica.Full)
	publish(4, 0, false, replica.Full)
	publish(0, 5, false, replica.Applied)

	// The next connection uses the same numbers.
	v.number += 100
	w.do(&replica.Connect{Connection: v.number, ClientID: v.id, User: "eve", Expiry: 100})
	publish(5, 6, false, replica.Full)
}
