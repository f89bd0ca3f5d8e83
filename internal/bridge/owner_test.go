package bridge

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// slowStream orders each command after the next of its delays, and then at once.
type slowStream struct {
	Stream
	delays []time.Duration
}

func (s *slowStream) Order(context.Context, fair.Key, ...command.Command) ([]effect.Outcome, error) {
	if len(s.delays) > 0 {
		time.Sleep(s.delays[0])
		s.delays = s.delays[1:]
	}
	return []effect.Outcome{effect.Applied}, nil
}

func TestOwnerThatLagsByMoreThanItsLeaseGivesUp(t *testing.T) {
	const late = 6 * time.Second
	spec := command.BridgeSpec{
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
			claimed := bridges.Bridge{BridgeSpec: spec, Term: 7}
			b.view.Store(&bridges.View{All: []bridges.Bridge{claimed}})
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			if err := b.newRunner(&claimed).newOwner(&claimed, time.Now()).renew(ctx); !errors.Is(err, c.want) {
				t.Errorf("delays %v: %v", c.delays, err)
			}
		})
	}
}

// lapsingRemote is a remote system whose bridge loses its lease just before each of the first writes.
type lapsingRemote struct {
	*shakyRemote
	lapses int
}

func (r *lapsingRemote) load(connector.Settings, connector.Bridge) (connector.Dial, error) {
	return func(context.Context, connector.Lease) (connector.Conn, error) { return r, nil }, nil
}

func (r *lapsingRemote) Close() {}

func (r *lapsingRemote) Send(_ context.Context, records []connector.Record, _ connector.RecordID) ([]error, error) {
	if r.lapses == 0 {
		return make([]error, len(records)), nil
	}

	r.lapses--
	r.owner.renewed.Store(&time.Time{})
	time.AfterFunc(time.Second/2, func() { r.owner.renewed.Store(new(time.Now())) })
	return connector.Unsent(len(records)), connector.ErrLease
}

func TestLapsesOfTheLeaseCauseNoBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lapses = 20
		o, _ := ownerIn1970(t)
		remote := &lapsingRemote{shakyRemote: &shakyRemote{owner: o}, lapses: lapses}
		o.lease = time.Hour
		o.cfg.Loader = remote.load
		o.plan.In = nil
		remote.publish("a", "good")

		began := time.Now()
		go o.connect(t.Context(), t.Context())
		await(t.Context(), func() bool { return o.sent.Load() > 0 })
		if waited := time.Since(began); waited > lapses*time.Second {
			t.Errorf("%d lapses of half a second have stopped the bridge for %v", lapses, waited)
		}
	})
}

func TestABridgeOutOfRangeFailsBeforeItsFirstDialEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := ownerIn1970(t)
		o.lease = time.Hour
		o.cfg.Loader = func(connector.Settings, connector.Bridge) (connector.Dial, error) {
			return func(ctx context.Context, _ connector.Lease) (connector.Conn, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}, nil
		}
		go o.connect(t.Context(), t.Context())

		for _, want := range []bool{false, true} {
			time.Sleep(slowDial * 2 / 3)
			var s Status
			if o.describe(&s); s.Failing != want || s.FailsLocally {
				t.Errorf("failing is %v, want %v: %q", s.Failing, want, s.Problem)
			}
		}

		time.Sleep(o.lease)
		var s Status
		if o.describe(&s); !s.FailsLocally {
			t.Errorf("the remote system is blamed for %q", s.Problem)
		}
	})
}

// A remote system may be another FoxMQ, whose errors have the same texts.
func TestOnlyThisClustersErrorsAreLocal(t *testing.T) {
	o, _ := ownerIn1970(t)
	o.lease = time.Hour

	for cause, want := range map[error]bool{
		fmt.Errorf("import a message: %w", ErrMemory): true,
		errors.New("HTTP 503: " + ErrMemory.Error()):  false,
	} {
		o.report(cause)
		var s Status
		if o.describe(&s); !s.Failing || s.FailsLocally != want {
			t.Errorf("%q: FailsLocally is %v", s.Problem, s.FailsLocally)
		}
	}
}

func TestALostSessionReachesTheLog(t *testing.T) {
	o, _ := ownerIn1970(t)
	core, logs := observer.New(zap.WarnLevel)
	o.log = zap.New(core)

	load := func(_ connector.Settings, b connector.Bridge) (connector.Dial, error) {
		b.ReportLostSession()
		return nil, nil
	}
	if _, err := o.plan.Load(load, "c", t.TempDir(), o); err != nil {
		t.Fatal(err)
	}
	if logs.FilterFieldKey("remedy").Len() != 1 {
		t.Errorf("the warnings are %v", logs.All())
	}
}
