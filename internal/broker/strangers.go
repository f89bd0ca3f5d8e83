package broker

import "time"

// A connection that has not logged in, or is closing, belongs to no user, so no user's share limits it. When the node is full,
// such a connection is evicted to make room for a new one, if it was refused, is closing, or is slow to send CONNECT. Otherwise
// anybody could fill the room that is reserved for other users.
const (
	// strangerPatience is how long a connection has to send CONNECT before it may be evicted.
	strangerPatience = 2 * time.Second
	// strangersTried limits the search for a connection to evict.
	strangersTried = 64
)

// markStranger allows the connection to be evicted from the given time on the broker's clock.
func (b *Broker) markStranger(c *client, from int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, open := b.open[c]; open {
		b.strangers[c] = from
	}
}

func (b *Broker) unmarkStranger(c *client) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.strangers, c)
}

// dropStranger closes one evictable connection, and reports whether there was one. The caller holds mu.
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
