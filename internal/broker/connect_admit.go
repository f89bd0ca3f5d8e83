package broker

import (
	"cmp"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// orderConnect submits the CONNECT and waits until it is applied. Only then do all nodes count the
// client as connected.
func (h *handshake) orderConnect(p *mqtt.Connect) error {
	c := h.client
	h.awaitEarlyAttempts()
	if h.ctx.Err() != nil {
		return errRefused
	}

	h.awaitOldConnection()
	if p.ClientID != "" && !c.broker.config.Alone() && h.provisional == nil {
		h.awaitElsewhere()
	}

	timeout := time.After(c.broker.config.ConnectTimeout)
	cmd := &h.command
	cmd.Connection = c.number
	cmd.ClientID = c.id
	cmd.Clean = h.clean
	cmd.Expiry = c.expiry
	h.yields = p.UserProperties.Get(mqtt.YieldProperty) == "1"
	if h.provisional != nil {
		return h.admitProvisionally(p, cmd)
	}
	h.describeClient(h.admission)

	order := func() error {
		h.reviewOldWill()
		if h.ctx.Err() != nil {
			return errRefused // a later attempt may have passed this one
		}
		h.hasty = c.source.HasInput()
		if p.ClientID != "" && c.broker.supports(level.LateConnects) {
			cmd.Mark = h.markOf(h.admission)
			cmd.Mark.Gone = h.lookForHangUp()
		}
		h.submitConnect(cmd)
		return h.awaitAdmission(cmd, timeout)
	}
	if h.needsTurn() {
		return h.inTurn(timeout, order)
	}
	return order()
}

// describeClient sets the fields of the CONNECT that depend on the machine level.
func (h *handshake) describeClient(a *admission) {
	c, cmd := h.client, &a.command
	cmd.Yields = a.yields && c.broker.supports(level.Yields)
	cmd.Bound = c.broker.config.BindClientIDs && c.broker.supports(level.BoundClientIDs)

	a.userOmitted = c.shownUser() != "" && !c.broker.config.NamesUsers()
	cmd.User = ""
	if !a.userOmitted {
		cmd.User = c.submittedUser()
	}
	c.addWillCheck(cmd)
}

// lookForHangUp is client.checkHangUp, without a system call for a socket that has no input.
func (h *handshake) lookForHangUp() bool {
	return (h.hasty || !h.client.source.Pollable()) && h.client.checkHangUp()
}

// errIDBound refuses a client because of Config.BindClientIDs.
var errIDBound = cause.ClientIDBound.Err("the client id belongs to another user's session")

// connectToken returns the token that identifies the client's CONNECT in the stream.
func (h *handshake) connectToken() effect.Token { return effect.Token{Owner: h} }

// submitConnect submits the CONNECT, or puts it into the backlog if the stream is full.
func (h *handshake) submitConnect(cmd *command.Connect) {
	c := h.client
	c.announced.Store(true)
	h.undecided.Store(h.admission)
	if err := c.broker.config.Stream.TrySubmit(*h.connectKey, cmd, h.connectToken()); err != nil {
		c.input.postponed = true // without a quorum, the client may publish before there is room
		c.backlog.add(postponed{
			cmd:   cmd,
			token: h.connectToken(),
			size:  messageSize(cmp.Or(cmd.Will, &command.Message{})) + cmd.WillInstructions.Size(),
		})
	}
}

func willMessage(w *mqtt.Will) *command.Message {
	return &command.Message{
		Topic:      w.Topic,
		Payload:    w.Payload,
		Properties: w.Forward,
		Expiry:     w.Expiry,
		HasExpiry:  w.HasExpiry,
		QoS:        w.QoS,
		Retain:     w.Retain,
	}
}

// awaitAdmission waits until the CONNECT is applied, or until the timeout. Without a quorum,
// clients with local (not persistent) sessions connect at once (docs/reference/semantics.md,
// "Losing the quorum"). So do those that have hung up, and wait for no answer.
func (h *handshake) awaitAdmission(cmd *command.Connect, timeout <-chan time.Time) error {
	c := h.client
	poll := time.Tick(quorumPoll)
	for h.ctx.Err() == nil && !pace.Closed(h.admitted) {
		// The messages of a client that has left must be in the stream before its next CONNECT.
		gone := cmd.Mark != nil && c.outbox.gone.Load()
		stalled := c.broker.config.State.Stalled()
		switch {
		case c.expiry == 0 && (gone && cmd.Clean || stalled) && h.startClean(cmd):
			h.hasty = true
			c.broker.admitUnordered(c, cmd, gone)
		case stalled && !gone && c.broker.admitsSessionsEarly():
			h.hasty = true
			c.broker.admitUnordered(c, cmd, false)
		}

		select {
		case <-h.admitted:
		case <-h.ctx.Done():
		case <-poll:
			h.hasty = h.hasty || c.source.HasInput()
			h.lookForHangUp()
		case <-timeout:
			if !pace.Closed(h.admitted) {
				h.timeOut()
			}
		}
	}

	// A client whose CONNACK is queued counts as connected even if it is closed at once, or its
	// will would be dropped.
	if !pace.Closed(h.admitted) {
		return errRefused
	}
	return nil
}

// timeOut refuses a client whose CONNECT was not applied within Config.ConnectTimeout.
func (h *handshake) timeOut() {
	h.client.broker.counters.ConnectTimeouts.Add(1)
	h.client.refuse(cause.NotOrdered.Err(""))
}

// startClean reports whether the CONNECT is a clean start, and changes it into one if no session is
// stored for the client. Without a quorum, CONNACK says "no session present" before the CONNECT is
// ordered, and a clean start keeps that answer true.
func (h *handshake) startClean(cmd *command.Connect) bool {
	c := h.client
	if cmd.Clean {
		return true
	}

	stored := true
	err := c.withState(func(m *replica.Machine) { stored = m.Stored(c.id) })
	if err != nil || stored {
		return false
	}

	withdrawn := c.broker.config.Stream.Withdraw(*h.connectKey, h.connectToken())
	if !withdrawn {
		return false
	}
	cmd.Clean = true
	h.submitConnect(cmd)
	return true
}

// admit connects a client. The argument stored is its persistent session, or nil if it has none.
func (d *dispatcher) admit(c *client, stored *effect.Session) {
	if d.refuseIfBarred(c) {
		return
	}

	// A later attempt that was admitted without a quorum will take over as soon as it is ordered.
	old := d.byID[c.id]
	if old != nil && old.number > c.number && old.handshake.undecided.Load() != nil && c.outbox.isConnecting() {
		c.refuse(errOutdated)
		return
	}

	resumed := d.resume(c, stored)
	if stored != nil && stored.Present {
		d.resumeUnordered(c)
	}
	admitted := c.outbox.admit(stored, resumed)
	if !admitted {
		return
	}

	if old != nil {
		old.closeTakenOver()
	}
	d.byID[c.id] = c

	if stored != nil && stored.Reads {
		c.startHistoryReader()
	}
}

// admitGone lets the reader handle what a client has sent before it hung up. The connection
// replaces no other.
func (d *dispatcher) admitGone(c *client) {
	if !d.refuseIfBarred(c) {
		c.outbox.admit(nil, nil)
	}
}

// refuseIfBarred refuses a client that was banned, or has lost its login or role, after its CONNECT
// arrived. It reports whether it did.
func (d *dispatcher) refuseIfBarred(c *client) bool {
	switch {
	case d.broker.isBanned(c):
		d.broker.counters.BannedConnects.Add(1)
		c.refuse(cause.Banned.Err(""))
	case c.standing().revoked(), c.isBarred(c.user):
		d.broker.counters.Expelled.Add(1)
		c.refuse(cause.LoginRevoked.Err(""))
	case c.hasOutdatedRole():
		c.refuse(errNewRole)
	default:
		return false
	}
	return true
}

// admitUnordered connects a client before its CONNECT is ordered, unless its client id is known to
// belong to another user. The argument gone says that the client has hung up.
func (b *Broker) admitUnordered(c *client, cmd *command.Connect, gone bool) {
	admit := func(m *replica.Machine) { b.admitWith(m, c, cmd, gone) }
	_ = b.config.State.Do(admit) // fails only if the node has stopped
}

// admitWith is admitUnordered on the apply goroutine.
func (b *Broker) admitWith(m *replica.Machine, c *client, cmd *command.Connect, gone bool) {
	if c.handshake.undecided.Load() == nil {
		return // the CONNECT has been applied meanwhile
	}

	old := b.byID[c.id]
	if m.Bars(cmd) || b.isBarredBy(cmd, old) {
		c.refuse(b.idTaken())
		return
	}

	earlier := b.conns.adoptConnectKey(c, cmd)
	stored, _ := m.ViewSession(c.id)
	c.handshake.followsWill = earlier.hasWill || stored.Will != nil || !b.config.Alone()

	switch {
	case gone:
		b.admitGone(c)
	case old != nil && old.number > c.number:
		c.refuse(errOutdated)
	case c.expiry > 0 || !cmd.Clean:
		b.admitSessionEarly(c, !cmd.Clean && !earlier.cleans && m.Stored(c.id))
	default:
		b.admit(c, nil)
	}
}
