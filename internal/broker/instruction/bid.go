package instruction

import "github.com/foxmq/foxmq/internal/replica/command"

// noteBareBid sets BidTopic if the client has sent a bare bid.
func (in *Parsed) noteBareBid(m *command.Message) {
	if in.Atomic != nil {
		if len(in.Atomic.Messages) != 1 {
			return
		}
		only := &in.Atomic.Messages[0]
		m = &command.Message{Topic: only.Topic, Payload: only.Payload, Retain: only.Retain, HasExpiry: only.HasExpiry}
	}

	if in.IsBareBid(m) {
		in.BidTopic = m.Topic
	}
}

// IsBareBid reports whether a message with these instructions is a bid whose win lasts.
func (in *Parsed) IsBareBid(m *command.Message) bool {
	p := command.Publish{Message: *m, Instructions: &in.Instructions}
	return p.IsBid()
}
