package broker

import (
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// submitter is the part of the broker that has submitted a command and receives its result. It
// travels with the command as the Owner of its replica.Token.
type submitter interface {
	// applied is called on the goroutine that applies ordered commands, in the order of submission.
	// It must pass all effects to d.effects.
	applied(d *dispatcher, r *replica.Result)
}

func (h *handshake) applied(d *dispatcher, r *replica.Result) {
	d.effects(r, r.Effects)

	c := h.client
	switch r.Outcome {
	case replica.Stale:
	case replica.Applied:
		made := r.Effects[indexOf(r.Effects, replica.Connected)]
		c.routes.name = made.Conn
		d.admit(c, made.Session)
	case replica.Refused:
		c.refuse(errIDBound)
	default:
		c.refuse(&mqtt.Error{Code: mqtt.QuotaExceeded})
	}
}

func (u *publisher) applied(d *dispatcher, r *replica.Result) {
	d.effects(r, r.Effects)
	u.done(d, r)
}

// done answers a publish, unless a newer connection has taken over the client id.
func (u *publisher) done(d *dispatcher, r *replica.Result) {
	d.run.moveTo(u)
	d.run.results++

	switch {
	case r.Outcome == replica.Stale:
	case r.Outcome != replica.Applied && r.Outcome != replica.Repeated:
		d.refused(u.client, r)
	case r.Token.Kind > 0:
		u.client.outbox.acknowledge(r.Token, successCode(r), explanation{properties: u.client.ackPosition(r)})
		d.wakeLater(u.client)
	}
}

// resultRun counts one publisher's consecutive results, to subtract them from publisher.unapplied
// in one step. The client's reader changes that counter on another core, so each access is slow.
type resultRun struct {
	of      *publisher // nil between two batches
	results int32
}

// moveTo reports the counted results and begins a run for u, unless the current run is already u's.
// With nil it only reports.
func (r *resultRun) moveTo(u *publisher) {
	if r.of != u && r.of != nil {
		r.of.countResults(r.results)
		r.results = 0
	}
	r.of = u
}

func (f *trackedPublish) applied(d *dispatcher, r *replica.Result) {
	f.ordered = true
	own := ownEffect(r)

	// The first effects come from timers that were due, such as wills, and not from this publish.
	d.effects(r, r.Effects[:own])
	d.earlySerial = f.serial
	d.tracked = f
	d.effects(r, r.Effects[own:])
	d.earlySerial = 0
	d.tracked = nil
	f.traceResult(r)

	if f.instructed == nil {
		reportOrdered(f, r)
		f.client.publisher.done(d, r)
		return
	}

	f.instructed.decide(r)
	reportOrdered(f, r)
	d.answerInstructed(f.client, f.instructed, r)
}

// releaser receives the results of a client's Release commands (PUBREL).
type releaser struct{ client *client }

// applied sends PUBCOMP for a PUBREL that the cluster has ordered, and frees its packet identifier.
func (s *releaser) applied(d *dispatcher, r *replica.Result) {
	d.effects(r, r.Effects)
	if r.Outcome == replica.Stale {
		return
	}

	o := &s.client.outbox
	answer := &mqtt.Pubcomp{PacketID: r.Token.PacketID}

	// Only the state machine knows a PUBLISH of an earlier connection, and only this connection
	// knows one that was not ordered.
	known := r.Outcome != replica.Unknown
	o.whileConnected(func() {
		err := o.session.Release(answer.PacketID)
		known = known || err == nil
	})
	if !known {
		d.broker.counters.UnknownAcks.Add(1)
		answer.Code = mqtt.PacketIdentifierNotFound
	}
	o.sendControl(answer)
}

// applied handles the result of one chunk of a SUBSCRIBE's or UNSUBSCRIBE's filters (each chunk is
// one command), and sends SUBACK or UNSUBACK after the last chunk. The effects that follow the
// Subscribed effect are the retained messages for the chunk's subscriptions.
func (q *request) applied(d *dispatcher, r *replica.Result) {
	decided := max(indexOf(r.Effects, replica.Subscribed), indexOf(r.Effects, replica.Unsubscribed))
	chunk := q.undecided
	paused := indexOf(r.Effects, replica.Paused) >= 0

	if decided < 0 {
		d.effects(r, r.Effects)
	} else {
		d.effects(r, r.Effects[:decided])
		codes := r.Effects[decided].Codes
		q.beginSnapshots()
		q.decided(codes)

		d.replay = true
		d.lazy = q.lazyReplay(codes, r.Index)
		if paused {
			d.lazy = nil
		}
		d.effects(r, r.Effects[decided+1:])
		if paused {
			q.client.outbox.push(new(pausedMark(r.Index)))
			d.wakeLater(q.client)
		}
	}

	if r.Outcome != replica.Stale {
		q.unapplied--
		if q.unapplied == 0 {
			q.finish(d)
		}
	}

	if d.skipped {
		q.client.outbox.push(new(d.lazy.mark()))
		d.wakeLater(q.client)
	}
	if decided >= 0 {
		d.awaitReplay(q, chunk[:len(chunk)-len(q.undecided)], paused)
	}

	d.replay = false
	d.lazy = nil
	d.skipped = false
}

// finish answers a request whose last chunk has been applied, and starts what has waited for that.
func (q *request) finish(d *dispatcher) {
	q.answer()
	d.replaySystemAll(q)
	q.recheck()

	q.client.publisher.snapshots.Add(-q.kept)
	q.client.publisher.caughtUp.Raise()
	if q.from != nil {
		q.client.startHistoryReader()
	}
}

func (g *endWaiter) applied(d *dispatcher, r *replica.Result) {
	d.effects(r, r.Effects)
	g.ordered.Raise()
}

// applied passes the result to the waiting caller. Of the result's effects, the last is the one
// that the command itself has caused.
func (o *adminCommand) applied(d *dispatcher, r *replica.Result) {
	d.effects(r, r.Effects)
	o.outcome = r.Outcome
	if r.Outcome == replica.Applied {
		o.ban = r.Effects[len(withoutJobs(r.Effects))-1].Ban
		o.at = positionOfPublish(r)
	}
	close(o.ordered)
}

func indexOf(effects []replica.Effect, kind replica.Kind) int {
	return slices.IndexFunc(effects, func(e replica.Effect) bool { return e.Kind == kind })
}

// ownEffect returns the index of the first effect that the publish itself has caused. Earlier
// effects come from timers, such as those of wills.
func ownEffect(r *replica.Result) int {
	if r.Outcome != replica.Applied || r.Timer != 0 {
		return len(r.Effects)
	}

	for i := len(r.Effects) - 1; i >= 0; i-- {
		e := &r.Effects[i]

		// Skip the copy of a Sparkplug birth.
		if e.Kind == replica.Deliver && r.Answer != nil && e.Number != r.Answer.Number {
			continue
		}
		if kind := e.Kind; kind == replica.Deliver || kind == replica.Direct || kind == replica.Undeliverable {
			return i
		}
	}
	return len(r.Effects)
}

// successCode returns the reason code for a publish that was applied or repeated.
func successCode(r *replica.Result) mqtt.ReasonCode {
	own := withoutJobs(r.Effects)
	undeliverable := len(own) > 0 && own[len(own)-1].Kind == replica.Undeliverable
	if undeliverable && r.Outcome == replica.Applied && r.Timer == 0 {
		return mqtt.NoMatchingSubscribers
	}
	return mqtt.Success
}
