package broker

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// With Config.StallDispatchPass, bridges pass on what they receive at QoS 0, as clients do. What a
// bridge reports as overtaken is not delivered on this node, since it would come after newer messages.

// PassOn delivers a bridge's message at QoS 0 to this node's subscribers, in place of ordering it. The
// argument from is the bridge's client id.
func (b *Broker) PassOn(from string, m command.Message) {
	m.Properties = slices.Concat(withoutUnordered(m.Properties), unorderedProperty)
	b.giveExpiry(&m)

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
	last := b.lastStall.Load()
	return b.config.State.Stalled() || last != 0 && last > b.elapsed()-int64(ago)
}

// OrderImports is Order for a bridge that passes messages on. When an Import is applied, the apply
// goroutine asks overtaken whether newer messages may have been passed on. If so, this node's subscribers
// do not get it.
func (b *Broker) OrderImports(
	ctx context.Context, from fair.Key, overtaken func(command.Command) bool, imports ...command.Command,
) ([]effect.Outcome, error) {
	call := b.newCall(from, nil)
	call.overtaken = overtaken
	return call.Order(ctx, imports...)
}

// waitingImport owns the token of a command of OrderImports.
type waitingImport struct {
	call *adminCall
	cmd  command.Command
}

func (call *adminCall) tokenOf(cmd command.Command) effect.Token {
	if call.overtaken == nil {
		return effect.Token{Owner: call}
	}
	return effect.Token{Owner: &waitingImport{call: call, cmd: cmd}}
}

func (w *waitingImport) applied(d *dispatcher, r *effect.Result) {
	if w.call.overtaken(w.cmd) {
		d.effectsAsPassed(r)
	} else {
		d.effects(r, r.Effects)
	}
	w.call.finish(r)
}

// effectsAsPassed is dispatcher.effects for a command that is overtaken. It treats a message at QoS 0
// that is not retained as passed on.
func (d *dispatcher) effectsAsPassed(r *effect.Result) {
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
