package replica

import (
	"cmp"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
)

// The state machine cannot read the history. For a persistent session it only keeps a position, the
// bookmark. The client's node reads the messages and submits them in Recall commands, one batch at
// a time. They are queued like new messages, so QoS and takeover work as usual. A faulty member
// could submit false messages, so other nodes check them (Unfinished.Unchecked).
//
// The stream grows while a Recall is being ordered, so Recalls alone never catch up. Near the end
// of the stream the state machine therefore buffers ("parks") new messages, and sends them when the
// Recalls have reached the first parked message. From then on the subscriptions get new messages
// directly. If the session's queue fills up, they go back to reading the history.

// Limits on parked messages in bytes, for one session and for all. If a session exceeds one, or the
// part of the total that its user may use, its parked messages are dropped, and it reads them from
// the history later.
const (
	maxParked      = 8 << 20
	maxParkedTotal = 64 << 20
)

// recaller identifies the node that has submitted a Recall. Its number is not enough, since the node
// that replaces a faulty member gets the same one, and the numbers of followers go round.
type recaller struct {
	node int
	era  uint64 // for a member, how often the members had changed; for a follower, the index of its Admit
}

// formerCluster stands for any node of the cluster that Resettle has taken the state from.
var formerCluster = recaller{era: math.MaxUint64}

// recallerOf returns the node that a session is connected to.
func (m *Machine) recallerOf(s *session) recaller {
	if f := m.followers.byNumber[s.conn.Node]; f != nil {
		return recaller{f.number, f.admitted}
	}
	return recaller{s.conn.Node, m.meta.switches}
}

// bookmark is a persistent session's position in the history.
type bookmark struct {
	record.State
	session *session

	// Subscriptions that read the history; they are not in sessions.filters, so they get no new
	// messages directly.
	reading Reading

	live    []string // filters of the subscriptions that have caught up
	version uint64   // index of the last change of the subscriptions
	parks   uint64   // the index from which messages are parked; 0 if parking is off
	parked  []command.Past
	bytes   int // total size of the parked messages

	implicit bool           // the client has not asked for the history; see history_backlog.go
	short    *command.Start // if not nil, all subscriptions read from here, and the field reading is empty
}

// parking holds the bookmarks for which new messages are being parked.
type parking struct {
	step    *step.Step
	filters topic.Trie[*bookmark, struct{}]
	bytes   int
}

// Reading returns the subscriptions of a persistent session that read the history, and
// their version.
func (m *Machine) Reading(client string) (r Reading, version uint64) {
	if s := m.sessions.byClient[client]; s != nil && s.bookmark != nil {
		return s.bookmark.expanded(), s.bookmark.version
	}
	return nil, 0
}

func (sub *storedSubscription) behind(from command.Start) Behind {
	return Behind{sub.view(), sub.id, from}
}

// grantFrom creates a subscription that begins in the history, and returns its reason code. An
// existing subscription keeps its position.
func (m *Machine) grantFrom(s *session, want *command.Subscription, id uint32, from command.Start) mqtt.ReasonCode {
	if s.subscriptions[want.Filter] == nil {
		reading, _ := m.Reading(s.client)
		if s.bookmark != nil && len(reading)+len(s.bookmark.live) == MaxBehind ||
			!m.sessions.maySubscribe(s, want.Filter) {
			m.step.CountRefusal(&m.step.Counts.SubscriptionsRefused)
			return mqtt.QuotaExceeded
		}
		m.parking.setReading(s, reading.With(Behind{Subscription: *want, From: from}))
	}
	if s.hasBacklog() { // this client must be told of gaps
		s.bookmark.implicit = false
		m.parking.setReading(s, s.bookmark.reading)
	}
	m.setSubscription(s, want.Filter, optionsOf(want, id))
	return mqtt.ReasonCode(want.QoS)
}

// updateBookmark copies a subscription's new options to the bookmark, and reports whether the
// subscription reads the history.
func (all *parking) updateBookmark(h *storedSubscription) bool {
	b := h.session.bookmark
	if b == nil || b.reading.Find(h.filter) < 0 {
		return false
	}
	all.setReading(h.session, b.reading.With(h.behind(command.Start{})))
	return true
}

// stopReading removes a subscription from the bookmark, if it is in it.
func (m *Machine) stopReading(h *storedSubscription) {
	m.sessions.expandBookmark(h.session)
	if b := h.session.bookmark; b != nil && (b.reading.Find(h.filter) >= 0 || slices.Contains(b.live, h.filter)) {
		b.live = slices.DeleteFunc(b.live, func(filter string) bool { return filter == h.filter })
		m.parking.setReading(h.session, b.reading.Without(h.filter))
	}
}

// fallBehind checks whether the queue has room for a new delivery. If not, the subscriptions that
// had caught up go back to reading the history. It reports whether the session will read this
// message from the history. A session without a bookmark gets an implicit one.
func (m *Machine) fallBehind(s *session, p *pending) (later bool) {
	switch {
	case p.qos == 0:
		return false
	case s.bookmark == nil:
		stays := !m.yieldsRoom(s) && m.fits(s, p.body, p.ownBytes())
		if !stays && m.Price() >= timerBudget && inHistory(p.body.message.Topic) && s.hasHistoryFilter() {
			m.sessions.addShortBookmark(s)
			return true
		}
		if stays || !m.sessions.addImplicitBookmark(s) {
			return false
		}
	case len(s.bookmark.live) == 0 || m.fits(s, p.body, p.ownBytes()):
		return false
	}

	b := s.bookmark
	reading := slices.Clone(b.reading)
	for _, filter := range b.live {
		later = later || topic.Match(filter, p.body.message.Topic)
		m.sessions.filters.Unsubscribe(filter, s)
		now := command.Start{Index: m.step.Index, Number: m.step.Messages}
		reading = append(reading, s.subscriptions[filter].behind(now))
	}
	b.live = nil
	m.parking.setReading(s, reading)
	return later
}

// setReading replaces the list of the session's subscriptions that read the history. A bookmark
// without any subscription is removed.
func (all *parking) setReading(s *session, r Reading) {
	all.stopParking(s.bookmark)
	if len(r) == 0 && len(s.bookmark.live) == 0 {
		all.step.Changes.Drop(s.bookmark)
		s.bookmark = nil
		return
	}
	if s.bookmark == nil {
		s.bookmark = &bookmark{session: s}
	}
	s.bookmark.reading, s.bookmark.version = r, all.step.Index
	all.step.Changes.Touch(s.bookmark)
}

func (m *Machine) recall(s *session, r *command.Recall, res *effect.Result) effect.Outcome {
	b := s.bookmark
	switch {
	case r.To.Index > m.step.Index:
		return effect.Invalid
	case b == nil || len(b.reading) == 0 || b.version != r.Version:
		return effect.Stale
	}
	m.step.Changes.Touch(b)
	m.step.Meter.CountRehash(b.bytes + int(min(s.subscriptionBytes, 1<<30)))

	var by *recaller
	if m.step.Level >= level.OwnRecalls {
		by = new(m.recallerOf(s))
	}
	if !m.sendPast(b, r.Messages, by, res) {
		return effect.Applied
	}
	switch b.reading = b.reading.Moved(r.To); {
	case b.parks == 0 && r.Near && b.reading.Begun(m):
		m.parking.startParking(b, m.step.Index+1)
	case b.parks > 0 && r.To.Index >= b.parks && m.sendPast(b, b.parked, nil, res):
		for _, one := range b.reading {
			m.sessions.filters.Subscribe(one.Filter, s, s.subscriptions[one.Filter].subscriptionOptions)
			if !b.implicit {
				b.live = append(b.live, one.Filter)
			}
		}
		m.parking.setReading(s, nil)
	}
	return effect.Applied
}

// sendPast sends the messages that match the bookmark's subscriptions, and reports whether all of
// them fit into the queue. The argument by becomes their body.recalledBy.
func (m *Machine) sendPast(b *bookmark, messages []command.Past, by *recaller, res *effect.Result) bool {
	s := b.session
	for i := range messages {
		m.step.Meter.Count(len(b.reading)*messages[i].Cost()/8, limit.BytePrice)
		d, ok := b.reading.Match(s.client, &messages[i], m.corrections.List())
		if !ok {
			continue
		}
		p := m.pendingOf(&d)
		p.body.recalledBy = by

		switch {
		case p.qos == 0 || m.fits(s, p.body, p.ownBytes()):
			m.send(s, p, res)
		case b.implicit && m.waiting.neverFits(&p):
			m.step.Counts.QueueRefused++
			m.step.Lose(loss.ClusterFull, s.owner(), 1)
		default:
			b.reading = b.reading.Moved(messages[i].Start())
			return false
		}
	}
	return true
}

// pendingOf prepares a result of Reading.Match for a session's queue.
func (m *Machine) pendingOf(d *effect.Delivery) pending {
	return pending{
		body:   m.newBody(d.Message, d.Time, d.Position),
		via:    newVia("", d.IDs),
		qos:    d.QoS,
		retain: d.Retain,
		order:  d.Order,
		sender: d.Sender,
	}
}

// resettleRecalled forgets which nodes have recalled a session's deliveries. The new cluster still
// checks them if it has their history. The records of earlier levels cannot say that.
func (all *sessions) resettleRecalled(s *session) {
	var by *recaller
	if all.step.Level >= level.Trust {
		by = new(formerCluster)
	}

	for _, p := range s.queue.from(0) {
		if p.body.recalledBy != nil {
			p.body.recalledBy = by
			all.step.Changes.Touch(p.body)
		}
	}
}

func (all *parking) startParking(b *bookmark, from uint64) {
	b.parks = from
	for _, one := range b.reading {
		all.step.Meter.CountFilter(one.Filter)
		all.filters.Subscribe(one.Filter, b, struct{}{})
	}
}

// stopParking drops the messages that a bookmark has parked. The bookmark may be nil.
func (all *parking) stopParking(b *bookmark) {
	if b == nil || b.parks == 0 {
		return
	}
	for _, one := range b.reading {
		all.filters.Unsubscribe(one.Filter, b)
	}
	all.bytes -= b.bytes
	b.session.account.Parked -= b.bytes
	b.parks = 0
	b.parked = nil
	b.bytes = 0
	all.step.Changes.Touch(b)
}

// park parks a new message for each bookmark that matches it, starting with the oldest session.
func (m *Machine) park(from *publisher, msg *command.Message) {
	var matched []*bookmark
	m.parking.filters.Match(msg.Topic, func(b *bookmark, _ struct{}) { matched = append(matched, b) })
	m.step.Meter.Count(len(matched), limit.DeliveryPrice)
	slices.SortFunc(matched, func(a, b *bookmark) int { return cmp.Compare(a.session.createdAt, b.session.createdAt) })
	for _, b := range slices.Compact(matched) {
		m.step.Meter.CountRehash(b.bytes)
		msg = msg.Keep()
		p := command.Past{Position: m.step.Position(), Time: m.step.Time, ClientID: from.client, Message: msg}
		admitted := m.step.Level < level.Shares ||
			limit.BytePool(maxParkedTotal, m.parking.bytes).Admits(int64(b.session.account.Parked), int64(p.Cost()))
		m.step.Changes.Touch(b)
		if !admitted || !m.parkedFits(&p) || !m.parking.add(b, p) {
			m.parking.stopParking(b)
		}
	}
}

// add parks a message, and reports whether that is within the limits.
func (all *parking) add(b *bookmark, p command.Past) bool {
	b.parked, b.bytes, all.bytes = append(b.parked, p), b.bytes+p.Cost(), all.bytes+p.Cost()
	b.session.account.Parked += p.Cost()
	return b.bytes <= maxParked && all.bytes <= maxParkedTotal
}
