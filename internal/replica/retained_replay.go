package replica

import (
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// A new subscription may match a million retained messages. From level.SlicedReplays on, a
// transaction sends only one batch of them and stores a cursor that records how far it got. The
// connection's node asks for the next batch when it has sent the last one.

// Limits of a batch in addition to Limits.Replay: the size of its messages, and the number of
// topics examined.
const (
	replayBytes = 1 << 20
	replaySteps = 8192
)

// batch is the remaining budget of a transaction for sending retained messages.
type batch struct {
	messages, bytes, steps int
	needsRoom              bool // see awaitsRoom
}

func (m *Machine) newBatch() batch {
	if m.step.Level < level.SlicedReplays {
		return batch{messages: math.MaxInt, bytes: math.MaxInt, steps: math.MaxInt}
	}
	return batch{messages: m.step.Limits.Replay, bytes: replayBytes, steps: replaySteps}
}

func (b *batch) spent() bool { return b.messages <= 0 || b.bytes <= 0 || b.steps <= 0 || b.needsRoom }

// startReplay sends the retained messages for a new subscription, and stores a cursor if they do
// not all fit into the batch. It replaces an unfinished replay for the same filter.
func (m *Machine) startReplay(h *storedSubscription, left *batch, res *effect.Result) {
	m.sessions.dropCursor(h)
	s := h.session
	c := &cursor{sub: h, options: h.forReplay(), index: m.step.Index, next: s.queue.next}
	c.end = c.next + uint64(m.retained.topics.Len())
	if m.replay(c, left, res) && m.mayPause(c, c.cost(), res) {
		m.sessions.addCursor(c)
		m.waiting.takeNumbers(s, c.end-s.queue.next)
	} else if c.next > s.queue.next {
		m.waiting.takeNumbers(s, c.next-s.queue.next)
	}
}

// continueReplay sends the next batch for a Subscribe.
func (m *Machine) continueReplay(s *session, r *command.Replay, res *effect.Result) effect.Outcome {
	s.addEffect(effect.Continued, res)
	left := m.newBatch()
	if len(s.cursors) > 0 {
		m.step.Meter.Count(left.messages, limit.StepPrice)
		res.Effects = slices.Grow(res.Effects, left.messages+1)
	}
	var done *cursor
	for len(s.cursors) > 0 && s.cursors[0].index == r.Index {
		c := s.cursors[0]

		// Reuse the previous cursor's spare delivery numbers: a wide gap would make the node wait
		// for acknowledgements.
		if done != nil {
			c.next = done.next
		}
		had := c.cost()
		more := m.replay(c, &left, res) && m.mayPause(c, c.cost()-had, res)
		m.sessions.chargeSubscription(s, c.cost()-had)
		if more {
			m.step.Changes.Touch(c)
			s.addEffect(effect.Paused, res)
			res.Effects[len(res.Effects)-1].NeedsRoom = left.needsRoom
			break
		}
		m.sessions.dropCursor(c.sub)
		done = c
	}
	return effect.Applied
}

// Up to fewCursors cursors of a session, of up to smallCursor bytes, are exempt from the memory bound.
const (
	fewCursors  = 16
	smallCursor = 2 * limit.LevelOverhead
)

// mayPause reports whether a new or grown cursor fits into the user's share of the memory for
// subscriptions. If not, the connection is closed with an Overflow, and the replay ends.
//
// Many clients repeat their subscriptions on each connection. If a lowered limit or the memory bound
// refused their cursors, they could never empty their queues.
func (m *Machine) mayPause(c *cursor, growth int, res *effect.Result) bool {
	s := c.sub.session
	pool := limit.BytePool(m.step.Highest(limit.SubscriptionBytes), m.sessions.subscriptionBytes)
	e := m.accounts.Exceeds(s.account, limit.PoolSubscriptionBytes, pool, growth, growth)

	cursors := len(s.cursors) + limit.OneIf(c.sub.cursor == nil)
	if e.Reason == loss.MemoryFull && cursors <= fewCursors && c.cost() <= smallCursor {
		return true
	}

	if e.Found() {
		m.loseOverflow(s, e.Reason, res)
	}
	return !e.Found()
}

// replay sends a cursor's next retained messages, sorted by topic and with the RETAIN flag
// [MQTT-3.3.1-8], and reports whether there may be more. If a limit refuses a message, the
// connection is closed and the replay ends; continuing it would close every later connection too.
func (m *Machine) replay(c *cursor, left *batch, res *effect.Result) (more bool) {
	if c.next == c.end || left.spent() {
		return c.next < c.end
	}
	s, via, refused := c.sub.session, c.options.via(""), false
	steps := left.steps
	lastSent := c.after
	c.after, more = m.retained.topics.MatchSome(m.retained.pricedSearch(), c.sub.filter, c.after,
		&left.steps, func(name string, e *retainedEntry) bool {
			if e.Index > c.index || c.options.noLocal && e.ClientID == s.client { // [MQTT-3.8.3-3]
				return true
			}
			p := pending{
				body: m.bodyOf(e), via: via, qos: min(c.options.qos, e.Message.QoS), retain: true, replayed: true,
				order: c.options.order, sender: c.options.sender,
			}
			if m.awaitsRoom(c, &p) {
				left.needsRoom = true
				return false
			}

			lastSent = name
			sent := m.sendRetained(c, p, res)
			if m.step.Level < level.SlicedReplays {
				return true
			}
			left.messages--
			left.bytes -= e.Message.Size()
			refused = !sent
			return sent && !left.spent() && c.next < c.end
		})
	if left.needsRoom {
		c.after = lastSent
	}

	steps -= left.steps
	m.step.Meter.Count(steps, limit.DeliveryPrice)
	m.step.Meter.Count(steps*len(c.sub.filter), limit.BytePrice)
	return more && !refused && c.next < c.end
}

// awaitsRoom reports whether a retained message should wait until the client has acknowledged earlier
// messages. If it were refused, a client that subscribes on each connection would never get it.
func (m *Machine) awaitsRoom(c *cursor, p *pending) bool {
	if m.step.Level < level.PacedReplays || p.qos == 0 {
		return false
	}

	s := c.sub.session
	if s.leavesQuota(p) && m.roomInCluster(s, p.body, p.ownBytes()) != noRoom {
		return false
	}

	// Only what is sent before this message can make room for it.
	if len(s.cursors) > 0 && s.cursors[0] != c {
		return true
	}
	m.countSearchForOldest(&s.queue)
	for oldest := range s.queue.from(0) {
		return oldest < c.next
	}
	return false
}

// countSearchForOldest counts the empty blocks that may precede a queue's oldest delivery. A loaded
// machine has none, so it counts the other blocks instead, which compact keeps in the majority.
func (m *Machine) countSearchForOldest(q *queue) {
	blocks := len(q.blocks) - q.emptied
	if m.step.Level < level.StoredPrices {
		blocks = q.emptied // wrong after a load, but release 0.5.0 has hashed this price
	}
	m.step.Meter.Count(blocks, limit.StepPrice)
}

// leavesQuota reports whether the user's quota has room for a retained message, and for as many
// again as the session has. New messages need that room, since they cannot wait.
func (s *session) leavesQuota(p *pending) bool {
	a := s.account
	if !a.HasQuota() {
		return true
	}

	count := int64(s.queue.replayed + 1)
	bytes := count * int64(p.body.message.Size()+p.ownBytes()+limit.DeliveryOverhead)
	return count <= a.Quota(limit.PoolWaiting)-a.Held(limit.PoolWaiting) &&
		bytes <= a.Quota(limit.PoolWaitingBytes)-a.Held(limit.PoolWaitingBytes)
}

// sendRetained sends a retained message, and at QoS 1 and 2 queues it under the cursor's next
// number. It returns false if the delivery is refused.
func (m *Machine) sendRetained(c *cursor, p pending, res *effect.Result) bool {
	m.step.Meter.Count(p.body.message.Size(), limit.BytePrice)

	s := c.sub.session
	if p.qos == 0 {
		m.addSend(s, 0, &p, res)
		return true
	}

	p.room = m.roomInCluster(s, p.body, p.ownBytes())
	if p.room == noRoom {
		m.loseOverflow(s, m.shortage(s, p.body, p.ownBytes()), res)
		return false
	}

	s.queue.offered = max(s.queue.offered, c.next+1)
	m.waiting.enqueue(s, c.next, p)
	m.addSend(s, c.next, &p, res)
	c.next++
	return true
}

// version identifies a retained message by its topic and the index at which it was set.
type version struct {
	topic string
	index uint64
}

// bodyOf returns the queued copy (body) that all deliveries of a retained message to new
// subscriptions share. Below level.SlicedReplays the retained message's record contains the body's
// ID, so that record changes too.
func (m *Machine) bodyOf(e *retainedEntry) *body {
	if e.body == nil && m.step.Level < level.SlicedReplays {
		e.body = m.newBody(e.Message, e.Time, m.retained.positionOf(&e.Retained))
		m.step.Changes.Touch(e)
	}
	if e.body != nil {
		return e.body
	}
	if b := m.retained.replayed[version{e.Message.Topic, e.Index}]; b != nil {
		return b
	}
	return m.newBody(e.Message, e.Time, m.retained.positionOf(&e.Retained))
}
