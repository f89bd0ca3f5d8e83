package broker

import "github.com/foxmq/foxmq/internal/replica/command"

// The action "first" of the permissions allows only bare bids, which cannot replace a winner.

// noteBareBid sets bidTopic if the client has sent a bare bid.
func (in *instructed) noteBareBid(m *command.Message) {
	if in.atomic != nil {
		if len(in.atomic.messages) != 1 {
			return
		}
		only := &in.atomic.messages[0]
		m = &command.Message{Topic: only.Topic, Payload: only.Payload, Retain: only.Retain, HasExpiry: only.HasExpiry}
	}

	if in.isBareBid(m) {
		in.bidTopic = m.Topic
	}
}

func (in *instructed) isBareBid(m *command.Message) bool {
	p := command.Publish{Message: *m, Instructions: &in.Instructions}
	return p.IsBid()
}

// maySend is mayPublish for a message that may be a bid. Its instructions may be nil.
func (c *client) maySend(in *instructed, name string, qos byte, retain, empty bool) bool {
	if in == nil || in.bidTopic == "" {
		return c.mayPublish(name, qos, retain, empty)
	}

	r := c.rights()
	return r.MayBid(name, qos)
}

// exceedsBid reports whether the client may only bid, and hooks have made its bid into another
// message. For example, they may rewrite its topic but not that of its condition.
func (in *instructed) exceedsBid(c *client, m *command.Message) bool {
	return in.bidTopic != "" && !in.isBareBid(m) && !c.mayPublish(in.bidTopic, m.QoS, true, false)
}
