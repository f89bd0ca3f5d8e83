package broker

import (
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A connection can end before its CONNECT is ordered. Such CONNECTs must not fill the stream of a
// node without a quorum, so they are withdrawn, unless messages or a will depend on them.

// mustBeOrdered reports whether the CONNECT is still needed after its connection has ended. The
// argument owes says that there are messages or a will to publish.
func (h *handshake) mustBeOrdered(a *admission, owes bool) bool {
	// Without a mark, it could take over the connection that the client has made since.
	harmless := a.command.Mark != nil || a.connack.AssignedClientID != ""
	if !pace.Closed(a.admitted) || !harmless {
		return false
	}
	return owes || !h.client.broker.config.State.Stalled()
}

// reviseConnect withdraws or amends the CONNECT of a connection that has ended.
func (h *handshake) reviseConnect(publishWill bool) (withdrawn bool) {
	c := h.client
	revise := func() {
		withdrawn = h.withdraw(publishWill)
		if !withdrawn && c.unconfirmed() == nil {
			h.amend(publishWill)
		}
	}
	if c.unconfirmed() == nil {
		revise()
		return withdrawn
	}

	// The apply goroutine may confirm a provisional CONNECT at any time, which changes it.
	_ = c.withState(func(*replica.Machine) { // fails only if the node has stopped
		revise()
		if withdrawn {
			c.broker.releaseKey(c)
		}
	})
	return withdrawn
}

// withdraw takes back the CONNECT of a connection that has ended, if that is possible and loses
// nothing. It reports whether it did.
func (h *handshake) withdraw(publishWill bool) bool {
	c, a := h.client, h.undecided.Load()
	if a == nil || c.input.submitted || h.mustBeOrdered(a, publishWill && a.command.Will != nil) {
		return false
	}

	withdrawn := c.broker.config.Stream.Withdraw(*h.connectKey, h.connectToken())
	if withdrawn {
		h.decide()
	}
	return withdrawn
}

// amend notes in a waiting CONNECT that its connection has ended. A client may visit thousands of
// times during a stall, and these visits then need no round each.
func (h *handshake) amend(publishWill bool) {
	a := h.undecided.Load()
	if a == nil || a.command.Mark == nil || !a.command.AwaitsVerdict() || !pace.Closed(a.admitted) {
		return
	}

	cmd := a.afterHangUp()
	if !publishWill && cmd.AwaitsVerdict() {
		removeWill(cmd) // only the will still needs the verdict
	}
	h.client.broker.config.Stream.Amend(*h.connectKey, h.connectToken(), cmd)
}

// submitPostponed submits the CONNECT from the backlog. If the client leaves while the stream is
// full, it gives up on a CONNECT that is no longer needed.
func (h *handshake) submitPostponed(p postponed) {
	c, a := h.client, h.undecided.Load()
	err := c.broker.config.Stream.Submit(c.ctx, *h.connectKey, p.cmd, p.token)

	owes := a.command.Will != nil || c.publisher.unapplied.Load() > 0
	if err != nil && h.mustBeOrdered(a, owes) {
		err = h.submitAfterEnd(p)
	}
	if err != nil {
		c.announced.Store(false)
		h.decide()
	}
}

// submitAfterEnd waits for room for the CONNECT of a connection that has ended. Such connections may
// take half of the node's connections.
func (h *handshake) submitAfterEnd(p postponed) error {
	c, b := h.client, h.client.broker
	waiting := b.conns.ended.Add(1)
	defer b.conns.ended.Add(-1)

	if waiting > int64(c.initialLimits.MaxConnections+1)/2 {
		c.logRefusal("will or messages dropped: too many ended connections wait for room in the stream", zap.Skip())
		return errUnavailable
	}
	return b.config.Stream.Submit(b.quit, *h.connectKey, p.cmd, p.token)
}
