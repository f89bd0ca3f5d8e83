package broker

import "github.com/foxmq/foxmq/internal/replica/command"

// The action "first" of the permissions allows only bare bids, which cannot replace a winner.

// maySend is mayPublish for a message that may be a bid. Its instructions may be nil.
func (c *client) maySend(in *instructed, name string, qos byte, retain, empty bool) bool {
	if in == nil || in.BidTopic == "" {
		return c.mayPublish(name, qos, retain, empty)
	}

	r := c.rights()
	return r.MayBid(name, qos)
}

// exceedsBid reports whether the client may only bid, and hooks have made its bid into another
// message. For example, they may rewrite its topic but not that of its condition.
func (in *instructed) exceedsBid(c *client, m *command.Message) bool {
	return in.BidTopic != "" && !in.IsBareBid(m) && !c.mayPublish(in.BidTopic, m.QoS, true, false)
}
