package client

import "context"

// reserve keeps new publishes from using the packet ids of unfinished messages at QoS 2. If the server has kept the session, such
// a message must be resent with the same id [MQTT-4.4.0-1], or it could arrive twice.
func (c *Client) reserve(lost []*Sent) {
	used := map[uint16]bool{}
	for _, s := range lost {
		if s.open {
			used[s.packet.PacketID] = true
		}
	}
	for range len(c.ids) {
		if id := <-c.ids; !used[id] || !c.connack.SessionPresent {
			c.ids <- id
		}
	}
}

// resume resends an unfinished message at QoS 2, or only its PUBREL. It returns ErrUncertain if the session is gone, or if the
// packet id is outside the new connection's window.
func (c *Client) resume(ctx context.Context, s *Sent) error {
	if !c.connack.SessionPresent || int(s.packet.PacketID) > cap(c.ids) {
		return ErrUncertain
	}
	s.packet.Dup = true
	return c.submit(ctx, &s.packet, s.held, s.ended)
}
