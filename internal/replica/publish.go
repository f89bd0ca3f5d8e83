package replica

import (
	"cmp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/replica/step"
)

// publish executes a Publish. The publisher's session s is nil if it has none.
func (m *Machine) publish(from *publisher, s *session, p *command.Publish, res *effect.Result) effect.Outcome {
	// The client of a persistent session may resend a message at QoS 2 to any node, so the state
	// keeps its packet identifier until PUBREL.
	keepsID := p.PacketID != 0 && s != nil && s.persistent
	if keepsID && s.isUnreleased(p.PacketID) {
		return effect.Repeated
	}
	if keepsID && !m.mayAddUnreleased(s, p.PacketID) {
		return effect.Full
	}

	if p.Arrived != 0 && p.MayExpire() {
		p.DeductWaits(m.Time())
		if p.Message.Expired() && p.Link.RefuseExpired {
			return effect.Full
		}
	}

	p.Message.Sender = from.senderAt(m.step.Level)
	var outcome effect.Outcome
	if p.Instructions == nil {
		outcome = m.publishMessage(from, &p.Message, nil, res)
	} else {
		outcome = m.follow(from, s, p, res)
	}

	if !keepsID {
		return outcome
	}

	// PUBREL follows only if the client gets a successful PUBREC.
	quietlyUnmet := outcome == effect.Unmet && p.Instructions.Quiet
	if outcome == effect.Applied || outcome == effect.Repeated || quietlyUnmet {
		m.sessions.addUnreleased(s, p.PacketID)
		m.sessions.keepChecksum(s, p.PacketID, p.Checksum)
		res.KeptID = command.KeptID{Session: s.createdAt, PacketID: p.PacketID}
	}
	return outcome
}

// publishMessage retains and delivers a message, or refuses it without any effect. Its
// instructions may be nil.
func (m *Machine) publishMessage(
	from *publisher, msg *command.Message, in *command.Instructions, res *effect.Result,
) effect.Outcome {
	if msg.Direct {
		full, b := m.sendDirect(from, msg, res)
		if full != nil {
			m.accounts.Allows(m.exceedsDelivery(full, b, 0)) // counts the refusal if a share or quota caused it
			return effect.Full
		}
		return effect.Applied
	}

	if m.work.refusing.Len() > 0 && !msg.Expired() && m.refuses(msg) {
		return effect.Refused
	}
	if msg.Retain {
		msg = msg.Keep()
		if !m.retainPublished(from, msg, in) {
			return effect.Full
		}
	}

	m.work.admitted = true
	res.DroppedJob = m.deliver(from, msg, res)
	m.work.admitted = false
	return effect.Applied
}

// retainPublished retains the message of a Publish, and reports whether it is to be delivered.
func (m *Machine) retainPublished(from *publisher, msg *command.Message, in *command.Instructions) bool {
	if in != nil {
		return m.retain(from, msg, in.Until.Term)
	}
	if m.retain(from, msg, 0) {
		return true
	}

	// A client never repeats a message at QoS 0, so the older value must go (MQTT 3.1.1, 3.3.1.3).
	// A Resend has no connection, and can be repeated. The HTTP API and embedding programs get an
	// answer at any QoS.
	final := msg.QoS == 0 && from.conn.Number != 0 && !account.IsProgram(from.client)
	if !final || !m.removeOutdated(from, msg.Topic) {
		return false
	}
	m.step.Lose(loss.RetainedFull, from.owner(), 1)
	return true
}

// addPublishEffect adds a Deliver, Direct or Undeliverable effect for a message and its publisher.
func (m *Machine) addPublishEffect(kind effect.Kind, from *publisher, msg *command.Message, res *effect.Result) {
	res.Effects = append(res.Effects, effect.Effect{})
	e := &res.Effects[len(res.Effects)-1]
	e.Kind = kind
	e.Number = m.step.Messages
	e.Conn = from.conn
	e.ClientID = from.client
	e.User = from.user
	e.Message = msg
}

// matching collects the recipients of a message. Its lists are empty between messages.
type matching struct {
	meter     *step.Meter
	publisher string // client ID of the publisher
	byCluster bool   // see Effect.ByCluster

	// Number of the message being matched; a session.match with another number belongs to an
	// earlier message.
	serial uint64

	sessions  []*session
	groups    []*group
	onSession func(*session, subscriptionOptions)
	onGroup   func(*group, struct{})
}

// match combines a session's subscriptions that match the message with the given serial number.
type match struct {
	serial uint64
	qos    byte
	retain bool // one of the subscriptions has Retain As Published
	order  bool // one of the subscriptions requests the message's position
	sender bool // one of the subscriptions requests the message's sender

	recipient int32 // the session's index for Result.PackDelivery; it outlasts the message
	ids       []uint32
}

func (m *matching) init(meter *step.Meter) {
	m.meter = meter
	m.onSession = m.session
	m.onGroup = func(to *group, _ struct{}) { m.groups = append(m.groups, to) }
}

// session adds a matching subscription of a session.
func (m *matching) session(s *session, sub subscriptionOptions) {
	m.meter.Count(1, limit.RecipientPrice)

	if sub.noLocal && s.client == m.publisher && !m.byCluster { // [MQTT-3.8.3-3]
		return
	}

	merged := &s.match
	if merged.serial != m.serial {
		*merged = match{serial: m.serial, recipient: merged.recipient}
		m.sessions = append(m.sessions, s)
	}

	merged.qos = max(merged.qos, sub.qos)
	merged.retain = merged.retain || sub.retainAsPublished
	merged.order = merged.order || sub.order
	merged.sender = merged.sender || sub.sender
	if sub.id != 0 {
		merged.ids = append(merged.ids, sub.id)
	}
}

// deliver delivers a message to all subscribers. It adds a single Deliver effect for all local
// sessions, whose subscriptions each node matches itself. Then it adds a Send effect for each
// persistent session, oldest first, and for each shared subscription (group). It returns the
// first drop by a work queue.
func (m *Machine) deliver(from *publisher, msg *command.Message, res *effect.Result) effect.JobDrop {
	return m.deliverTo(&m.work.refusing, from, msg, res)
}

// deliverTo is deliver with the queues that refuse when full, or with nil if they have the message.
func (m *Machine) deliverTo(
	refusing *topic.Trie[*workQueue, struct{}], from *publisher, msg *command.Message, res *effect.Result,
) (dropped effect.JobDrop) {
	m.countMessage(msg)

	at := len(res.Effects)
	m.addPublishEffect(effect.Deliver, from, msg, res)
	if msg.Expired() {
		m.loseExpired(from, msg)
		m.step.Messages++
		return dropped
	}

	// publishMessage found room in the queues that refuse when full. Fill them before sessions use
	// up that room.
	if refusing != nil && refusing.Len() > 0 {
		dropped = m.deliverToQueues(&res.Effects[at], refusing)
	}
	if m.sessions.filters.Len() > 0 || m.groups.filters.Len() > 0 {
		m.deliverToSessions(from, res.Effects[at].Message, res)
	}
	if m.work.dropping.Len() > 0 {
		drop := m.deliverToQueues(&res.Effects[at], &m.work.dropping)
		dropped = cmp.Or(dropped, drop)
	}
	if m.parking.filters.Len() > 0 {
		m.park(from, res.Effects[at].Message)
	}

	m.step.Messages++
	return dropped
}

// deliverToSessions sends the message to persistent sessions and shared subscriptions. A session
// gets it once for all its matching ordinary subscriptions, at their highest QoS and with all
// their identifiers [MQTT-3.3.4-2] [MQTT-3.3.4-4]. A shared subscription may send the session
// another copy.
func (m *Machine) deliverToSessions(from *publisher, msg *command.Message, res *effect.Result) {
	found := &m.matching
	found.publisher = from.client
	found.serial++
	m.sessions.filters.Match(msg.Topic, found.onSession)
	m.groups.filters.Match(msg.Topic, found.onGroup)
	if len(found.sessions) == 0 && len(found.groups) == 0 {
		return
	}

	msg = msg.Keep()
	res.Effects[len(res.Effects)-1].Message = msg // the Deliver effect shares the copy
	b := m.newBody(msg, m.step.Time, m.step.Position())

	// All nodes must serve the recipients in the same order: a limit may leave room for only some.
	slices.SortFunc(found.sessions, func(a, b *session) int { return cmp.Compare(a.createdAt, b.createdAt) })
	for _, s := range found.sessions {
		if s.readsLater(msg.Topic) {
			continue
		}

		merged := &s.match
		slices.Sort(merged.ids)
		p := pending{
			body:   b,
			via:    newVia("", merged.ids),
			qos:    min(merged.qos, msg.QoS),
			retain: merged.retain && msg.Retain,
			order:  merged.order,
			sender: merged.sender,
		}

		fellBehind := (s.bookmark != nil || s.mayStartBacklog()) && m.fallBehind(s, &p)
		if fellBehind {
			m.overflow(s, res)
			if !s.hasBacklog() { // the operator wants a backlog, so it must raise no warning
				m.countUnqueued(m.whyFull(s, b, p.ownBytes()))
			}
		} else {
			m.send(s, p, res)
		}
		merged.ids = nil // the delivery owns the slice now
	}

	slices.SortFunc(found.groups, func(a, b *group) int { return strings.Compare(a.name, b.name) })
	for _, to := range found.groups {
		m.sendToGroup(to, b, res)
	}

	clear(found.sessions)
	clear(found.groups)
	found.sessions = found.sessions[:0]
	found.groups = found.groups[:0]
}

// send queues a delivery for a session if its QoS is 1 or 2, and sends it if the session
// is connected.
func (m *Machine) send(s *session, p pending, res *effect.Result) {
	if p.qos == 0 {
		m.addSend(s, 0, &p, res)
		return
	}

	p.room = m.roomFor(s, p.body, p.ownBytes())
	if p.room != noRoom {
		number := m.waiting.takeNumbers(s, 1)
		m.waiting.enqueue(s, number, p)
		m.addSend(s, number, &p, res)
		return
	}

	replaced := m.replaceOldest(s, p)
	if !replaced {
		m.loseOverflow(s, m.whyFull(s, p.body, p.ownBytes()), res)
	}
}

// addSend adds a Send effect if the session is connected.
func (m *Machine) addSend(s *session, number uint64, p *pending, res *effect.Result) {
	if !s.connected {
		return
	}
	m.step.Meter.Count(1, limit.EffectPrice)

	if m.packsSends(res) {
		d := p.delivery(number) // this one stays on the stack
		d.Crowded = m.waiting.crowded(&s.queue)
		res.PackDelivery(effect.PackedSends, s.recipient(), &s.match.recipient, d)
		return
	}

	d := p.delivery(number)
	d.Crowded = m.waiting.crowded(&s.queue)
	res.Effects = append(res.Effects, effect.Effect{Kind: effect.Send, Conn: s.conn, ClientID: s.client, Delivery: d})
}

// overflow closes the connection of a session that misses a delivery, if it has one.
func (m *Machine) overflow(s *session, res *effect.Result) {
	m.step.Meter.Count(1, limit.EffectPrice)

	switch {
	case !s.connected:
	case m.packsSends(res):
		res.PackOverflow(s.recipient(), &s.match.recipient)
	default:
		s.addEffect(effect.Overflow, res)
	}
}

// packsSends reports whether the next Send or Overflow is packed. Those that answer a Subscribe,
// Replay or Recall are not: their number is limited, and the broker treats them specially.
func (m *Machine) packsSends(res *effect.Result) bool {
	return len(res.Effects) >= m.step.LooseEffects &&
		(len(m.matching.sessions)+len(m.matching.groups) > 0 || m.groups.moving.from != nil)
}
