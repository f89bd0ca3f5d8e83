package replica

import (
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/corrections"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// MaxBehind is how many subscriptions of a session may read the history at a time. In a persistent
// session, the limit also counts subscriptions that began in the history and have caught up since.
const MaxBehind = 64

// Behind is a subscription that gets its messages from the history until it has caught up.
type Behind struct {
	command.Subscription
	ID   uint32        // subscription identifier
	From command.Start // the position of the first message that the subscription has not received
}

// Reading holds the subscriptions of a session that read the history. They share one reader, so
// that their messages stay in order. A Reading is immutable.
type Reading []Behind

// Find returns the index of the subscription with the filter, or -1.
func (r Reading) Find(filter string) int {
	return slices.IndexFunc(r, func(b Behind) bool { return b.Filter == filter })
}

// With returns a copy with one more subscription. If a subscription with that filter exists, it
// gets the new options and keeps its position in the history.
func (r Reading) With(b Behind) Reading {
	if i := r.Find(b.Filter); i >= 0 {
		b.From = r[i].From
	}
	return append(r.Without(b.Filter), b)
}

// Without returns a copy without the subscription that has the given filter.
func (r Reading) Without(filter string) Reading {
	return slices.DeleteFunc(slices.Clone(r), func(b Behind) bool { return b.Filter == filter })
}

// Moved returns a copy in which no subscription reads from before the given position: earlier
// messages count as delivered.
func (r Reading) Moved(to command.Start) Reading {
	r = slices.Clone(r)
	for i := range r {
		if from := &r[i].From; to.After(*from) {
			from.Index, from.Number = to.Index, to.Number
		}
	}
	return r
}

// Begun reports whether every subscription's start has been reached: none lies after the next
// transaction or the current consensus time.
func (r Reading) Begun(m *Machine) bool {
	return !slices.ContainsFunc(r, func(b Behind) bool {
		return b.From.After(command.Start{Index: m.step.Index + 1}) || b.From.Time > m.EventTime()
	})
}

// Match returns the delivery of a message from the history, if a subscription matches it. The
// client gets one delivery for all matching subscriptions [MQTT-3.3.4-2]. The corrections must be
// known up to the message.
func (r Reading) Match(client string, p *command.Past, steps corrections.List) (d effect.Delivery, ok bool) {
	ordered := steps.Event(p.Index, p.Time+p.Gaps)
	for i := range r {
		b := &r[i]
		if b.From.After(p.Start()) || b.From.Time > ordered || b.NoLocal && p.ClientID == client ||
			!topic.Match(b.Filter, p.Message.Topic) {
			continue
		}
		ok, d.QoS = true, max(d.QoS, min(b.QoS, p.Message.QoS))
		d.Retain = d.Retain || b.RetainAsPublished && p.Message.Retain
		d.Order = d.Order || b.Order
		d.Sender = d.Sender || b.Sender
		if b.ID != 0 {
			d.IDs = append(d.IDs, b.ID)
		}
	}
	slices.Sort(d.IDs)
	d.Message = p.Message
	d.Time = p.Time
	d.Position = p.Position
	return d, ok
}
