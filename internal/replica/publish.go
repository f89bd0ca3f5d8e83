package replica

import (
	"cmp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// publish executes a Publish of the session.
func (m *Machine) publish(s *session, p *Publish, res *Result) Outcome {
	// The client of a persistent session may resend a message at QoS 2 to any node, so the state
	// keeps its packet identifier until PUBREL.
	keepsID := p.PacketID != 0 && s.persistent
	if keepsID && s.isUnreleased(p.PacketID) {
		return Repeated
	}
	if keepsID && !m.mayAddUnreleased(s, p.PacketID) {
		return Full
	}

	if p.Arrived != 0 && p.MayExpire() {
		m.deductWaits(p)
		if p.Message.expired && p.Link.RefuseExpired {
			return Full
		}
	}

	p.Message.Sender = m.senderOf(s)
	var outcome Outcome
	if p.Instructions == nil {
		outcome = m.publishMessage(s, &p.Message, nil, res)
	} else {
		outcome = m.follow(s, p, res)
	}

	if !keepsID {
		return outcome
	}

	// PUBREL follows only if the client gets a successful PUBREC.
	quietlyUnmet := outcome == Unmet && p.Instructions.Quiet
	if outcome == Applied || outcome == Repeated || quietlyUnmet {
		m.addUnreleased(s, p.PacketID)
		m.keepChecksum(s, p.PacketID, p.Checksum)
		res.KeptID = KeptID{s.createdAt, p.PacketID}
	}
	return outcome
}

// publishMessage retains and delivers a message, or refuses it without any effect. Its
// instructions may be nil.
func (m *Machine) publishMessage(s *session, msg *Message, in *Instructions, res *Result) Outcome {
	if msg.Direct {
		full, b := m.sendDirect(s, msg, res)
		if full != nil {
			m.allows(m.exceedsDelivery(full, b, 0)) // counts the refusal if a share or quota caused it
			return Full
		}
		return Applied
	}

	if m.work.refusing.Len() > 0 && !msg.expired && m.refuses(msg) {
		return Refused
	}
	if msg.Retain {
		msg = msg.Keep()
		if !m.retainPublished(s, msg, in) {
			return Full
		}
	}

	m.work.admitted = true
	m.deliver(s, msg, res)
	m.work.admitted = false
	return Applied
}

// retainPublished retains the message of a Publish, and reports whether it is to be delivered.
func (m *Machine) retainPublished(s *session, msg *Message, in *Instructions) bool {
	if in != nil {
		return m.retain(s, msg, in.Until.Term)
	}
	if m.retain(s, msg, 0) {
		return true
	}

	// A client never repeats a message at QoS 0, so the older value must go (MQTT 3.1.1, 3.3.1.3).
	// A Resend has no connection, and can be repeated. The HTTP API and embedding programs get an
	// answer at any QoS.
	final := msg.QoS == 0 && s.conn.Number != 0 && !isProgram(s.client)
	if !final || !m.removeOutdated(s, msg.Topic) {
		return false
	}
	m.lose(loss.RetainedFull, s.owner(), 1)
	return true
}

// addPublishEffect adds a Deliver, Direct or Undeliverable effect for a message and its publisher.
func (m *Machine) addPublishEffect(kind Kind, from *session, msg *Message, res *Result) {
	res.Effects = append(res.Effects, Effect{})
	e := &res.Effects[len(res.Effects)-1]
	e.Kind = kind
	e.Number = m.messages
	e.Conn = from.conn
	e.ClientID = from.client
	e.User = from.user
	e.Message = msg
}

// matching collects the recipients of a message. Its lists are empty between messages.
type matching struct {
	meter     *meter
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

	recipient int32 // the session's last index in packedEffects.recipients; it outlasts the message
	ids       []uint32
}

func (m *matching) init(meter *meter) {
	m.meter = meter
	m.onSession = m.session
	m.onGroup = func(to *group, _ struct{}) { m.groups = append(m.groups, to) }
}

// session adds a matching subscription of a session.
func (m *matching) session(s *session, sub subscriptionOptions) {
	m.meter.count(1, recipientPrice)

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
// persistent session, oldest first, and for each shared subscription (group).
func (m *Machine) deliver(from *session, msg *Message, res *Result) {
	m.deliverTo(&m.work.refusing, from, msg, res)
}

// deliverTo is deliver with the queues that refuse when full, or with nil if they have the message.
func (m *Machine) deliverTo(refusing *topic.Trie[*workQueue, struct{}], from *session, msg *Message, res *Result) {
	m.countMessage(msg)

	at := len(res.Effects)
	m.addPublishEffect(Deliver, from, msg, res)
	if msg.expired {
		m.loseExpired(from, msg)
		m.messages++
		return
	}

	// publishMessage found room in the queues that refuse when full. Fill them before sessions use
	// up that room.
	if refusing != nil && refusing.Len() > 0 {
		m.deliverToQueues(&res.Effects[at], refusing)
	}
	if m.sessions.filters.Len() > 0 || m.groups.filters.Len() > 0 {
		m.deliverToSessions(from, res.Effects[at].Message, res)
	}
	if m.work.dropping.Len() > 0 {
		m.deliverToQueues(&res.Effects[at], &m.work.dropping)
	}
	if m.parking.filters.Len() > 0 {
		m.park(from, res.Effects[at].Message)
	}

	m.messages++
}

// deliverToSessions sends the message to persistent sessions and shared subscriptions. A session
// gets it once for all its matching ordinary subscriptions, at their highest QoS and with all
// their identifiers [MQTT-3.3.4-2] [MQTT-3.3.4-4]. A shared subscription may send the session
// another copy.
func (m *Machine) deliverToSessions(from *session, msg *Message, res *Result) {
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
	b := m.newBody(msg, m.time, m.position())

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
			if s.hasBacklog() { // the operator wants this, so it must raise no warning
				m.counts.QueueRefused--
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
func (m *Machine) send(s *session, p pending, res *Result) {
	if p.qos == 0 {
		m.addSend(s, 0, &p, res)
		return
	}

	p.room = m.roomFor(s, p.body, p.ownBytes())
	if p.room != noRoom {
		number := m.takeNumbers(s, 1)
		m.enqueue(s, number, p)
		m.addSend(s, number, &p, res)
		return
	}

	replaced := m.replaceOldest(s, p)
	if !replaced {
		m.loseOverflow(s, p.body, p.ownBytes())
		m.overflow(s, res)
	}
}

// addSend adds a Send effect if the session is connected.
func (m *Machine) addSend(s *session, number uint64, p *pending, res *Result) {
	if !s.connected {
		return
	}
	m.meter.count(1, effectPrice)

	if m.packsSends(res) {
		d := p.delivery(number) // this one stays on the stack
		d.Crowded = m.crowded(&s.queue)
		res.packDelivery(PackedSends, s, d)
		return
	}

	d := p.delivery(number)
	d.Crowded = m.crowded(&s.queue)
	res.Effects = append(res.Effects, Effect{Kind: Send, Conn: s.conn, ClientID: s.client, Delivery: d})
}

// overflow counts a delivery that exceeds a limit. If the session is connected, an Overflow effect
// closes its connection.
func (m *Machine) overflow(s *session, res *Result) {
	m.meter.count(1, effectPrice)

	m.counts.QueueRefused++
	switch {
	case !s.connected:
	case m.packsSends(res):
		res.packOverflow(s)
	default:
		res.effect(Overflow, s)
	}
}

// A direct message has the topic $to/<client id>/… and goes to one session. It has no Deliver
// effect, so no subscription, history, bridge or receipt ever sees it.
//
// The publisher's node sets Message.Direct when it checks the permission to send direct messages.
// So a message or will that was accepted below level.DirectMessages stays an ordinary message, even
// if its topic begins with $to/ and it is published after the upgrade.

// sendDirect sends a direct message. If the recipient's queue has no room, sendDirect returns the
// recipient and the message, and otherwise nil. Such a recipient is not disconnected with an
// Overflow effect, because it did not ask for the message.
func (m *Machine) sendDirect(from *session, msg *Message, res *Result) (full *session, b *body) {
	msg = msg.Keep()
	b = m.newBody(msg, m.time, m.position())
	if m.level >= level.Shares {
		b.sender = from.account
	}

	recipient := topic.Recipient(msg.Topic)
	to := m.sessions.byClient[recipient]
	if to != nil && m.hasEnded(to) {
		to = nil
	}
	if to != nil && msg.QoS > 0 && !msg.expired && !m.fits(to, b, 0) {
		m.counts.QueueRefused++
		return to, b
	}

	// A message that was retained on the topic below level.DirectMessages can still be deleted.
	if msg.Retain && len(msg.Payload) == 0 {
		m.retain(from, msg, 0)
	}

	if to == nil {
		m.counts.DirectUnknown++
		m.lose(loss.RecipientAbsent, loss.Owner{Kind: loss.Client, Name: recipient}, uint64(oneIf(msg.QoS > 0)))
		m.addPublishEffect(Undeliverable, from, msg, res)
		return nil, nil
	}

	m.counts.Direct++
	m.addPublishEffect(Direct, from, msg, res)
	if msg.expired {
		m.loseExpired(from, msg)
	} else {
		m.send(to, pending{body: b, qos: msg.QoS}, res)
	}
	return nil, nil
}

// discardDirect removes the direct messages that wait for a session, because another user
// resumes it.
func (m *Machine) discardDirect(s *session) {
	for _, p := range s.queue.where(func(p *pending) bool { return p.body.message.Direct }) {
		m.loseDelivery(loss.RecipientChanged, s, &p.pending)
		m.complete(&s.queue, p.number)
		m.counts.DirectDiscarded++
	}
	s.queue.compact()
}
