package broker

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Once the node has caught up, it judges each provisional admission again, also if the client has
// left. If one fails, its CONNECT is withdrawn, so that its other commands have no effect.

// followStart closes the provisional clients if the node loses its right to serve them, and confirms
// them when it has caught up.
func (b *Broker) followStart(ctx context.Context) {
	for !b.caughtUp() {
		if b.earlyAccess() == AccessRevoked {
			_ = b.config.State.Do(func(*replica.Machine) { b.closeUnconfirmed() }) // fails only if the node has stopped
		}

		select {
		case <-b.config.CaughtUp():
		case <-time.After(pace.Next(quorumPoll)):
		case <-ctx.Done():
			return
		}
	}
	_ = b.config.State.Do(b.confirmAll) // fails only if the node has stopped
}

func (d *dispatcher) closeUnconfirmed() {
	for c := range d.unconfirmed {
		c.close(cause.Stopping)
	}
}

// confirmAll judges all provisional admissions, and lets the stream go on with their commands.
func (d *dispatcher) confirmAll(m *replica.Machine) {
	clients := slices.Collect(maps.Keys(d.unconfirmed))
	for _, c := range clients {
		d.confirm(m, c)
	}
	for _, c := range clients {
		d.releaseKey(c)
	}
}

func (d *dispatcher) confirm(m *replica.Machine, c *client) {
	h, a := &c.handshake, c.handshake.undecided.Load()
	stream, key := d.broker.config.Stream, d.unconfirmed[c]

	if why := d.whyUnconfirmed(m, c, a); why != nil {
		c.expel(why)
		stream.Withdraw(key, h.connectToken()) // succeeds, since the stream has kept it
		c.endedInStream.Store(true)
		h.decide()
		return
	}

	h.completeConnect(a)
	stream.Amend(key, h.connectToken(), &a.command)
	a.provisional.confirmed.Store(true)
	if d.byID[c.id] != c {
		return
	}

	d.indexClient(c, d.broker.unordered.list())
	wrongLevel := a.provisional.byFiles && c.version == mqtt.V5 && m.Level() < level.Highest
	if wrongLevel || a.provisional.missedRetained {
		c.outbox.startHelper(func() { c.sendAway(cause.Busy, "") })
	}
}

// whyUnconfirmed returns why a node that has caught up would not have served the client, or nil.
func (d *dispatcher) whyUnconfirmed(m *replica.Machine, c *client, a *admission) *cause.Cause {
	b := d.broker
	switch {
	case !pace.Closed(a.admitted):
		return cause.Busy // it has been refused already
	case b.isBanned(c):
		return cause.Operator
	case c.standing().revoked(), c.isBarred(c.user), !c.mayStillPublish(a.provisional):
		return cause.LoginRevoked
	case b.config.Refusal != nil && b.config.Refusal(c.program != nil) != "":
		return cause.Stopping
	case a.provisional.madeClean && m.Stored(c.id):
		return cause.Busy // its next connection resumes that session
	}
	return nil
}

// mayStillPublish reports whether the client's present rules permit its will and all its messages.
func (c *client) mayStillPublish(p *provisional) bool {
	if w := c.first.will; w != nil && w.finalTopic != "" && !c.mayPublish(w.topic, w.qos, w.retain, false) {
		return false
	}

	rights := c.rights()
	for asked := range p.takePublished() {
		mayBid := asked.bid && rights.MayBid(asked.topic, asked.qos)
		if !mayBid && !c.mayPublish(asked.topic, asked.qos, asked.retain || asked.bid, asked.empty) {
			return false
		}
	}
	return true
}

// completeConnect adds to a CONNECT what depends on the cluster's level and time.
func (h *handshake) completeConnect(a *admission) {
	c, cmd := h.client, &a.command
	h.describeClient(a)
	if cmd.Mark == nil || !c.broker.supports(level.LateConnects) {
		cmd.Mark = nil
		return
	}

	cmd.Mark = h.markOf(a)
	cmd.Mark.Gone = c.ctx.Err() != nil
}
