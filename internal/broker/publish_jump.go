package broker

import (
	"slices"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// If consensus time jumps ahead while a message is being ordered, the state machine takes the jump
// for a wait, and may let a fresh message expire. Only the publisher's node knows the real wait. It
// cannot submit the message again, since later ones may have passed. So it refuses the publish.
// It cannot refuse one with instructions, because those have taken effect.
//
// In a chain that would be too late to stop the later messages. So there the state machine refuses
// an expired message, whatever the cause. The bridge knows its age, and sends it again if it is fresh.

// jumpRefusal is the answer to such a publish.
var jumpRefusal = verdict{
	code:   mqtt.UnspecifiedError,
	reason: "the message expired too soon because the cluster's time jumped; publish it again",
}

// trackArrival notes that a message with an expiry has just arrived.
func (pub *publisher) trackArrival(token *effect.Token) {
	if token.Kind > 0 && pub.publish.Arrived != 0 {
		pub.tracked(token).arrived = pub.client.broker.elapsed()
	}
}

// trackExpiry notes when pub.publish expires. A hook may have changed that since its arrival.
func (pub *publisher) trackExpiry(token effect.Token) {
	if t, ok := token.Owner.(*trackedPublish); ok && t.arrived != 0 && t.instructed == nil {
		t.expires = t.arrived + int64(pub.publish.Message.Expiry)*second
		pub.publish.Link.RefuseExpired = pub.publish.Link.Number != 0
	}
}

// expiredTooSoon reports whether the state machine has dropped a message that is still fresh.
func (t *trackedPublish) expiredTooSoon(r *effect.Result, now int64) bool {
	expired := func(e effect.Effect) bool { return e.Message != nil && e.Message.Expired() }
	return now < t.expires && slices.ContainsFunc(r.Effects, expired)
}

// refuseAfterJump refuses a publish that has expired too soon.
func (t *trackedPublish) refuseAfterJump(d *dispatcher, token effect.Token) {
	if _, p := trackedBy(token); p != nil && p.setResult(t, publishResult{code: jumpRefusal.code}) {
		p.reportResults()
	}

	c := t.client
	j := &jumpRefuser{c}
	if token.Kind != 2 || !c.persistent {
		j.answer(d, token)
		return
	}

	// No PUBREL follows a refusal, and the client's next message may have the same packet identifier.
	token.Owner = j
	submitted := c.outbox.submit(&command.Release{Connection: c.number, PacketID: token.PacketID}, token)
	if !submitted {
		c.publisher.countResults(1)
	}
}

// jumpRefuser sends the refusal, if necessary after a Release has been ordered.
type jumpRefuser struct{ client *client }

func (j *jumpRefuser) applied(d *dispatcher, r *effect.Result) {
	d.effects(r, r.Effects)
	if r.Outcome == effect.Stale {
		j.client.publisher.countResults(1)
		return
	}
	j.answer(d, r.Token)
}

func (j *jumpRefuser) answer(d *dispatcher, token effect.Token) {
	c := j.client
	if c.version == mqtt.V5 {
		c.outbox.acknowledge(token, jumpRefusal.code, c.explainAck(&jumpRefusal))
		d.wakeLater(c)
	} else { // any answer would mean success
		c.outbox.disconnect(cause.Busy, jumpRefusal.reason, mqtt.Disconnect{})
	}
	c.publisher.countResults(1)
}
