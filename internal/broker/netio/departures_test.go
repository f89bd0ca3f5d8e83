package netio

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/util/fair"
)

func TestDepartures(t *testing.T) {
	const crowd = 20 * departureBatch
	for name, c := range map[string]struct {
		then    func(ctx context.Context, stop func(), d *Departures)
		crowded bool // most of the crowd still waits afterwards
	}{
		"a crowd waits": {func(context.Context, func(), *Departures) {}, true},
		"another user passes it": {
			func(ctx context.Context, _ func(), d *Departures) { d.Wait(ctx, fair.Key{User: 2}, 0) }, true,
		},
		"a stop ends the pauses": {func(ctx context.Context, stop func(), d *Departures) {
			stop()
			d.Wait(ctx, fair.Key{User: 2}, 0)
		}, false},
		"a long wait ends the pauses": {func(ctx context.Context, _ func(), d *Departures) {
			d.line.Acquire(ctx, fair.Key{User: 2}, 1)
			time.Sleep(departureDelay)
			d.line.Release(1)
		}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			d := NewDepartures()
			var leaving sync.WaitGroup
			defer leaving.Wait()
			for i := range uint64(crowd) {
				leaving.Go(func() { d.Wait(ctx, fair.Key{User: 1, Client: i}, 0) })
			}
			synctest.Wait()
			c.then(ctx, stop, d)
			if synctest.Wait(); d.line.Waiting() > crowd/2 != c.crowded {
				t.Errorf("%s: %d of %d wait", name, d.line.Waiting(), crowd)
			}
		})
	}
}

func TestClaimsCountAsDepartures(t *testing.T) {
	const clients = 4
	for claims, waiting := range map[int]int{0: 0, 1: 0, 100: clients - 1} {
		synctest.Test(t, func(t *testing.T) {
			d := NewDepartures()
			var leaving sync.WaitGroup
			defer leaving.Wait()
			for range clients {
				leaving.Go(func() { d.Wait(t.Context(), fair.Key{}, claims) })
			}
			if synctest.Wait(); d.line.Waiting() != waiting {
				t.Errorf("with %d claims each, %d clients wait; want %d", claims, d.line.Waiting(), waiting)
			}
		})
	}
}
