package bridge

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica"
)

const (
	defaultLease = 5 * time.Second // if nodes never declare each other dead
	mostLate     = 2               // one late renewal is normal after a time without a quorum
	idleStride   = 1024            // indexes without a record after which the place is ordered anyway
)

var (
	errDeposed = errors.New("the other members have declared this node dead")
	errSlow    = errors.New("this node's commands take longer to be ordered than its lease lasts; raise --node-timeout")
	errChanged = errors.New("the bridge was changed or removed")
	errPaused  = errors.New("the bridge is paused")
)

// owner runs a bridge for one term.
type owner struct {
	*runner
	term    uint64
	client  string // the client ID of what the bridge publishes
	lease   time.Duration
	renewed atomic.Pointer[time.Time] // when the last command that kept the term was submitted
	window  *window
	problem trouble // why messages do not pass
	partial troubles
	aside   aside

	// These belong to the goroutine that connects and sends.
	redial    backoff
	batchSize int
	evidence  evidence
	ahead     ahead
	notBefore time.Time // the other side has asked for no traffic until then
}

func (r *runner) newOwner(s *replica.Bridge, claimed time.Time) *owner {
	retry := backoff{least: r.plan.RetryMin.Duration(), most: r.plan.RetryMax.Duration()}
	o := &owner{
		runner: r, term: s.Term, client: replica.BridgeClient(s.Name), lease: cmp.Or(r.cfg.NodeTimeout/2, defaultLease),
		window: newWindow(s.Place, retry, r.plan.Traits.Commits), redial: retry, batchSize: *r.plan.BatchSize,
		partial: troubles{causes: map[string]string{}},
	}
	o.renewed.Store(&claimed)
	return o
}

// leased reports whether this node may send. It asks the wall clock too, since the monotonic one stops while a machine is suspended.
func (o *owner) leased() bool {
	at := *o.renewed.Load()
	return time.Since(at) < o.lease && time.Since(at.Round(0)) < o.lease && o.state().Term == o.term
}

// run works until the term is over or ctx ends, and then yields the bridge. It returns why the term ended, unless ctx did.
func (o *owner) run(ctx, alive context.Context) error {
	group, working := errgroup.WithContext(ctx)
	group.Go(func() error { return o.renew(working) })
	group.Go(func() error { return o.connect(working, alive) })
	group.Go(func() error { o.watchAside(working); return nil })
	if o.spec.Sends {
		group.Go(func() error { return o.read(working) })
		group.Go(func() error { o.count(working); return nil })
	}
	err := group.Wait()
	yielding, cancel := context.WithTimeout(alive, grace)
	defer cancel()
	place, _ := o.window.progress()
	o.steer(yielding, replica.SteerBridge{Action: replica.Yield, Term: o.term, Index: place})
	return err
}

// renew orders the bridge's place when records have been finished or the lease is due. That the place has moved is not enough:
// each Advance is an index itself. A node that lags by more than the lease could never send, so it gives the bridge up.
func (o *owner) renew(ctx context.Context) error {
	var reported uint64
	late := 0 // renewals in a row that came after their own lease had ended
	for sleep(ctx, tick) {
		s := o.state()
		if s.Term != o.term {
			return errDeposed
		}
		o.window.skip(connector.Place{Index: s.Place})
		place, finished := o.window.progress()
		moved := place > s.Place && (finished > reported || o.farApart(s.Place, place))
		if now := time.Now(); moved || now.Sub(*o.renewed.Load()) > o.lease/4 {
			if reported = finished; o.steer(ctx, replica.SteerBridge{Action: replica.Advance, Term: o.term, Index: place}) {
				o.renewed.Store(&now)
				if late++; o.leased() {
					late = 0
				}
			}
		}
		if late == mostLate {
			return errSlow
		}
	}
	return nil
}

// farApart reports whether the place must be ordered although no record was finished. Other traffic would otherwise count as backlog,
// and take a bridge that has nothing to send to its limit.
func (o *owner) farApart(ordered, reached uint64) bool {
	return reached-ordered > idleStride || o.cfg.History.Bytes(ordered)-o.cfg.History.Bytes(reached) > o.plan.Limit.Bytes()/16
}

// connect keeps a connection to the other side. It returns an error if this node has lost a secret.
func (o *owner) connect(ctx, alive context.Context) error {
	for await(ctx, func() bool { return o.leased() && !o.state().Paused && time.Now().After(o.notBefore) }) {
		current, stop := o.whileSecretsStay(ctx)
		dial, err := o.plan.Load(o.cfg.Cluster, o.cfg.SecretsDir, note{o})
		if err != nil {
			stop()
			return err
		}
		conn, err := dial(ctx, o.leased)
		if err == nil {
			err = o.exchange(current, alive, conn)
			conn.Close()
		}
		stop()
		if ctx.Err() == nil && !errors.Is(err, errPaused) {
			o.report(err)
			o.heed(err)
			due := time.Now().Add(o.redial.next())
			await(ctx, func() bool { return time.Now().After(due) || o.state().Paused })
		}
	}
	return nil
}

// exchange sends and receives until the connection fails, the bridge is paused or ctx ends. What is under way then may still finish,
// so that it is not repeated.
func (o *owner) exchange(ctx, alive context.Context, conn connector.Conn) error {
	var receiving sync.WaitGroup
	defer receiving.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	finishing, cancel := linger(ctx, alive)
	defer cancel()
	in := &inbox{owner: o}
	if len(o.plan.In) > 0 || o.plan.Traits.Replies {
		receiving.Go(func() { fail(conn.Receive(finishing, in)) })
	}
	fail(o.send(ctx, finishing, conn))
	in.close()
	sleep(finishing, tick) // for the last acknowledgements
	return context.Cause(ctx)
}

// report records why messages do not pass, or with nil that they do.
func (o *owner) report(err error) {
	switch {
	case !o.problem.set(err):
	case err != nil:
		o.log.Warn("bridge is failing; retrying", zap.Error(err))
	default:
		o.log.Info("bridge works again")
	}
}

// note is the bridge's side.Note.
type note struct{ *owner }

// Get implements side.Note.
func (n note) Get() string { return n.state().Note }

// Set implements side.Note.
func (n note) Set(ctx context.Context, text string) error {
	if !n.steer(ctx, replica.SteerBridge{Action: replica.Remember, Term: n.term, Note: text}) {
		return cmp.Or(ctx.Err(), errDeposed)
	}
	return nil
}
