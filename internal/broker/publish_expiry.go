package broker

import (
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// The setting message-expiry gives an expiry interval to messages that have none. The node where a
// message enters does that after the hooks and checks, so the final topic counts, and no rule can get
// a message refused. From then on, the message is like one whose publisher has set the interval.

// giveExpiry applies the rules to a message that is not an owned value.
func (b *Broker) giveExpiry(m *command.Message) {
	rules := b.config.Expiry.Rules()
	if rules == nil || m.HasExpiry {
		return
	}

	// A session that missed a deletion would keep the deleted value for ever.
	if m.Retain && len(m.Payload) == 0 {
		return
	}

	m.Expiry = rules.Interval(m.Topic)
	m.HasExpiry = m.Expiry > 0
}

// giveExpiry applies the rules to a message or will of the client.
func (c *client) giveExpiry(m *command.Message) {
	// An election that is not hidden from wildcards must still remember who holds the session.
	isElection := m.Topic == c.id && topic.Election(c.id) != ""
	if !isElection {
		c.broker.giveExpiry(m)
	}
}

// giveExpiry applies the rules to all messages of pub.publish.
func (pub *publisher) giveExpiry(token *effect.Token) {
	c, p := pub.client, &pub.publish
	if c.broker.config.Expiry.Rules() == nil {
		return
	}

	in := p.Instructions
	if in == nil {
		pub.givePlainExpiry(token)
		return
	}
	if in.Until.Term != 0 {
		return // an owned value ends with its term, and cannot have an interval
	}

	wasBid := p.IsBid()
	c.giveExpiry(&p.Message)
	for i := range in.More {
		c.giveExpiry(&in.More[i])
	}

	// The right "first" of trust.toml allows only bids that do not expire.
	if wasBid && p.Message.HasExpiry && c.checkTrust(p) != nil {
		p.Message.Expiry = 0
		p.Message.HasExpiry = false
	}
}

// givePlainExpiry applies the rules to a publish without instructions, and makes sure that it is not
// acknowledged if a jump of the cluster's time lets it expire too soon.
func (pub *publisher) givePlainExpiry(token *effect.Token) {
	c, p := pub.client, &pub.publish
	if p.Message.HasExpiry {
		return
	}
	c.giveExpiry(&p.Message)

	// A chain would refuse any expired message, and it would get a new interval at each attempt.
	inChain := pub.chain != nil && pub.chain.includes
	if p.Message.HasExpiry && !inChain {
		p.Arrived = c.broker.Arrival(0)
		pub.trackArrival(token)
	}
}
