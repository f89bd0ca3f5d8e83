package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	defaultLease = 5 * time.Second // used if there is no node timeout
	retryJitter  = 0.25
	maxLate      = 2    // this many late lease renewals in a row end the term; one is normal after a loss of quorum
	idleStride   = 1024 // after this many stream indexes with nothing to send, the position is stored anyway

	// A note is stored whole with the position. For each of its bytes, the owner waits this long.
	notePause = 50 * time.Microsecond
)

var (
	errDeposed  = errors.New("the other members have declared this node dead, or it is no administrator any more")
	errChanged  = errors.New("the bridge was changed or removed")
	errPaused   = errors.New("the bridge is paused")
	errLongNote = errors.New("the bridge reads too many topics or streams; divide them among several bridges")

	errSlow = errors.New("this node's commands take longer to be ordered than its lease lasts; raise --node-timeout")

	errLapsed = errors.New(
		"the owner's lease has expired, because its commands are not ordered within half of --node-timeout")
)

// owner runs a bridge for one term: from this node's claim of the bridge until it gives the bridge
// up or loses it.
type owner struct {
	*runner
	term        uint64
	client      string // the client ID under which the bridge publishes
	lease       time.Duration
	renewed     atomic.Pointer[time.Time] // when the last successful renewal of the lease was submitted
	window      *window
	problem     problem         // the current error of the whole bridge
	partial     partialProblems // current errors that affect only single filters, topics or keys
	deadLetters deadLetterUsage
	lastUndated uint64 // see Bridges.lastUndated

	rules         string // see connector.Bridge.RulesHash
	confirmations confirmations
	noting        chan struct{} // a lock, held from reading the replicated note until a new one is ordered

	abort   context.CancelFunc // ends the term
	crashed atomic.Bool

	dialing atomic.Pointer[time.Time] // when the present attempt to connect began; nil if there is none

	// The first index after the present connection was made, or 0 without one; see outage.go.
	connectedFrom atomic.Uint64

	// Only the goroutine that connects and sends uses the following fields.
	redial    pace.Backoff
	batchSize int
	health    remoteHealth
	ahead     lookAhead
	committed targetPositions
	rewind    *rewind   // nil unless one is under way
	notBefore time.Time // the remote system has asked for no traffic until then
}

func (r *runner) newOwner(s *bridges.Bridge, claimed time.Time) *owner {
	retry := pace.Backoff{Min: r.plan.RetryMin.Duration(), Max: r.plan.RetryMax.Duration(), Jitter: retryJitter}
	o := &owner{
		runner: r, term: s.Term, client: bridges.Client(s.Name), lease: cmp.Or(r.cfg.NodeTimeout/2, defaultLease),
		window: newWindow(s.Position, retry, r.plan.Traits.Commits), redial: retry, batchSize: *r.plan.BatchSize,
		partial: partialProblems{causes: map[string]string{}},
	}
	o.lastUndated = r.bridges.lastUndated()
	o.rules = r.plan.RulesHash()
	o.confirmations.value, _ = splitNote(s.Note)
	o.noting = make(chan struct{}, 1)
	o.abort = func() {}

	// Small batches let the records before a harmful one pass, and show its topic.
	if r.crashes.recent() != "" {
		o.batchSize = 1
	}

	o.window.perKey = r.plan.Traits.Window
	o.renewed.Store(&claimed)
	return o
}

// leased reports whether the lease is valid, so this node may send. It also checks the wall clock:
// a suspend stops the monotonic one. A step of that clock only pauses the bridge until the next renewal.
func (o *owner) leased() bool {
	at := *o.renewed.Load()
	return time.Since(at) < o.lease && time.Since(at.Round(0)) < o.lease && o.state().Term == o.term
}

// run runs the bridge until the term is over or ctx ends, and returns why the term is over (nil if
// ctx has ended). Before it returns, it submits a command that gives the bridge up. That uses the
// context `alive`, which must therefore outlive ctx.
func (o *owner) run(ctx, alive context.Context) error {
	ctx, o.abort = context.WithCancel(ctx)
	defer o.abort()
	defer o.bridges.rewinds.set(o.spec.Name, 0)

	group, working := errgroup.WithContext(ctx)
	start := func(f func() error) { group.Go(func() error { return o.guard("", f) }) }
	start(func() error { return o.renew(working) })
	start(func() error { return o.connect(working, alive) })
	start(func() error { o.watchDeadLetters(working); return nil })
	if o.spec.Sends {
		start(func() error { return o.read(working) })
		start(func() error { o.count(working); return nil })
	}
	err := group.Wait()
	if o.crashed.Load() {
		err = errCrashed
	}

	yielding, cancel := context.WithTimeout(alive, grace)
	defer cancel()
	position, _ := o.window.progress()
	o.storeConfirmed(yielding, position)
	o.steer(yielding, command.SteerBridge{Action: command.Yield, Term: o.term, Index: position})
	return err
}

// renew submits Advance commands, which store the bridge's position and renew the lease. It does so
// when records have been finished or the lease is due, not whenever the position moves: each
// Advance is itself in the stream, and so moves the position again. If renewals keep taking longer
// than the lease lasts, the node could never send, so renew returns errSlow and the node gives the
// bridge up.
func (o *owner) renew(ctx context.Context) error {
	var reported uint64
	late := 0 // renewals in a row that were applied only after the lease they granted had expired
	for pace.Sleep(ctx, tick) {
		s := o.state()
		if s.Term != o.term {
			return errDeposed
		}
		o.follow(s)
		o.holdHistory()
		o.countExpired(o.window.dropOverdue(o.overdue))
		if gap := o.window.firstGap(s.Position); gap.Last > 0 {
			o.steer(ctx, command.SteerBridge{Action: command.Skip, Index: gap.Last + 1, Cause: command.Gone})
		}
		position, finished := o.window.progress()
		moved := position > s.Position && (finished > reported || o.farApart(s.Position, position))
		now := time.Now()
		waited := now.Sub(*o.renewed.Load())
		rested := !o.plan.Traits.Commits || waited > time.Duration(len(s.Note))*notePause
		if moved && rested || waited > o.lease/4 {
			reported = finished
			if o.advance(ctx, position) {
				o.renewed.Store(&now)
				late++
				if o.leased() {
					late = 0
				}
			}
		}
		if late == maxLate {
			return errSlow
		}
	}
	return nil
}

// advance stores the position and renews the lease. It reports whether that has taken effect.
func (o *owner) advance(ctx context.Context, position uint64) bool {
	return o.storeConfirmed(ctx, position) ||
		o.steer(ctx, command.SteerBridge{Action: command.Advance, Term: o.term, Index: position})
}

// farApart reports whether the stored position (ordered) is so far behind the real one (reached)
// that it must be updated although no record was finished. Otherwise messages on other topics would
// count as backlog, and bring an idle bridge to its limit.
func (o *owner) farApart(ordered, reached uint64) bool {
	// Bytes counts whole segments. The open one alone must not be enough, or each Advance would cause the next.
	passed := o.cfg.History.Bytes(ordered) - o.cfg.History.Bytes(reached)
	return reached-ordered > idleStride || passed >= max(o.room()/16, history.MaxSegment)
}

// connect keeps a connection to the remote system. It returns an error if this node can no longer
// read a secret.
func (o *owner) connect(ctx, alive context.Context) error {
	connector.WarnOfCertificates(o.cfg.SecretsDir, o.plan.Connector, o.plan.Traits.Encrypted, o.log)

	for await(ctx, func() bool { return o.leased() && !o.state().Paused && time.Now().After(o.notBefore) }) {
		current, stop := o.untilSecretsChange(ctx)
		dial, err := o.plan.Load(o.cfg.Loader, o.cfg.Cluster, o.cfg.SecretsDir, o)
		if err != nil {
			stop()
			return err
		}
		o.dialing.Store(new(time.Now()))
		conn, err := dial(ctx, o.leased)
		o.dialing.Store(nil)
		if err == nil {
			err = o.guard("", func() error {
				o.noteConnection()
				return o.exchange(current, alive, conn)
			})
			o.connectedFrom.Store(0)
			conn.Close()
		}
		stop()
		if ctx.Err() == nil && !errors.Is(err, errPaused) {
			o.report(err)
			o.delayIfAsked(err)
			if errors.Is(err, connector.ErrLease) {
				continue // the remote system has not failed, and a slow node must use each renewal at once
			}
			due := time.Now().Add(o.redial.Next())
			await(ctx, func() bool { return time.Now().After(due) || o.state().Paused })
		}
	}
	return nil
}

// exchange sends and receives until the connection fails, the bridge is paused or ctx ends. Batches
// in flight then get a grace period to finish, so that they need not be repeated.
func (o *owner) exchange(ctx, alive context.Context, conn connector.Conn) error {
	var receiving sync.WaitGroup
	defer receiving.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	finishing, cancel := withGrace(ctx, alive)
	defer cancel()
	in := &inbox{owner: o}
	if len(o.plan.In) > 0 || o.plan.Traits.Replies || o.plan.Traits.Watches {
		receive := func() error { return conn.Receive(finishing, in) }
		receiving.Go(func() { fail(o.guard("", receive)) })
	}
	fail(o.send(ctx, finishing, conn))
	in.close()
	pace.Sleep(finishing, tick) // give Receive time to acknowledge the last messages
	return context.Cause(ctx)
}

// report records why the bridge is failing; nil means that it works.
func (o *owner) report(err error) {
	if advice := tlsutil.CommonNameAdvice(err); advice != "" {
		if o.plan.MQTT != nil && o.plan.MQTT.NameCheck == nil {
			advice += ", or set name-check"
		}
		err = fmt.Errorf("%w; %s", err, advice)
	}
	o.problem.set(err, o.log, "bridge is failing; retrying", "bridge works again")
}

// Failing implements spec.Owner.
func (o *owner) Failing() bool { return o.problem.get() != "" }

// Level implements spec.Owner.
func (o *owner) Level() (current uint64) {
	_ = o.cfg.Node.Do(func(m *replica.Machine) { current = m.Level() }) // fails only if the node has stopped
	return current
}

// errNewSecrets wraps errPaused, so that the reconnection does not count as a failure.
var errNewSecrets = fmt.Errorf("%w to read its secrets again", errPaused)

// untilSecretsChange returns a context that ends when the bridge's secret or certificate files
// change. Files that are not usable yet, such as a certificate whose key has not been written, do
// not end it.
func (o *owner) untilSecretsChange(ctx context.Context) (context.Context, func()) {
	ctx, end := context.WithCancelCause(ctx)
	loaded := connector.Fingerprint(o.cfg.SecretsDir, o.plan.Connector)
	go o.supervise(ctx, func(ctx context.Context) {
		for pace.Sleep(ctx, time.Second) {
			if connector.Fingerprint(o.cfg.SecretsDir, o.plan.Connector) != loaded && o.checkFit() == nil {
				o.log.Info("bridge's secrets have changed; connecting again")
				connector.WarnOfCertificates(o.cfg.SecretsDir, o.plan.Connector, o.plan.Traits.Encrypted, o.log)
				end(errNewSecrets)
			}
		}
	})
	return ctx, func() { end(nil) }
}
