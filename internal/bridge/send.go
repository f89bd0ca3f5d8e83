package bridge

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// stableAfter is how long a connection must last before the bridge counts as working. Sending may
// succeed while receiving fails.
const stableAfter = time.Second

// send sends batches until the connection fails, the bridge is paused or ctx ends. A batch in
// flight goes on until `finishing` ends.
func (o *owner) send(ctx, finishing context.Context, conn connector.Conn) error {
	if err := o.synchronize(ctx, conn); err != nil {
		return err
	}
	o.health.setProof(noProof)
	o.health.connected = time.Now()

	for await(ctx, o.leased) {
		s := o.state()
		if s.Paused {
			return errPaused
		}
		if left := time.Until(o.notBefore); left > 0 {
			pace.Sleep(ctx, min(tick, left))
			continue
		}
		o.follow(s)
		o.endRewindIfDone()

		if o.ahead.suspect != nil {
			if err := o.sendAhead(finishing, conn); err != nil {
				return err
			}
			continue
		}
		if err := o.sendProbe(finishing, conn); err != nil {
			return err
		}
		if time.Now().Before(o.notBefore) { // the answer to the probe has asked for a pause
			continue
		}

		batch := o.nextBatch(time.Now())
		if len(batch) == 0 {
			o.window.filled.Wait(ctx, min(tick, o.plan.RetryMin.Duration()))
		} else if err := o.sendGuarded(finishing, conn, batch); err != nil {
			return err
		}
		stable := time.Since(o.health.connected) > stableAfter
		if stable || len(batch) > 0 {
			o.redial.Reset()
		}
		if stable && !o.window.delayed() {
			o.report(nil)
		}
	}
	return ctx.Err()
}

// delayIfAsked pauses all traffic to the remote system if err is a connector.Wait, by which that
// system asks for a pause.
func (o *owner) delayIfAsked(err error) {
	if w, ok := errors.AsType[*connector.Wait](err); ok && w.For > time.Until(o.notBefore) {
		o.notBefore = time.Now().Add(w.For)
	}
}

// resume skips all records up to the last one that the remote system has committed, if that record
// is in this node's stream. It compares the event ID too, because indexes are reused after a
// restore, or after all machines have lost power.
func (o *owner) resume(committed connector.RecordID) {
	if e, err := o.cfg.History.Entry(committed.Index); err == nil && e.Event == committed.Event {
		committed.Number++
		o.window.skip(committed)
	}
}

// sendGuarded calls sendBatch, and names the topic of a panic if the batch has only one.
func (o *owner) sendGuarded(ctx context.Context, conn connector.Conn, batch []*connector.Record) error {
	topic := batch[0].Topic
	if slices.ContainsFunc(batch, func(r *connector.Record) bool { return r.Topic != topic }) {
		topic = ""
	}
	return o.guard(topic, func() error { return o.sendBatch(ctx, conn, batch) })
}

// sendBatch sends a batch, makes dead letters of refused records, and passes the outcomes to the
// window, which holds the unfinished records. It returns the connection's error.
func (o *owner) sendBatch(ctx context.Context, conn connector.Conn, batch []*connector.Record) error {
	// The deferred call also runs during a panic, which must finish no record.
	outcomes := connector.Unsent(len(batch))
	defer func() { o.window.complete(time.Now(), outcomes) }()
	if err := o.inspectTargets(ctx, conn, batch); err != nil {
		return err
	}

	records, inBatch := o.sendable(batch)
	clear(outcomes)
	for _, at := range inBatch {
		outcomes[at] = connector.ErrUnsent
	}
	if len(records) == 0 {
		return nil
	}

	a := attempt{began: time.Now(), alone: len(records) == 1}
	a.proof = o.health.freshProof(a.began)
	through := o.window.commitPosition(records)
	answers, err := conn.Send(ctx, records, through)
	o.noteCommit(records, answers, through)
	a.mixed = slices.Contains(answers, nil)

	shown := noProof
	denied := map[string]bool{} // by key: only its first denied record is a suspect
	var refused []int
	var failure error
	open, connErr := -1, err // open is the first record that a connection failure has left without an outcome
	for i, at := range inBatch {
		o.delayIfAsked(answers[i])
		if open < 0 && !connector.Finished(answers[i]) && (err != nil || unanswered(answers[i])) {
			open, connErr = at, cmp.Or(err, answers[i])
		}
		if key := o.window.key(batch[at]); err == nil && errors.Is(answers[i], connector.ErrDenied) && !denied[key] {
			denied[key] = true
			answers[i] = o.blameDenial(batch[at], a, answers[i])
		}

		switch outcomes[at] = answers[i]; {
		case answers[i] == nil:
			o.sent.Add(1)
			shown = max(shown, o.proofBy(batch[at]))
			o.health.delivered(o.window.key(batch[at]), batch[at])
		case connector.Refused(answers[i]):
			refused = append(refused, at)
		case err != nil || errors.Is(answers[i], connector.ErrUnsent):
			outcomes[at] = connector.ErrUnsent
		case open < 0 && o.blocksBridge(batch[at]):
			refused = append(refused, at)
		default:
			o.retried.Add(1)
			failure = answers[i]
		}
	}
	o.health.setProof(shown)

	if open >= 0 && ctx.Err() == nil && o.leased() && !errors.Is(connErr, connector.ErrLease) &&
		time.Now().After(o.notBefore) {
		outcomes[open] = o.blameBreak(batch[open], a, connErr)
		if connector.Refused(outcomes[open]) {
			refused = append(refused, open)
		}
		if err != nil && len(records) == 1 && o.plan.SQL == nil { // all rows have the same target
			err = withTarget(err, batch[open].Target)
		}
	}
	if connErr == nil {
		o.batchSize = min(2*o.batchSize, *o.plan.BatchSize)
	} else {
		o.health.setProof(noProof)
		if len(batch) > 1 { // a slow remote system may never finish a large batch in time
			o.batchSize = len(batch) / 2
		}
	}

	failure = cmp.Or(o.storeDeadLetters(ctx, batch, outcomes, refused), failure)
	if failure != nil && ctx.Err() == nil {
		o.report(failure)
	}
	return err
}

// sendable returns the records to send, with their remaining expiry interval, and their indexes in
// the batch. It leaves out committed, erased, expired and outdated records.
func (o *owner) sendable(batch []*connector.Record) (records []connector.Record, inBatch []int) {
	records, inBatch = make([]connector.Record, 0, len(batch)), make([]int, 0, len(batch))
	outdated := o.outdatedValues(batch)
	for i := range batch {
		if o.committed.has(batch[i]) || o.rewind.omits(batch[i]) {
			continue
		}
		if o.erased(batch[i]) {
			o.recordLoss(loss.MessageErased, 1)
			continue
		}

		r, fresh := o.aged(batch[i])
		if !fresh || outdated[batch[i]] {
			o.countExpired(1)
			continue
		}
		records, inBatch = append(records, r), append(inBatch, i)
	}
	return records, inBatch
}

func (o *owner) erased(r *connector.Record) bool {
	return o.cfg.History.Erased(history.MessageID{Index: r.ID.Index, Number: r.ID.Number})
}

// targetPositions maps a target (a Kafka topic or Redis stream) to its last committed record, for
// targets ahead of the bridge's position.
type targetPositions map[string]connector.RecordID

// loadTargetPositions returns a connection's positions per target, without those that are not in
// this node's stream.
func (o *owner) loadTargetPositions(conn connector.Conn) targetPositions {
	positions := targetPositions{}
	if committer, ok := conn.(connector.PartialCommitter); ok {
		maps.Copy(positions, committer.TargetPositions())
	}
	maps.DeleteFunc(positions, func(_ string, p connector.RecordID) bool {
		e, err := o.cfg.History.Entry(p.Index)
		return err != nil || e.Event != p.Event
	})
	return positions
}

// has reports whether the remote system has already committed the record.
func (p targetPositions) has(r *connector.Record) bool {
	last, ok := p[r.Target]
	return ok && !before(last, r.ID)
}

// commitPosition returns the position to commit with a batch: its last record's ID, or zero if an
// earlier record or gap remains.
func (w *window) commitPosition(batch []connector.Record) (last connector.RecordID) {
	for i := range batch {
		if before(last, batch[i].ID) {
			last = batch[i].ID
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	afterGap := len(w.gaps) > 0 && w.gaps[0].First < last.Index
	if afterGap || w.anyLane(func(l *lane) bool { return len(l.records) > 0 && before(l.records[0].ID, last) }) {
		return connector.RecordID{}
	}
	return last
}

// blocksBridge reports whether a failing record is about to stop the whole bridge. Later records
// have been delivered, but the bridge's position cannot move past this one, so the window or the
// backlog is filling up.
func (o *owner) blocksBridge(r *connector.Record) bool {
	if last := o.health.last; !o.plan.Traits.Commits || last == nil || !before(r.ID, last.ID) {
		return false
	}
	return o.window.stalled() || o.bridges.backlog(o.state()) > o.plan.Limit.Bytes()/2
}
