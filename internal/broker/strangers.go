package broker

import "time"

// A connection has no user until it has logged in, so no share bounds it. When the node is full, one that has been refused, is
// closing, or is slow to send CONNECT makes way for a new one. Otherwise anybody could fill the room that is kept for other users.
const (
	// strangerPatience is how long a connection has for its CONNECT on a full node.
	strangerPatience = 2 * time.Second
	// strangersTried bounds the search for one that can go.
	strangersTried = 64
)

// markStranger lets the connection be closed for a new one, from a time on the broker's clock.
func (b *Broker) markStranger(c *client, from int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, open := b.open[c]; open {
		b.strangers[c] = from
	}
}

// unmarkStranger reverses markStranger.
func (b *Broker) unmarkStranger(c *client) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.strangers, c)
}

// dropStranger closes one such connection, and reports whether there was one. The caller holds mu.
func (b *Broker) dropStranger() bool {
	now, tried := b.elapsed(), 0
	for c, from := range b.strangers {
		if from <= now {
			delete(b.strangers, c)
			delete(b.open, c)
			b.clients.Go(func() { // closing TLS may block
				b.arrivals.leave(c)
				c.conn.Close()
			})
			return true
		}
		if tried++; tried == strangersTried {
			break
		}
	}
	return false
}
