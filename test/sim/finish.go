package sim

import (
	"fmt"
	"strings"
)

const (
	// loadTime bounds, in virtual ns, how long a run may take to decide Scenario.Rounds rounds
	// while clients submit transactions (the load).
	loadTime = 300e9
	// drainRounds is the bound in the liveness invariant: every submitted transaction is ordered
	// within this many rounds after the last fault. The limit leaves time for an event to become
	// stale in a partition, and for its transactions to be submitted and ordered again.
	drainRounds = 80
	// drainTime is the same limit in virtual ns.
	drainTime = 120e9
	// safetyTime is the longest virtual time of a run in which faults never end, in ns.
	safetyTime = 60e9
	// soloRounds is the number of rounds within which an idle cluster must order a
	// single transaction.
	soloRounds = 10
	// idleTime is how long an idle cluster is watched, in virtual ns.
	idleTime = 10e9
)

// scheduleEnd ends the load and the faults once enough rounds are decided.
func (w *World) scheduleEnd() {
	w.after(10*w.sc.Delay, func() {
		enough := w.check.rounds() >= w.sc.Rounds && w.now >= startTime+w.sc.Span
		switch {
		case w.sc.Safety && (enough || w.now > startTime+safetyTime):
			w.check.done = true
		case enough:
			w.ended = true
			w.heal()
			w.repair()
			w.drain(w.check.rounds()+drainRounds, w.now+drainTime)
		case w.now > startTime+loadTime+w.sc.Outage:
			w.check.fail(Liveness, "only %d rounds were decided in time: %s", w.check.rounds(), w.describe())
		default:
			w.scheduleEnd()
		}
	})
}

// drain waits until all transactions of correct nodes have taken effect at all of them. The run
// fails after the given round or deadline.
func (w *World) drain(round uint64, deadline int64) {
	switch {
	case w.drained():
		tries := 1
		if w.sc.liars() > 0 {
			tries = 6
		}
		w.idle(tries)
	case w.check.rounds() > round || w.now > deadline:
		w.check.fail(Liveness, "transactions are still unordered after the faults ended: %s", w.describe())
	default:
		w.after(10*w.sc.Delay, func() { w.drain(round, deadline) })
	}
}

// drained reports whether all events of correct nodes are ordered. An event that a faulty member
// sent to a single node may stay there until it is too old to be ordered.
func (w *World) drained() bool {
	for _, l := range w.check.logs {
		if l.host.returns {
			return false
		}
		if l.host.crashed {
			continue
		}
		if l.host.driver.Status().Unordered > 0 && w.sc.liars() == 0 {
			return false
		}
		for _, o := range w.check.logs {
			m := o.host.index
			if !o.host.crashed &&
				(o.host.source.waiting > 0 ||
					l.host.state.sequences[m].effects != w.check.common.sequences[m].effects) {
				return false
			}
		}
	}
	return true
}

// idle checks that a cluster without load creates no events. It may need several tries, because
// events that a faulty member withheld may still arrive and wake the cluster.
func (w *World) idle(tries int) {
	made := w.check.made
	w.after(idleTime, func() {
		switch {
		case w.check.made == made && (w.solo || w.sc.liars() > 0):
			w.check.done = true
		case w.check.made == made:
			w.publish()
		case tries > 1:
			w.idle(tries - 1)
		default:
			w.check.fail(Idle, "%d events were made with nothing to order: %s", w.check.made-made, w.describe())
		}
	})
}

// publish submits a single transaction at one node of an idle cluster.
func (w *World) publish() {
	w.solo = true
	var running []*host
	w.eachHost(func(h *host) { running = append(running, h) })
	running[w.rng.IntN(len(running))].submitOne()
	w.drain(w.check.rounds()+soloRounds, w.now+drainTime)
}

// describe returns the status of each correct node as text.
func (w *World) describe() string {
	var b strings.Builder
	for _, l := range w.check.logs {
		s := l.host.driver.Status()
		fmt.Fprintf(&b, "\n  node %d: crashed %v, state %d, pending %d, ancient %d, own %d, unordered %d, ",
			l.host.index, l.host.crashed, s.State, s.Pending, s.Ancient, s.Own, s.Unordered)
		fmt.Fprintf(&b, "waiting %d, missing %d, applied %d, unanswered %d, dropped %d",
			s.Waiting, s.Missing, l.host.state.round, l.host.source.waiting, s.Dropped)
	}
	return b.String()
}
