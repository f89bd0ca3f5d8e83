package broker

import (
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// A subscription that waits to be ordered gets its retained messages before any message is passed on
// to it. Those that the state machine sends later would replace newer values, so they are dropped.

// earlyReplay says which retained messages a request has got before it was ordered. The apply
// goroutine owns it.
type earlyReplay struct {
	filters []string
	index   uint64            // the stream's index at that time
	passed  map[string]uint64 // by topic: the index of a later one, which was passed on
}

// replayWaiting queues the retained messages of the requests that wait, unless they have them.
func (d *dispatcher) replayWaiting() {
	for r := range d.unreplayed {
		if c := r.client; d.byID[c.id] == c && !c.gapless.Load() {
			d.replayEarly(r)
		}
	}
	clear(d.unreplayed)
}

func (d *dispatcher) replayEarly(r *request) {
	c := r.client
	stored := &replay{index: d.machine.Index(), early: true}
	r.early = &earlyReplay{index: stored.index, passed: map[string]uint64{}}

	for _, s := range r.pending {
		wanted := s.always || s.ifNew && !d.machine.Subscribed(c.id, s.filter)
		if !wanted || isShared(s.filter) || d.earlySessions[c].filters[s.filter] == nil {
			continue
		}

		s.qos = 0
		stored.add(s.filter, s.subscription)
		r.early.filters = append(r.early.filters, s.filter)
		if passed := d.replayPassed(c, s.filter, s.subscription); passed != nil {
			c.outbox.push(new(passed.mark()))
		}
	}

	if len(stored.rest) > 0 {
		c.outbox.push(new(stored.mark()))
		d.wakeLater(c)
	}
}

// notePassedValue is called when a retained message that was passed on has been ordered at the index.
func (d *dispatcher) notePassedValue(name string, index uint64) {
	d.waitingFilters.Match(name, func(w waitingFilter, _ subscription) {
		for _, r := range d.earlySessions[w.client].requests {
			if r.early != nil {
				r.early.passed[name] = index
			}
		}
	})
}

// has reports whether the client has got a retained message that the state machine sends. The
// receiver may be nil.
func (e *earlyReplay) has(delivery *effect.Delivery) bool {
	if e == nil || !delivery.Retain {
		return false
	}

	name, index := delivery.Message.Topic, delivery.Position.Index
	matches := func(filter string) bool { return topic.Match(filter, name) }
	return (index <= e.index || index == e.passed[name]) && slices.ContainsFunc(e.filters, matches)
}

// keepEarlyReplay keeps what a request has got early, for the batches that follow its result.
func (d *dispatcher) keepEarlyReplay(r *request, index uint64) {
	if early := d.earlySessions[r.client]; early != nil && r.early != nil {
		early.paused[index] = r.early
	}
}

// takeEarlyReplay returns what keepEarlyReplay has kept, or nil. It forgets that with the last batch.
func (d *dispatcher) takeEarlyReplay(r *replayRequest, result *effect.Result) *earlyReplay {
	early := d.earlySessions[r.client]
	if early == nil {
		return nil
	}

	got := early.paused[r.index]
	if indexOf(result.Effects, effect.Paused) < 0 {
		delete(early.paused, r.index)
	}
	return got
}
