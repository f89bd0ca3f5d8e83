package broker

import (
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/trace"
)

// followed is the token's owner of a publish that is tracked individually: because a program or a trace wants to know
// the result, or because the message was delivered to local sessions during a stall, before it was ordered
// (docs/semantics.md, "Losing the quorum").
type followed struct {
	client *client
	way    *trace.Way // nil: it is not traced

	// Guarded by program.mu.
	settled bool
	placed  placed // once settled

	// The apply goroutine's.
	serial  uint64 // of the message among those handed over; 0 is not handed over
	ordered bool   // the stream has it: too late to hand it over
}

// unorderedProperty marks a message that was delivered before it was ordered.
var unorderedProperty = mqtt.UserProperties(nil).Add("foxmq-unordered", "1")

// unordered returns the owner for a publish that is to be delivered before it is ordered, or nil if it is not.
func (u *publisher) unordered(t *replica.Token) *followed {
	c := u.client
	if !c.broker.config.StallDispatchLocal || !c.broker.config.State.Stalled() || u.publish.Message.Direct {
		return nil
	}
	f, ok := t.Owner.(*followed)
	if !ok {
		f = &followed{client: c}
		t.Owner = f
	}
	return f
}

// handOver delivers the submitted publish to this node's local sessions. Publishes that found no room in the stream
// are not delivered: they may yet be refused.
func (u *publisher) handOver(f *followed) error {
	c := u.client
	if f == nil {
		return nil
	}
	m := u.publish.Message
	u.detach(&m)
	m.QoS = 0
	m.Properties = slices.Concat(m.Properties, unorderedProperty)
	c.source.pause()
	return c.broker.config.State.Do(func(*replica.Machine) { c.broker.deliverUnordered(f, &m) })
}

// deliverUnordered is deliver for a message that is not ordered yet. Lasting sessions wait for the order.
func (d *dispatcher) deliverUnordered(f *followed, m *replica.Message) {
	if f.ordered {
		return
	}
	d.handed++
	f.serial = d.handed
	d.localOnly = true
	d.traced = trace.Publication{Message: m, From: f.client.traced(), Way: f.way}
	d.deliver(m, f.client.id, place{}, d.broker.elapsed())
	d.localOnly = false
	d.wakeAll()
}

// wasHanded reports whether the message being delivered was already delivered before it was ordered: it was if the
// subscription is older. So no receivers need to be remembered.
func (d *dispatcher) wasHanded(c *client, s subscription) bool {
	return s.handed < d.repeats && !c.lasting
}
