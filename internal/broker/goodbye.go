package broker

import (
	"hash/maphash"
	"time"

	"github.com/foxmq/foxmq/internal/util/fair"
)

// goodbyeGrace is how long a CONNECT waits for an older connection of the same client to end by itself. On a busy host that
// connection's reader may take so long to handle its DISCONNECT.
const goodbyeGrace = 250 * time.Millisecond

// orderTimeout is how long the end of a connection may take to be ordered before the socket is closed anyway.
const orderTimeout = 5 * time.Second

// goodbye learns when the End command of a connection has been ordered.
type goodbye struct{ ordered chan struct{} }

// awaitGoodbye waits for an older connection with this client id on this node to end. A client that disconnects and reconnects at
// once has sent DISCONNECT before CONNECT, but different goroutines read them. If CONNECT were ordered first, messages that the
// client published at QoS 0 would be lost, its will would be sent although it must not be [MQTT-3.14.4-3], and the session expiry
// in DISCONNECT and the last acknowledgements would be ignored. An older connection without unread input is assumed to be alive,
// and is taken over at once.
func (h *handshake) awaitGoodbye() {
	c := h.client
	old := c.broker.succeed(c)
	if old == nil {
		return
	}
	h.entrance = old.from
	grace, look := time.NewTimer(goodbyeGrace), time.NewTicker(time.Millisecond)
	defer grace.Stop()
	defer look.Stop()
	for !old.silent() && (old.socket != nil || old.endMatters) {
		select {
		case <-old.ended:
			return
		case <-grace.C:
			return
		case <-c.ctx.Done():
			return
		case <-look.C:
		}
	}
}

// streamKey returns the key under which the stream schedules the client's commands. All connections with the same
// user, client id and address share it, so their commands stay in order.
func streamKey(c *client) fair.Key {
	key := fair.Key{Address: fair.Host(c.address), Client: maphash.String(idSeed, c.id)}
	if c.user != "" {
		key.User = maphash.String(idSeed, c.user)
	}
	return key
}

var idSeed = maphash.MakeSeed()

// succeed records c as the newest connection with its client id, and returns the previous one, if any.
func (b *Broker) succeed(c *client) (old *client) {
	b.mu.Lock()
	defer b.mu.Unlock()
	old = b.newest[c.id]
	b.newest[c.id] = c
	return old
}

// awaitOrder waits until the End of the connection has been ordered, if it has any effect. So a client that waits for
// the broker to close the connection finds its session up to date on any other node.
func (c *client) awaitOrder() {
	if !c.endMatters {
		return
	}
	timeout := time.NewTimer(orderTimeout)
	defer timeout.Stop()
	select {
	case <-c.goodbye.ordered:
	case <-timeout.C:
	case <-c.broker.quit.Done():
	}
}
