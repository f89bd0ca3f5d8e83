package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// settledAfter is how long a connection has to last until the bridge counts as working. Sending may succeed while receiving fails.
const settledAfter = time.Second

// send sends batches until the connection fails, the bridge is paused or ctx ends. A batch may take until finishing ends.
func (o *owner) send(ctx, finishing context.Context, conn connector.Conn) error {
	o.resume(conn.Committed())
	o.ahead, o.evidence.healthy = o.aheadOf(conn), false
	for connected := time.Now(); await(ctx, o.leased); {
		s := o.state()
		if s.Paused {
			return errPaused
		}
		if left := time.Until(o.notBefore); left > 0 {
			sleep(ctx, min(tick, left))
			continue
		}
		o.window.skip(connector.Place{Index: s.Place})
		if err := o.callWitness(finishing, conn); err != nil {
			return err
		}
		batch := o.nextBatch(time.Now())
		if len(batch) == 0 {
			o.window.filled.wait(ctx, min(tick, o.plan.RetryMin.Duration()))
		} else if err := o.sendBatch(finishing, conn, batch); err != nil {
			return err
		}
		settled := time.Since(connected) > settledAfter
		if settled || len(batch) > 0 {
			o.redial.reset()
		}
		if settled && !o.window.delayed() {
			o.report(nil)
		}
	}
	return ctx.Err()
}

// heed holds all traffic back if the other side asks for that.
func (o *owner) heed(err error) {
	if w, ok := errors.AsType[*connector.Wait](err); ok && w.For > time.Until(o.notBefore) {
		o.notBefore = time.Now().Add(w.For)
	}
}

// resume skips what the other side has committed. Its place counts only if it lies in this stream: indexes are given anew after
// a restore, or a power loss of all machines.
func (o *owner) resume(committed connector.Place) {
	if e, err := o.cfg.History.Entry(committed.Index); err == nil && e.Event == committed.Event {
		committed.Number++
		o.window.skip(committed)
	}
}

// sendBatch sends a batch, sets aside what is refused, and settles it. The error is that of the connection.
func (o *owner) sendBatch(ctx context.Context, conn connector.Conn, batch []*connector.Record) error {
	outcomes := make([]error, len(batch))
	defer func() { o.window.settle(time.Now(), outcomes) }()
	records, positions := o.sendable(batch)
	if len(records) == 0 {
		return nil
	}
	began := time.Now()
	answers, err := conn.Send(ctx, records, o.window.through(records))
	var refused []int
	var failure error
	open, broke := -1, err // the first record that a break has left open
	for i, at := range positions {
		o.heed(answers[i])
		if open < 0 && !connector.Settled(answers[i]) && (err != nil || unanswered(answers[i])) {
			open, broke = at, cmp.Or(err, answers[i])
		}
		switch outcomes[at] = answers[i]; {
		case answers[i] == nil:
			o.sent.Add(1)
			o.evidence.passed(o.window.key(batch[at]), batch[at])
		case connector.Refused(answers[i]):
			refused = append(refused, at)
		case err != nil || errors.Is(answers[i], connector.ErrUnsent):
			outcomes[at] = connector.ErrUnsent
		case open < 0 && o.holdsUp(batch[at]):
			refused = append(refused, at)
		default:
			o.retried.Add(1)
			failure = answers[i]
		}
	}
	if open >= 0 && ctx.Err() == nil && o.leased() && !errors.Is(broke, connector.ErrLease) && time.Now().After(o.notBefore) {
		if outcomes[open] = o.blame(batch[open], len(records) == 1, time.Since(began), broke); connector.Refused(outcomes[open]) {
			refused = append(refused, open)
		}
		if err != nil && len(records) == 1 {
			err = fmt.Errorf("%w; the message was for %.80q", err, batch[open].Target)
		}
	}
	if broke == nil {
		o.batchSize = min(2*o.batchSize, *o.plan.BatchSize)
	} else if o.evidence.healthy = false; len(batch) > 1 { // a slow side may never finish a large batch in time
		o.batchSize = len(batch) / 2
	}
	if failure = cmp.Or(o.setAside(ctx, batch, outcomes, refused), failure); failure != nil && ctx.Err() == nil {
		o.report(failure)
	}
	return err
}

// sendable returns the records to send, with the expiry interval that is left, and their positions in the batch. Brokers and
// workers get no expired messages [MQTT-3.3.2-5]. The other sides keep a record of what was published, and get all.
func (o *owner) sendable(batch []*connector.Record) (records []connector.Record, positions []int) {
	records, positions = make([]connector.Record, 0, len(batch)), make([]int, 0, len(batch))
	for i := range batch {
		r := *batch[i]
		if o.ahead.has(&r) || o.cfg.History.Erased(history.Place{Index: r.Place.Index, Number: r.Place.Number}) { // erased since it was read
			continue
		}
		if r.HasExpiry {
			waited := uint32(max(0, time.Since(r.Time)/time.Second))
			if waited > 0 && waited >= r.Expiry && (o.plan.MQTT != nil || o.plan.Traits.Replies) {
				o.expired.Add(1)
				o.cfg.Losses.Add(loss.Drop{Reason: loss.MessageExpired, Owner: loss.Owner{Kind: loss.Bridge, Name: o.spec.Name}, Count: 1}, time.Now())
				continue
			}
			r.Expiry -= min(waited, r.Expiry)
		}
		records, positions = append(records, r), append(positions, i)
	}
	return records, positions
}
