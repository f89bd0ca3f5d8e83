package broker

import (
	"math"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// submitter is the part of the broker that has submitted a command and receives its result. It
// travels with the command as the Owner of its effect.Token.
type submitter interface {
	// applied is called on the goroutine that applies ordered commands, in the order of submission.
	// It must pass all effects to d.effects.
	applied(d *dispatcher, r *effect.Result)
}

// closeIfLost closes the connection if the state machine had no room for the pieces of one of its
// long commands, or has forbidden a command, and reports whether that was so. Without the command,
// broker and session would disagree; the next connection begins from the session. It is not for
// Connect and Publish, which can be refused.
func (c *client) closeIfLost(r *effect.Result) (lost bool) {
	if r.Outcome == effect.Forbidden {
		c.closeForbidden()
		return true
	}

	lost = r.Outcome == effect.Full
	if lost && c.close(cause.Busy) {
		c.logRefusal("connection closed: the cluster has no room for more long commands in transit", zap.Skip())
	}
	return lost
}

// unanswered receives the result of a command that may be long, and needs no answer.
type unanswered struct{ client *client }

func (u *unanswered) applied(d *dispatcher, r *effect.Result) {
	d.effects(r, r.Effects)
	u.client.closeIfLost(r)
	d.indexGroups(u.client)
}

func (pub *publisher) applied(d *dispatcher, r *effect.Result) {
	d.effects(r, r.Effects)
	pub.done(d, r)
}

// done answers a publish, unless a newer connection has taken over the client id.
func (pub *publisher) done(d *dispatcher, r *effect.Result) {
	d.run.moveTo(pub)
	d.run.results++

	switch {
	case r.Outcome == effect.Stale:
		pub.client.noteUnanswered()
	case r.Outcome == effect.Forbidden:
		pub.client.closeForbidden()
	case r.Outcome != effect.Applied && r.Outcome != effect.Repeated:
		d.refused(pub.client, r, explanation{})
	case r.Token.Kind > 0:
		told := pub.client.explainDrop(explanation{properties: pub.client.ackPosition(r)}, r.DroppedJob)
		pub.client.outbox.acknowledge(r.Token, successCode(r), told)
		d.wakeLater(pub.client)
	}
}

// resultRun counts one publisher's consecutive results, to subtract them from publisher.unapplied
// in one step. The client's reader changes that counter on another core, so each access is slow.
type resultRun struct {
	of      *publisher // nil between two batches
	results int32
}

// moveTo reports the counted results and begins a run for pub, unless the current run is already pub's.
// With nil it only reports.
func (r *resultRun) moveTo(pub *publisher) {
	if r.of != pub && r.of != nil {
		r.of.countResults(r.results)
		r.results = 0
	}
	r.of = pub
}

func (t *trackedPublish) applied(d *dispatcher, r *effect.Result) {
	own := ownEffect(r)

	// The first effects come from timers that were due, such as wills, and not from this publish.
	d.effects(r, r.Effects[:own])
	d.earlySerial = d.waiting.remove(t)
	if t.wasPassed() {
		d.earlySerial = math.MaxUint64 // later subscriptions must not get it either
		defer d.forgetPassed(t, r.Index)
	}
	d.tracked = t
	d.effects(r, r.Effects[own:])
	d.earlySerial = 0
	d.tracked = nil
	t.traceResult(r)

	if t.expiredTooSoon(r, d.now) {
		t.refuseAfterJump(d, r.Token)
		return
	}
	if t.instructed == nil {
		reportOrdered(t, r)
		t.client.publisher.done(d, r)
		return
	}

	r = d.repeatedIfKnown(t, r)
	t.instructed.decide(r, &d.drops)
	reportOrdered(t, r)
	d.answerInstructed(t.client, t.instructed, r)
}

// repeatedIfKnown returns the result of a repetition if a publish has found no room, but repeats one
// that took effect. Without room for its fragments, the state machine never sees their ID.
func (d *dispatcher) repeatedIfKnown(t *trackedPublish, r *effect.Result) *effect.Result {
	in := t.instructed
	if r.Outcome != effect.Full || in.Once == "" && in.resent == nil {
		return r
	}
	first := d.machine.FirstAnswer(t.client.routes.name, &in.Instructions, in.resent)
	if first == nil {
		return r
	}

	repeated := *r
	repeated.Outcome = effect.Repeated
	repeated.Answer = first
	return &repeated
}

// releaser receives the results of a client's Release commands (PUBREL).
type releaser client

// applied sends PUBCOMP for a PUBREL that the cluster has ordered, and frees its packet identifier.
func (rel *releaser) applied(d *dispatcher, r *effect.Result) {
	d.effects(r, r.Effects)
	if r.Outcome == effect.Stale {
		return
	}

	rel.outbox.complete(r.Token.PacketID, r.Outcome != effect.Unknown)
	rel.outbox.wake()
}

// applied handles the result of one chunk of a SUBSCRIBE's or UNSUBSCRIBE's filters (each chunk is
// one command), and sends SUBACK or UNSUBACK after the last chunk. The effects that follow the
// Subscribed effect are the retained messages for the chunk's subscriptions.
func (r *request) applied(d *dispatcher, result *effect.Result) {
	d.requestOrdered(r)
	r.lost = r.lost || r.client.closeIfLost(result)
	if r.lost {
		d.effects(result, result.Effects)
		return
	}

	decided := max(indexOf(result.Effects, effect.Subscribed), indexOf(result.Effects, effect.Unsubscribed))
	chunk := r.undecided
	paused := indexOf(result.Effects, effect.Paused) >= 0

	last := false
	if result.Outcome == effect.Stale {
		r.client.noteUnanswered()
	} else {
		r.unapplied--
		last = r.unapplied == 0
	}

	// The writer may send retained messages as soon as they are queued.
	answersFirst := last && decided >= 0 && !r.isUnsubscribe

	if decided < 0 {
		d.effects(result, result.Effects)
	} else {
		d.effects(result, result.Effects[:decided])
		codes := result.Effects[decided].Codes
		r.beginSnapshots()
		r.decided(codes)
		r.describeQueues(d.machine, codes)
		r.indexReplicated(codes)
		if answersFirst {
			r.answer()
		} else {
			r.holdMessages()
		}

		d.replay = true
		d.replayed = r.early
		d.lazy = r.lazyReplay(codes, result.Index)
		if paused || r.early != nil || r.client.queuesWholeBatch(result.Effects[decided+1:]) {
			d.lazy = nil
		}
		d.effects(result, result.Effects[decided+1:])
		if paused {
			d.keepEarlyReplay(r, result.Index)
			r.client.outbox.push(new(pausedMark(result.Index)))
			d.wakeLater(r.client)
		}
	}

	if last {
		if r.hasReturned() {
			d.withholdReturned(r.client)
		}
		if !answersFirst {
			r.answer()
		}
		r.finish(d)
	}

	if d.skipped {
		r.client.outbox.push(new(d.lazy.mark()))
		d.wakeLater(r.client)
	}
	if decided >= 0 {
		d.awaitReplay(r, chunk[:len(chunk)-len(r.undecided)], paused)
	}

	d.replay = false
	d.replayed = nil
	d.lazy = nil
	d.skipped = false
}

// finish starts what has waited until the request was applied and answered.
func (r *request) finish(d *dispatcher) {
	d.replaySystemAll(r)
	r.recheckSecondary()
	r.recheck()

	r.client.publisher.snapshots.Add(-r.kept)
	r.client.publisher.caughtUp.Raise()
	if r.from != nil {
		r.client.startHistoryReader()
	}
}

func (w *endWaiter) applied(d *dispatcher, r *effect.Result) {
	d.effects(r, r.Effects)
	w.ordered.Raise()
}

func indexOf(effects []effect.Effect, kind effect.Kind) int {
	return slices.IndexFunc(effects, func(e effect.Effect) bool { return e.Kind == kind })
}

// ownEffect returns the index of the first effect that the publish itself has caused. Earlier
// effects come from timers, such as those of wills.
func ownEffect(r *effect.Result) int {
	if r.Outcome != effect.Applied || r.Timer != 0 {
		return len(r.Effects)
	}

	for i := len(r.Effects) - 1; i >= 0; i-- {
		e := &r.Effects[i]

		// Skip the copy of a Sparkplug birth.
		if e.Kind == effect.Deliver && r.Answer != nil && e.Number != r.Answer.Number {
			continue
		}
		if kind := e.Kind; kind == effect.Deliver || kind == effect.Direct || kind == effect.Undeliverable {
			return i
		}
	}
	return len(r.Effects)
}

// successCode returns the reason code for a publish that was applied or repeated.
func successCode(r *effect.Result) mqtt.ReasonCode {
	own := withoutJobs(r.Effects)
	undeliverable := len(own) > 0 && own[len(own)-1].Kind == effect.Undeliverable
	if undeliverable && r.Outcome == effect.Applied && r.Timer == 0 {
		return mqtt.NoMatchingSubscribers
	}
	return mqtt.Success
}
