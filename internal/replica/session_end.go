package replica

import (
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/container"
)

func (m *Machine) end(s *session, e *command.End, res *effect.Result) effect.Outcome {
	if e.Failed {
		m.failOldestJobs(s, e.Unsent, false)
	} else if e.Interrupted {
		m.work.keepJobs(s)
	}
	m.endConnection(s, effect.Ended, res)
	if e.HasExpiry && s.persistent {
		s.expiry = e.Expiry
	}
	if e.HasUnsent {
		s.queue.withdraw(e.Unsent)
	}
	m.afterDisconnect(s, e.PublishWill, res)
	m.claims.NoteClosure(e, res)
	return effect.Applied
}

// endConnections ends all connections of the nodes, by ascending number, and then publishes
// their wills. It ends all of them first, so that no message is sent to a connection that is
// about to end.
func (m *Machine) endConnections(nodes []*node, res *effect.Result) {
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
		m.work.keepJobs(s)
		m.detachConnection(s, effect.Ended, res)
		m.groups.eachMembership(s, func(g *group, _ *storedSubscription) { groups[g] = struct{}{} })
	}
	for g := range groups { // once per shared subscription, as removing members one by one takes quadratic time
		m.step.Meter.Count(len(g.online), limit.StepPrice)
		offline := func(h *storedSubscription) bool { return !h.session.connected }
		g.online = container.Shrunk(slices.DeleteFunc(g.online, offline))
	}

	limit := m.Price() + timerBudget
	spent := func() bool { return m.budgets.enforced() && m.Price() >= limit || m.tooLongAlone() }
	for _, s := range ended {
		m.followKeys(s, spent, res)
	}
	for _, s := range ended {
		if spent() {
			m.sessions.settleLater(s, m.step.SessionTime(), m.lagFor(&s.publisher))
		} else {
			m.afterDisconnect(s, true, res)
		}
	}
}

// endConnection removes the session's connection, marks the session offline in its shared
// subscriptions (groups), and adds an effect of the given kind.
func (m *Machine) endConnection(s *session, kind effect.Kind, res *effect.Result) {
	m.detachConnection(s, kind, res)
	m.groups.eachMembership(s, (*group).markOffline)
}

// detachConnection removes the session's connection and adds an effect of the given kind. The
// caller updates the shared subscriptions.
func (m *Machine) detachConnection(s *session, kind effect.Kind, res *effect.Result) {
	// The will must not overwrite what the client has published later, as a visitor. A delayed will
	// is cancelled by the visit itself [MQTT-3.1.3-9].
	passed := s.attempts.isPassed() || kind == effect.Superseded && s.attempts.hasLaterVisitor()
	delayed := min(s.willDelay, s.expiry) > 0
	if passed && (s.attempts.overwritten || delayed) {
		m.sessions.clearWill(&s.willOwner)
	}

	m.endLateMessages(s)
	delete(m.node(s.conn.Node).connections, s.conn.Number)
	s.connected = false
	if m.step.Level >= level.LastSeen {
		s.leftAt = m.Time()
	}

	m.sessions.indexPresence(s)
	m.claims.Lapse(s.conn)
	m.parking.stopParking(s.bookmark)
	m.sessions.chargeConnection(s, -1)
	m.updateWorkers(s)
	s.addEffect(kind, res)
}

// isEnding reports whether a session has lost its connection, and does not outlive that.
func (s *session) isEnding() bool { return !s.connected && s.expiry == 0 }

// afterDisconnect settles a session whose connection has just ended. The will is discarded unless
// publishWill is true.
func (m *Machine) afterDisconnect(s *session, publishWill bool, res *effect.Result) {
	if !publishWill {
		m.sessions.clearWill(&s.willOwner)
	}
	m.settle(s, m.step.SessionTime(), m.lagFor(&s.publisher), res)
}

// settle starts the timers of a session whose connection has ended at the given time and with the
// given lag, or ends the session if its expiry is 0.
func (m *Machine) settle(s *session, since int64, lag byte, res *effect.Result) {
	m.step.Changes.Touch(s)
	if s.expiry == 0 {
		m.endSession(s, res)
		return
	}
	m.ownerships.end(s, command.UntilConnection)
	m.reassignShared(s, res)
	if s.yields {
		m.groups.eachMembership(s, m.groups.noteHolder)
	}

	switch {
	case s.will == nil:
	case s.willDelay == 0:
		m.publishWill(s, res)
	default:
		at := intervalEnd(&m.step, since, lag, min(s.willDelay, s.expiry))
		s.willAt = timer{session: s, at: at, urgent: true}
		m.sessions.startTimer(&s.willAt)
	}
	if s.expiry == command.Never {
		return
	}

	urgent := s.shares() || m.ownerships.has(s, command.UntilSession)
	s.endAt = timer{session: s, at: intervalEnd(&m.step, since, lag, s.expiry), ends: true, urgent: urgent}
	m.sessions.startTimer(&s.endAt)
}

// endSession ends a disconnected session. If its will was not published yet, it is published
// now [MQTT-3.1.2-8].
func (m *Machine) endSession(s *session, res *effect.Result) {
	m.step.Meter.Count(1+int(s.pages), limit.RecordPrice)

	m.sessions.loseSessionBacklog(s)
	for _, filter := range slices.Sorted(maps.Keys(s.subscriptions)) {
		m.removeSubscription(s, filter)
	}
	m.leaveQueues(s)
	s.expiry = 0
	m.reassignShared(s, res)
	m.loseQueue(s)
	m.waiting.clearQueue(&s.queue)
	s.endAt.stop()
	for _, p := range s.unreleased {
		m.step.Changes.Drop(p)
	}
	delete(m.sessions.byClient, s.client)
	m.step.Changes.Drop(s)
	m.depart(s)
	m.publishWill(s, res)
	m.ownerships.end(s, command.UntilConnection)
	m.ownerships.end(s, command.UntilSession)
	m.chargeSession(s, -1)
}

// publishWill sends a session's will, if there is one.
func (m *Machine) publishWill(s *session, res *effect.Result) {
	s.willAt.stop()
	if s.will != nil {
		m.step.Changes.Touch(s)
		m.sendWill(&s.willOwner, res)
	}
}

// sendWill executes the will of a session or visitor as a task of its own.
func (m *Machine) sendWill(w *willOwner, res *effect.Result) {
	outer := m.beginScheduled(TaskWill, &w.publisher)
	m.executeWill(w, res)
	m.task = outer
}

// executeWill takes the will from a session, and publishes it or follows its instructions.
func (m *Machine) executeWill(w *willOwner, res *effect.Result) {
	will, in := w.will, w.willInstructions
	forbidden := m.trust.awaitsReview(&w.publisher) && m.forbidsWill(w)
	m.sessions.clearWill(w)
	if forbidden {
		return
	}

	will.Sender = w.senderAt(m.step.Level)
	if in != nil && m.unmet(&w.publisher, in.If, will) != nil {
		m.step.Counts.ConditionsFailed++
		return
	}
	if in == nil || in.Timer == nil {
		before := len(res.Effects)
		m.publishUnattended(&w.publisher, will, in != nil, res)
		if m.observer.WillSent != nil && len(res.Effects) > before {
			m.observer.WillSent(SentWill{w.client, will})
		}
	} else if !m.delayWill(w, in.Timer, will) {
		m.step.Lose(loss.TimersFull, w.owner(), 1)
	}
}

// publishUnattended publishes a will or a delayed message. If a limit keeps it from being retained,
// it is still delivered, because its client cannot be sent an error. But if the argument
// conditional is true (a will with instructions), it is dropped unless it deletes an older value.
func (m *Machine) publishUnattended(from *publisher, msg *command.Message, conditional bool, res *effect.Result) {
	msg = m.withLag(from, msg)

	if msg.Direct {
		if to, b := m.sendDirect(from, msg, res); to != nil {
			m.step.Lose(m.whyFull(to, b, 0), to.owner(), 1)
		}
		return
	}
	if msg.Retain && !m.retain(from, msg, 0) {
		m.step.Lose(loss.RetainedFull, from.owner(), 1)
		removed := m.removeOutdated(from, msg.Topic)
		if conditional && !removed {
			// Nothing has changed, so the same condition would also hold for the next message, and
			// both would be delivered.
			return
		}
	}
	m.deliver(from, msg, res)
}

// disconnect ends the client's connection as if its node had died, so the will is published.
func (m *Machine) disconnect(c *command.Disconnect, res *effect.Result) effect.Outcome {
	s := m.sessions.byClient[c.ClientID]
	if s == nil || !s.connected && !c.EndSession {
		return effect.Unknown
	}
	if s.connected {
		m.claims.EraseKeys(s.conn) // or a leader that the operator wants to depose would lead again at once
		m.endConnection(s, effect.Dismissed, res)
	}
	if c.EndSession {
		s.expiry = 0
	}
	m.afterDisconnect(s, true, res)
	return effect.Applied
}

// delayWill sets or cancels the timer that a will asks for, and reports whether there was room.
func (m *Machine) delayWill(w *willOwner, timer *command.Timer, will *command.Message) bool {
	outcome, _ := m.timers.Follow(m.timerClient(&w.publisher, false), timer, will)
	return outcome == effect.Applied
}
