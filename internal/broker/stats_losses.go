package broker

import (
	"time"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// Losses returns the node's record of acknowledged messages that were dropped.
func (b *Broker) Losses() *loss.Ledger { return &b.losses }

// RecordLosses gives an applied transaction to the ledger of losses. The node calls it on its apply
// goroutine, before Applied, and also for the transactions that it replays before Restored.
func (b *Broker) RecordLosses(r *effect.Result) {
	newSession := newSessionOf(r)
	if r.Drops == nil && newSession == "" {
		return
	}

	tx := loss.Transaction{
		Position:   loss.Position{Index: r.Index, Time: r.SteadyTime()},
		Drops:      r.Drops,
		NewSession: newSession,
		Replayed:   b.machine == nil,
	}

	// With the date of the transaction, a node that catches up does not report old losses as new.
	date := r.Time + r.Gaps
	b.losses.Apply(&tx, time.Unix(0, min(date, time.Now().UnixNano())))
}

// newSessionOf returns the client whose persistent session a transaction has begun, or "".
func newSessionOf(r *effect.Result) string {
	for i := range r.Effects {
		if e := &r.Effects[i]; e.Kind == effect.Connected && e.Session != nil && !e.Session.Present {
			return e.ClientID
		}
	}
	return ""
}

// recordLoss records that acknowledged messages to or from the client were dropped.
func (c *client) recordLoss(reason loss.Reason, count uint64) {
	ledger := c.broker.Losses()
	if count > 0 && reason.HitsSession() && c.persistent {
		ledger.AddToSession(c.id, count)
	}
	ledger.Add(loss.Drop{Reason: reason, Owner: c.lossOwner(), Count: count}, time.Now())
}

func (c *client) lossOwner() loss.Owner {
	return loss.Owner{Kind: loss.Client, Name: c.handshake.idSecrecy.show(c.id, credential), User: c.shownUser()}
}

// recordLostEntry records the loss of a queue entry, if its message was acknowledged to the
// publisher. The hook is told in any case.
func (c *client) recordLostEntry(reason loss.Reason, e *session.Entry[outgoing]) {
	if acknowledged(e) {
		c.recordLoss(reason, 1)
	} else if hook := c.broker.config.Hooks.Dropped; hook != nil && !e.Mark {
		hook(loss.Drop{Reason: reason, Owner: c.lossOwner(), Count: 1})
	}
}

// acknowledged reports whether the entry's message was published at QoS 1 or 2. The QoS of the
// delivery does not matter.
func acknowledged(e *session.Entry[outgoing]) bool { return !e.Mark && e.Message.message.QoS > 0 }

// recordLostSession records the messages that are lost when a connection ends: the unsent ones, and
// those that the client has not acknowledged. Deliveries that the state machine tracks by number
// (as for persistent sessions) are not lost, since it still has them.
func (c *client) recordLostSession(s *session.Session[outgoing], slow bool) {
	count := uint64(s.Unconfirmed())
	for e := range s.Counted() {
		if acknowledged(e) {
			count++
		}
	}
	if slow {
		c.recordLoss(loss.ClientSlow, count)
	} else {
		c.recordLoss(loss.SessionEnded, count)
	}
}

// closeSlow closes the connection of a client that does not read fast enough.
func (c *client) closeSlow(why *cause.Cause) { c.closeSlowWith(why, "") }

// closeSlowWith is like closeSlow, with a detail for operators.
func (c *client) closeSlowWith(why *cause.Cause, detail string) {
	c.outbox.noteSlow()
	if c.outbox.disconnect(why, detail, mqtt.Disconnect{Code: why.Code}) {
		c.broker.counters.SlowReaders.Add(1)
	}
}
