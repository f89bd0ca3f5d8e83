package replica

import (
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// A message can wait in its node for long before it is ordered, and the node cannot change it once
// it is in a signed event. So from level.ArrivalTimes on, the command says when the message arrived,
// and the state machine deducts the wait from its expiry interval [MQTT-3.3.2-6].
//
// If nothing is left, the message counts as published and expired at the same moment. It has a
// position and an entry in the history, its conditions and its ID apply, and it clears the retained
// message that it replaces. But no client gets it [MQTT-3.3.2-5], and so it needs no room.
//
// After a standstill, consensus time lags, and may make up for that with a jump. The state machine
// cannot tell such a jump from a pause. So the command also says what time its node expected, and the
// message is kept longer by the difference. The delivering node knows whether the jump has come.

// MayExpire reports whether the publish has a message whose expiry interval runs while it waits to
// be ordered. The interval of a timer's message begins when the timer fires.
func (p *Publish) MayExpire() bool {
	in := p.Instructions
	if in == nil {
		return p.Message.HasExpiry
	}

	hasExpiry := func(m Message) bool { return m.HasExpiry }
	return in.Timer == nil && (p.Message.HasExpiry || slices.ContainsFunc(in.More, hasExpiry))
}

// Expired reports whether the message has expired before it was ordered.
func (m *Message) Expired() bool { return m.expired }

// Lag returns by how many ns consensus time was behind when the message was ordered.
func (m *Message) Lag() int64 { return int64(m.lag) * 1_000_000_000 }

// SetLag sets Lag for a message that is not shared yet. It ignores a lag below a second.
func (m *Message) SetLag(lag int64) {
	if seconds := lagSeconds(lag); seconds > 0 && m.Expiry > 0 {
		m.lag = seconds
	}
}

// lagSeconds rounds a lag in ns up, or returns 0 if it is below a second. A byte is enough, since a
// clock that is a minute behind the cluster's is moved.
func lagSeconds(lag int64) byte {
	if seconds := lag / 1_000_000_000; seconds > 0 {
		return byte(min(seconds+1, math.MaxUint8))
	}
	return 0
}

// clears reports whether the message, if it has the RETAIN flag, leaves nothing on its topic.
func (m *Message) clears() bool { return len(m.Payload) == 0 || m.expired }

// deductWaits calls deductWait for all messages of a publish.
func (m *Machine) deductWaits(p *Publish) {
	m.deductWait(&p.Message, p.Arrived, p.Expected)
	if in := p.Instructions; in != nil {
		for i := range in.More {
			m.deductWait(&in.More[i], p.Arrived, p.Expected)
		}
	}
}

// deductWait shortens a message's expiry interval by the whole seconds since its arrival. That
// includes gaps (clock.go), because a cluster that is merely idle for an hour has a gap too.
// It also notes the message's Lag.
func (m *Machine) deductWait(msg *Message, arrived, expected int64) {
	msg.SetLag(expected - m.Time())

	waited := (m.Time() - arrived) / 1_000_000_000
	if arrived == 0 || waited <= 0 || !msg.HasExpiry {
		return
	}

	msg.Expiry -= uint32(min(waited, int64(msg.Expiry)))
	msg.expired = msg.Expiry == 0
}

// loseExpired reports a message that has expired before it was ordered, as its publisher's loss.
func (m *Machine) loseExpired(from *session, msg *Message) {
	m.lose(loss.MessageExpired, from.owner(), uint64(oneIf(msg.QoS > 0)))
}

// appendArrival appends an arrival time as the prefix of a Publish or Import, unless it is 0.
func appendArrival(dst []byte, arrived, expected int64) []byte {
	if arrived == 0 {
		return dst
	}
	dst = append(dst, kindArrived)
	return appendNumbers(dst, uint64(arrived), uint64(arrived-min(expected, arrived)))
}

// arrival reads what appendArrival wrote after the kind.
func (d *decoder) arrival() (arrived, expected int64) {
	d.require(level.ArrivalTimes)
	arrived = int64(d.AtMost(math.MaxInt64))
	d.check(arrived > 0, "arrival time 0 is invalid")
	return arrived, arrived - int64(d.AtMost(uint64(arrived)))
}

// arrived reads an arrival time and the command that it belongs to.
func (d *decoder) arrived() Command {
	arrived, expected := d.arrival()

	switch kind := d.Byte(); kind {
	case kindPublish, kindPublishOnce, kindInstructions, kindImport:
		switch c := d.fields(kind).(type) {
		case *Publish:
			c.Arrived = arrived
			c.Expected = expected
			return c
		case *Import:
			c.Arrived = arrived
			c.Expected = expected
			return c
		}
	}

	d.Fail("a command has an arrival time but publishes nothing")
	return nil
}
