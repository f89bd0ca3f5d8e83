package bridge

import (
	"slices"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica"
)

// A bridge can skip the messages of an outage: all of them (Traits.Clean), or those at QoS 0
// (Traits.DropsQoS0). A message is from an outage unless it was ordered during the present
// connection. That includes those which were in flight when a connection broke, and all that a
// former owner has left.

// noteConnection records that the bridge has just connected.
func (o *owner) noteConnection() {
	if !o.plan.Traits.Clean && !o.plan.Traits.DropsQoS0 {
		return
	}

	// The history may lag behind the machine, and would let the outage's last messages pass.
	_ = o.cfg.Node.Do(func(m *replica.Machine) { // fails only if the node has stopped
		o.connectedFrom.Store(m.Index() + 1)
	})
}

func (o *owner) precedesConnection(r *connector.Record) bool {
	from := o.connectedFrom.Load()
	return from == 0 || r.ID.Index < from
}

// perishable reports whether Traits.DropsQoS0 applies to a record. A clean bridge keeps no QoS.
func (o *owner) perishable(r *connector.Record) bool {
	return o.plan.Traits.DropsQoS0 && !r.Resent && (r.QoS == 0 || o.plan.Traits.Clean)
}

// fromOutage reports whether the bridge skips a record because of an outage. It leaves retained
// messages to outdatedValues.
func (o *owner) fromOutage(r *connector.Record) bool {
	if o.perishable(r) {
		return !r.WasRetained && o.precedesConnection(r)
	}
	return o.plan.Traits.Clean && !r.Retain && !r.Resent && o.precedesConnection(r)
}

// outdatedValues returns the perishable retained messages of an outage that are not their topic's
// value any more. The remote system needs the present state, but not the steps that led to it.
func (o *owner) outdatedValues(batch []*connector.Record) map[*connector.Record]bool {
	mayBeOutdated := func(r *connector.Record) bool {
		return o.perishable(r) && r.WasRetained && o.precedesConnection(r)
	}
	if !slices.ContainsFunc(batch, mayBeOutdated) {
		return nil
	}

	outdated := map[*connector.Record]bool{}
	_ = o.cfg.Node.Do(func(m *replica.Machine) { // fails only if the node has stopped
		for _, r := range batch {
			if mayBeOutdated(r) && !isPresentValue(m, r) {
				outdated[r] = true
			}
		}
	})
	return outdated
}

// isPresentValue reports whether a retained message, which may be a deletion, still holds.
func isPresentValue(m *replica.Machine, r *connector.Record) bool {
	value, found := m.RetainedFrom(r.Topic, r.Topic)
	if !found || value.Message.Topic != r.Topic {
		return len(r.Payload) == 0
	}
	return value.Index == r.ID.Index
}
