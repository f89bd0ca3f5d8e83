package bridge

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// If no other record can be a suspect's witness, the bridge sends the last delivered one again, as a
// "probe". If there is none, or it keeps failing too, only the records behind the suspect are left.
// A "look-ahead" tries those one by one. If one passes, the remote system may just have recovered,
// so those before it are tried again. They become dead letters if all of them keep failing.
// Otherwise the one that has passed is sent again in its turn. Its first copy was then out of
// order. So this is the last resort, and only for denials: a remote system that always closes or
// hangs is taken to be down.
const (
	// quickRepeats is how often one record serves as a probe before it does so once in retry-max.
	quickRepeats = 256

	// A look-ahead begins when nothing has passed for lookAheadAfter, or for lookAheadSoon if there
	// is no probe.
	lookAheadAfter = 5 * time.Minute
	lookAheadSoon  = 10 * time.Second
	// lookAheadPause times the duration of a look-ahead passes before the next one.
	lookAheadPause = 100
	// firstLookAhead is how many records a look-ahead tries. For an MQTT broker it doubles each time.
	firstLookAhead = 7
)

// sendsWitnesses reports whether the remote system may get a record twice, or out of turn. Without
// room for a dead letter, that would be in vain.
func (o *owner) sendsWitnesses() bool {
	return o.plan.Kafka == nil && !o.plan.Traits.Commits && o.deadLetters.hasRoom()
}

// sendWitness sends one record for a suspect's sake, and returns its outcome.
func (o *owner) sendWitness(
	ctx context.Context, conn connector.Conn, r connector.Record, s *suspicion,
) (outcome, err error) {
	if !o.proofBy(&r).covers(s) {
		r.QoS = 1
	}
	outcomes, err := conn.Send(ctx, []connector.Record{r}, connector.RecordID{})
	o.delayIfAsked(outcomes[0])

	// A server that refuses a duplicate, as with HTTP 409, is working too.
	o.health.setProof(noProof)
	if err == nil && connector.Finished(outcomes[0]) {
		o.health.setProof(o.proofBy(&r))
	}
	return outcomes[0], err
}

// sendProbe sends a probe if a suspect needs one.
func (o *owner) sendProbe(ctx context.Context, conn connector.Conn) error {
	h := &o.health
	if o.plan.Traits.Clean || h.last != nil && o.perishable(h.last) {
		h.last = nil // it may be an old command
	}
	if h.last == nil || !o.sendsWitnesses() {
		return nil
	}

	// A suspect that holds up nothing is not worth many duplicates, or that of an old message.
	cheap := h.repeats < maxStrikes && time.Since(h.last.Time) < recentPeriod
	s := o.window.lacksWitness(h.freshProof(time.Now()), cheap)
	if s == nil {
		return nil
	}

	// Short trials never wait, or a busy forbidden topic would fill the window and stop all others.
	if !s.inRun && h.repeats >= quickRepeats && time.Since(h.lastDelivery) < o.plan.RetryMax.Duration() {
		return nil
	}

	probe, fresh := o.aged(new(*h.last)) // a copy, since the window may still hold the record
	if !fresh || o.erased(h.last) {
		h.last = nil
		return nil
	}

	// Another publisher may have retained a newer value there since.
	if o.plan.MQTT != nil {
		probe.Retain = false
	}

	_, err := o.sendWitness(ctx, conn, probe, s)
	if h.proof != noProof {
		if !s.inRun {
			h.repeats++
		}
		h.suspectTime = 0 // no other key is waiting
		h.othersUntil = time.Time{}
		return nil
	}

	// A good record has failed, so the suspects' failures prove nothing.
	h.lastOutage = time.Now()
	h.verdicts.suspend()
	o.window.endTrials()
	return err
}

// lacksWitness returns a suspect whose trial cannot go on without a probe, or nil. Unless the probe
// is cheap, other records must be waiting for that suspect.
func (w *window) lacksWitness(p proof, cheap bool) (found *suspicion) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ready() {
		return nil
	}

	for _, l := range w.lanes {
		switch s := &l.suspicion; {
		case !l.suspected() || !s.urgent:
		case l.hasLastAttempt() || p.covers(s):
			return nil
		case found != nil && found.inRun:
		case cheap || s.inRun || len(l.records) > 1 || w.bytes >= windowBytes:
			found = s
		}
	}
	return found
}

// lookAhead is the state of a bridge's look-ahead.
type lookAhead struct {
	suspect     *suspicion // nil unless one is in progress
	failed      int        // how many records have failed in a row, from the suspect on
	cause       error      // why the suspect has failed
	began, last time.Time  // its beginning and its latest answer

	passed  *connector.Record // the record that was delivered out of turn, or nil
	strikes int               // how often all records before it have failed since
}

// planLookAhead begins a look-ahead if the denial of a suspect shows that it is time for one.
func (o *owner) planLookAhead(s *suspicion) {
	h, a := &o.health, &o.ahead
	wait := lookAheadAfter
	if h.last == nil {
		wait = lookAheadSoon
	}

	stuck := !s.guilty && time.Since(s.since) >= wait && time.Since(h.lastAcknowledged) >= wait
	backoff := min(time.Since(s.since)/4, lookAheadAfter)
	rested := time.Since(a.last) >= max(wait, backoff, lookAheadPause*a.last.Sub(a.began))
	if !stuck || !rested || !o.sendsWitnesses() {
		return
	}

	*a = lookAhead{suspect: o.window.nextToLookAhead(), began: time.Now(), last: time.Now()}

	// A proxy answers 404 while its service is down, so a webhook puts only few records at risk.
	if a.suspect != nil && o.plan.MQTT == nil {
		a.suspect.lookedAhead = firstLookAhead
	}
}

// sendAhead tries the next record of the look-ahead in progress, or ends it. The suspect goes first.
func (o *owner) sendAhead(ctx context.Context, conn connector.Conn) error {
	a := &o.ahead
	s := a.suspect
	a.suspect = nil

	// After a delay, the earlier failures say nothing about the remote system's present state.
	delayed := time.Since(a.last) > patience+o.plan.RetryMin.Duration()
	hasOtherWitness := a.passed == nil && o.health.proof.covers(s)
	if delayed || a.failed > s.lookedAhead || hasOtherWitness {
		return nil
	}
	batch := o.window.takeFrom(s.record, a.failed+1)
	if batch == nil {
		return nil
	}
	outcomes := connector.Unsent(len(batch))
	defer func() { o.window.complete(time.Now(), outcomes) }()

	next := a.failed
	if batch[next] == a.passed {
		a.strikes++
		if a.strikes == maxStrikes {
			o.finishLookAhead(ctx, batch, outcomes)
			return nil
		}
		a.suspect = s
		a.failed = 0
		return nil
	}

	records, _ := o.sendable(batch[next:])
	if len(records) == 0 {
		outcomes[next] = nil
		a.suspect = s
		return nil
	}
	outcome, err := o.sendWitness(ctx, conn, records[0], s)
	a.last = time.Now()

	switch {
	case outcome == nil && next == 0:
		o.finishLookAhead(ctx, batch, outcomes)
	case outcome == nil:
		// If the look-ahead is interrupted, this record is the probe for ordinary trials.
		o.health.delivered(o.window.key(batch[next]), batch[next])
		a.suspect = s
		a.failed = 0
		a.passed = batch[next]
		a.strikes = 0
	case err != nil: // the remote system may be restarting
	case errors.Is(outcome, connector.ErrDenied), connector.Refused(outcome):
		a.suspect = s
		a.failed++
		a.cause = cmp.Or(a.cause, outcome)
	}
	return err
}

// finishLookAhead makes dead letters of the records that the last one of the batch has overtaken.
func (o *owner) finishLookAhead(ctx context.Context, batch []*connector.Record, outcomes []error) {
	last := len(batch) - 1
	outcomes[last] = nil
	o.sent.Add(1)
	o.health.delivered(o.window.key(batch[last]), batch[last])

	var refused []int
	for i := range last {
		outcomes[i] = refusalFor(o.ahead.cause)
		refused = append(refused, i)
	}
	if err := o.storeDeadLetters(ctx, batch, outcomes, refused); err != nil && ctx.Err() == nil {
		o.report(err)
	}
}

// nextToLookAhead gives the turn to the suspect that has waited longest for one, among those that
// hold up other records and were denied. It may return nil.
func (w *window) nextToLookAhead() *suspicion {
	w.mu.Lock()
	defer w.mu.Unlock()

	var next *lane
	for _, l := range w.lanes {
		s := &l.suspicion
		holdsUp := len(l.records) > 1 && l.suspected() || len(l.records) > 0 && slices.Contains(w.flight, s.record)
		if holdsUp && s.denied && (next == nil || s.lastTurn.Before(next.suspicion.lastTurn)) {
			next = l
		}
	}
	if next == nil {
		return nil
	}

	s := &next.suspicion
	s.lastTurn = time.Now()
	s.lookedAhead = max(min(2*s.lookedAhead, len(next.records)), firstLookAhead)
	return s
}

// takeFrom returns a batch of n records of one lane, beginning with its suspect. It returns nil if
// they are gone, or if a record of another key is ready, which makes a better witness.
func (w *window) takeFrom(suspect *connector.Record, n int) []*connector.Record {
	w.mu.Lock()
	defer w.mu.Unlock()

	l := w.laneOf(suspect)
	if w.ready() || len(l.records) < n || l.records[0] != suspect {
		return nil
	}
	for range n {
		w.boardFirst(l)
	}
	return w.flight
}
