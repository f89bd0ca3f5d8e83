package broker

import (
	"math"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/trace"
)

// With Config.StallDispatchPass, bridges pass on what they receive at QoS 0, as clients do. What was
// on its way to the stream when the stall began is not delivered on this node, since it would come
// after newer messages.

// PassOn delivers a bridge's message at QoS 0 to this node's subscribers, in place of ordering it. The
// argument from is the bridge's client id.
func (b *Broker) PassOn(from string, m command.Message) {
	m.Properties = slices.Concat(withoutUnordered(m.Properties), unorderedProperty)

	_ = b.config.State.Do(func(*replica.Machine) { // fails only if the node has stopped
		d := &b.dispatcher
		if b.config.State.Stalled() {
			d.deliverWaiting()
		}

		d.early = &earlyCopy{arrived: b.elapsed(), final: true}
		d.traced = trace.Publication{Message: &m, From: trace.Client{ID: from}}
		d.passOn(from, &m)
		d.early = nil
		d.wakeAll()
	})
}

// StalledWithin reports whether the node is stalled, or has passed messages on for that reason within
// the given time.
func (b *Broker) StalledWithin(ago time.Duration) bool {
	return b.config.State.Stalled() || b.stalledAfter(b.elapsed()-int64(ago))
}

// stalledAfter takes a value of Broker.elapsed. It is always false without Config.StallDispatchPass.
func (b *Broker) stalledAfter(at int64) bool {
	last := b.lastStall.Load()
	return last != 0 && last > at
}

// fleetingImport owns the token of an Import that a stall may overtake. An Import with a source is never
// one, since the remote system gets an acknowledgement for it.
type fleetingImport struct {
	call      *adminCall
	submitted int64 // a value of Broker.elapsed
}

// tokenOf returns the token for one command of a call.
func (b *Broker) tokenOf(call *adminCall, cmd command.Command) effect.Token {
	if in, ok := cmd.(*command.Import); ok && b.config.StallDispatchPass && in.Source == "" && in.Message.QoS == 0 {
		return effect.Token{Owner: &fleetingImport{call: call, submitted: b.elapsed()}}
	}
	return effect.Token{Owner: call}
}

func (f *fleetingImport) applied(d *dispatcher, r *effect.Result) {
	if d.broker.stalledAfter(f.submitted) {
		d.effectsAfterStall(r)
	} else {
		d.effects(r, r.Effects)
	}
	f.call.finish(r)
}

// effectsAfterStall is dispatcher.effects for a command that has waited through a stall. It treats a
// message at QoS 0 that is not retained as passed on.
func (d *dispatcher) effectsAfterStall(r *effect.Result) {
	own := ownEffect(r)
	d.effects(r, r.Effects[:own])

	if own < len(r.Effects) {
		if m := r.Effects[own].Message; m != nil && m.QoS == 0 && !m.Retain {
			d.earlySerial = math.MaxUint64
			d.tracked = &trackedPublish{early: &earlyCopy{message: *m, passed: true}}
		}
	}
	d.effects(r, r.Effects[own:])
	d.earlySerial = 0
	d.tracked = nil
}
