package bridge

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// slowStream orders each command after the next of its delays, and then at once.
type slowStream struct {
	Stream
	delays []time.Duration
}

func (s *slowStream) Order(context.Context, fair.Key, ...replica.Command) ([]replica.Outcome, error) {
	if len(s.delays) > 0 {
		time.Sleep(s.delays[0])
		s.delays = s.delays[1:]
	}
	return []replica.Outcome{replica.Applied}, nil
}

func TestOwnerThatLagsByMoreThanItsLeaseGivesUp(t *testing.T) {
	const late = 6 * time.Second
	spec := replica.BridgeSpec{
		Name: "b", Config: `bridge = [{ name = "b", in = [{ from = "a" }], redis.server = "localhost" }]`,
	}
	for _, c := range []struct {
		delays []time.Duration
		want   error
	}{{[]time.Duration{late, late}, errSlow}, {[]time.Duration{time.Minute, 0, late, 0}, nil}} {
		synctest.Test(t, func(t *testing.T) {
			b := &Bridges{cfg: Config{
				NodeTimeout: 10 * time.Second, Stream: &slowStream{delays: c.delays}, Log: zap.NewNop(),
			}}
			claimed := replica.Bridge{BridgeSpec: spec, Term: 7}
			b.view.Store(&replica.Bridges{All: []replica.Bridge{claimed}})
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			if err := b.newRunner(&claimed).newOwner(&claimed, time.Now()).renew(ctx); !errors.Is(err, c.want) {
				t.Errorf("delays %v: %v", c.delays, err)
			}
		})
	}
}
