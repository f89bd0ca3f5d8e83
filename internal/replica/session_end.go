package replica

import (
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

func (m *Machine) end(s *session, e *End, res *Result) Outcome {
	if e.Failed {
		m.failOldestJobs(s, e.Unsent, false)
	} else if e.Interrupted {
		m.keepJobs(s)
	}
	m.endConnection(s, Ended, res)
	if e.HasExpiry && s.persistent {
		s.expiry = e.Expiry
	}
	if e.HasUnsent {
		s.queue.withdraw(e.Unsent)
	}
	m.afterDisconnect(s, e.PublishWill, res)
	m.noteClosure(e, res)
	return Applied
}

// endConnections ends all connections of the nodes, by ascending number, and then publishes
// their wills. It ends all of them first, so that no message is sent to a connection that is
// about to end.
func (m *Machine) endConnections(nodes []*node, res *Result) {
	var ended []*session
	for _, n := range nodes {
		ended = slices.Grow(ended, len(n.connections))
		for _, number := range slices.Sorted(maps.Keys(n.connections)) {
			ended = append(ended, n.connections[number])
		}
	}

	groups := map[*group]struct{}{}
	res.Effects = slices.Grow(res.Effects, len(ended))
	for _, s := range ended {
		m.keepJobs(s)
		m.detachConnection(s, Ended, res)
		m.groups.eachMembership(s, func(g *group, _ *storedSubscription) { groups[g] = struct{}{} })
	}
	for g := range groups { // once per shared subscription, as removing members one by one takes quadratic time
		m.meter.count(len(g.online), stepPrice)
		g.online = shrunk(slices.DeleteFunc(g.online, func(h *storedSubscription) bool { return !h.session.connected }))
	}

	limit := m.Price() + timerBudget
	for _, s := range ended {
		if m.hasBudgets() && m.Price() >= limit || m.tooLongAlone() {
			m.settleLater(s, m.time, m.lagFor(s))
		} else {
			m.afterDisconnect(s, true, res)
		}
	}
}

// endConnection removes the session's connection, marks the session offline in its shared
// subscriptions (groups), and adds an effect of the given kind.
func (m *Machine) endConnection(s *session, kind Kind, res *Result) {
	m.detachConnection(s, kind, res)
	m.groups.eachMembership(s, (*group).markOffline)
}

// detachConnection removes the session's connection and adds an effect of the given kind. The
// caller updates the shared subscriptions.
func (m *Machine) detachConnection(s *session, kind Kind, res *Result) {
	// The will must not overwrite what the client has published later, as a visitor. A delayed will
	// is cancelled by the visit itself [MQTT-3.1.3-9].
	passed := s.attempts.isPassed() || kind == Superseded && s.attempts.hasLaterVisitor()
	delayed := min(s.willDelay, s.expiry) > 0
	if passed && (s.attempts.overwritten || delayed) {
		m.clearWill(s)
	}

	m.endLateMessages(s)
	delete(m.node(s.conn.Node).connections, s.conn.Number)
	s.connected = false
	if m.level >= level.LastSeen {
		s.leftAt = m.Time()
	}

	m.sessions.indexPresence(s)
	m.lapseClaims(s)
	m.stopParking(s.bookmark)
	m.chargeConnection(s, -1)
	m.updateWorkers(s)
	res.effect(kind, s)
}

// afterDisconnect settles a session whose connection has just ended. The will is discarded unless
// publishWill is true.
func (m *Machine) afterDisconnect(s *session, publishWill bool, res *Result) {
	if !publishWill {
		m.clearWill(s)
	}
	m.settle(s, m.startFor(s), res)
}

// settle starts the timers of a session whose connection has ended at the given time, or ends the
// session if its expiry is 0.
func (m *Machine) settle(s *session, since int64, res *Result) {
	m.changes.touch(s)
	if s.expiry == 0 {
		m.endSession(s, res)
		return
	}
	m.endOwnership(s, UntilConnection)
	m.reassignShared(s, res)
	switch {
	case s.will == nil:
	case s.willDelay == 0:
		m.publishWill(s, res)
	default:
		s.willAt = timer{session: s, at: after(since, min(s.willDelay, s.expiry)), urgent: true}
		m.sessions.startTimer(&s.willAt)
	}
	if s.expiry == Never {
		return
	}

	urgent := s.shares() || m.ownerships.has(s, UntilSession)
	s.endAt = timer{session: s, at: after(since, s.expiry), ends: true, urgent: urgent}
	m.sessions.startTimer(&s.endAt)
}

// endSession ends a disconnected session. If its will was not published yet, it is published
// now [MQTT-3.1.2-8].
func (m *Machine) endSession(s *session, res *Result) {
	m.meter.count(1+int(s.pages), recordPrice)

	m.loseSessionBacklog(s)
	for _, filter := range slices.Sorted(maps.Keys(s.subscriptions)) {
		m.removeSubscription(s, filter)
	}
	m.leaveQueues(s)
	s.expiry = 0
	m.reassignShared(s, res)
	m.loseQueue(s)
	m.clearQueue(&s.queue)
	s.endAt.stop()
	for _, p := range s.unreleased {
		m.changes.drop(p)
	}
	delete(m.sessions.byClient, s.client)
	m.changes.drop(s)
	m.depart(s)
	m.publishWill(s, res)
	m.endOwnership(s, UntilConnection)
	m.endOwnership(s, UntilSession)
	m.chargeSession(s, -1)
}

// publishWill sends a session's will, if there is one.
func (m *Machine) publishWill(s *session, res *Result) {
	s.willAt.stop()
	if s.will != nil {
		m.changes.touch(s)
		m.sendWill(s, res)
	}
}

// sendWill takes the will from a session or visitor, and publishes it or follows its instructions.
func (m *Machine) sendWill(s *session, res *Result) {
	will, in := s.will, s.willInstructions
	forbidden := m.awaitsReview(s) && m.forbidsWill(s)
	m.clearWill(s)
	if forbidden {
		return
	}

	will.Sender = m.senderOf(s)
	if in != nil && m.unmet(s, in.If, will) != nil {
		m.counts.ConditionsFailed++
		return
	}
	if in == nil || in.Timer == nil {
		before := len(res.Effects)
		m.publishUnattended(s, will, in != nil, res)
		if m.observer.WillSent != nil && len(res.Effects) > before {
			m.observer.WillSent(SentWill{s.client, will})
		}
	} else if outcome, _ := m.followTimer(s, in.Timer, will); outcome != Applied {
		m.lose(loss.TimerDropped, s.owner(), 1)
	}
}

// publishUnattended publishes a will or a delayed message. If a limit keeps it from being retained,
// it is still delivered, because its client cannot be sent an error. But if the argument
// conditional is true (a will with instructions), it is dropped unless it deletes an older value.
func (m *Machine) publishUnattended(s *session, msg *Message, conditional bool, res *Result) {
	msg = m.withLag(s, msg)

	if msg.Direct {
		if to, b := m.sendDirect(s, msg, res); to != nil {
			m.loseOverflow(to, b, 0)
		}
		return
	}
	if msg.Retain && !m.retain(s, msg, 0) {
		m.lose(loss.RetainedFull, s.owner(), 1)
		removed := m.removeOutdated(s, msg.Topic)
		if conditional && !removed {
			// Nothing has changed, so the same condition would also hold for the next message, and
			// both would be delivered.
			return
		}
	}
	m.deliver(s, msg, res)
}

// Disconnect closes a client's connection on any node. It is an operator's command. The outcome is
// Unknown if the client is not connected. The client may connect again, unless it is banned.
type Disconnect struct {
	ClientID string
	// EndSession also deletes the client's session, even if the client is not connected. It exists
	// from level.EndSessions on.
	EndSession bool
}

// Append implements Command.
func (c *Disconnect) Append(dst []byte) []byte {
	dst = append(dst, kindDisconnect)
	dst = appendString(dst, c.ClientID)
	if c.EndSession {
		return append(dst, 1)
	}
	return dst
}

func (d *decoder) disconnect() *Disconnect {
	d.require(level.Disconnects)

	c := &Disconnect{ClientID: string(d.clientID())}
	if len(d.Rest) > 0 && d.level >= level.EndSessions {
		c.EndSession = true
		flags := d.Byte()
		d.check(flags == 1, "unknown flags")
	}
	return c
}

// apply ends the client's connection as if its node had died, so the will is published.
func (c *Disconnect) apply(m *Machine, res *Result) Outcome {
	s := m.sessions.byClient[c.ClientID]
	if s == nil || !s.connected && !c.EndSession {
		return Unknown
	}
	if s.connected {
		m.eraseKeys(s) // or a leader that the operator wants to depose would lead again at once
		m.endConnection(s, Dismissed, res)
	}
	if c.EndSession {
		s.expiry = 0
	}
	m.afterDisconnect(s, true, res)
	return Applied
}
