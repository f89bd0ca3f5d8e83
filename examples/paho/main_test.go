package main

import (
	"testing"

	"github.com/foxmq/foxmq/foxmqtest"
)

func TestOnlyTheFirstBidAndItsRepetitionWin(t *testing.T) {
	addr := foxmqtest.Start(t, 1).Addr(0)
	for _, attempt := range []struct{ id, want string }{{"1", "won"}, {"2", "lost"}, {"1", "won"}} {
		if got, err := bid(addr, "ann", attempt.id); got != attempt.want || err != nil {
			t.Errorf("%+v: %q, %v", attempt, got, err)
		}
	}
}
