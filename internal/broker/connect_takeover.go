package broker

import (
	"hash/maphash"
	"time"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// oldConnectionGrace is how long a CONNECT waits for an older connection of the same client to end
// by itself. On a busy host, the goroutine that reads the older connection may need this much time
// to handle its DISCONNECT.
const oldConnectionGrace = 250 * time.Millisecond

// awaitOldConnection waits for an older connection with this client id on this node to end. A
// client that disconnects and reconnects at once has sent DISCONNECT before CONNECT, but different
// goroutines read them. If CONNECT were ordered first, messages that the client published at QoS 0
// would be lost, its will would be sent although it must not be [MQTT-3.14.4-3], and the session
// expiry in DISCONNECT and the last acknowledgements would be ignored. An older connection without
// unread input is assumed to be alive, and is taken over at once.
func (h *handshake) awaitOldConnection() {
	c := h.client
	old := c.broker.conns.replaceNewest(c)
	if old == nil {
		return
	}

	mayEnd := func() bool {
		return old.source.Pollable() || old.endMatters || old.publisher.slowed.Load() != nil || socket.HungUp(old.conn)
	}
	begun := time.Now()
	giveUp := begun.Add(oldConnectionGrace)
	for !old.endSubmitted.Load() && !old.source.Silent() && mayEnd() {
		if time.Since(begun) < hurryTimeout && old.hurryAccepted() {
			giveUp = time.Now().Add(oldConnectionGrace)
		}
		if !pace.Sleep(h.ctx, time.Millisecond) || !time.Now().Before(giveUp) {
			return
		}
	}
}

// streamKey returns the key under which the stream schedules the client's commands. All connections
// with the same user, client id and address share it, so their commands stay in order.
func streamKey(c *client) fair.Key {
	key := fair.Key{Address: fair.Host(c.address), Client: maphash.String(idSeed, c.id)}
	if c.user != "" {
		key.User = maphash.String(idSeed, users.Normal(c.user))
	}
	return key
}

var idSeed = maphash.MakeSeed()

// elsewhereGrace is how long a CONNECT waits for the same client's connection to another node
// to end.
const elsewhereGrace = 500 * time.Millisecond

// awaitElsewhere waits briefly for this client's connection to another node to end. A client may
// disconnect there and connect here before its last publishes are ordered. If its CONNECT were
// ordered first, the publishes at QoS 0 would be lost. The old connection's End command is ordered
// after these publishes. The wait is limited, because no End comes if that connection is alive or
// its node is down.
func (h *handshake) awaitElsewhere() {
	c := h.client
	var ended pace.Signal
	err := c.withState(func(m *replica.Machine) { ended = c.broker.endElsewhere(m, c.id) })
	if err != nil || ended == nil {
		return
	}
	ended.Wait(h.ctx, elsewhereGrace)
	if !pace.Closed(ended) {
		h.movedAt = time.Now()
	}
}

// endElsewhere returns a channel that is closed when the client's connection to another node ends,
// or nil if there is no such connection.
func (d *dispatcher) endElsewhere(m *replica.Machine, client string) chan struct{} {
	if d.byID[client] != nil || !m.Connected(client) {
		return nil
	}
	if d.leaving[client] == nil {
		d.leaving[client] = make(chan struct{})
	}
	return d.leaving[client]
}

// notifyLeft wakes the handshakes that wait for the end of a client's connection.
func (d *dispatcher) notifyLeft(client string) {
	if ended := d.leaving[client]; ended != nil {
		close(ended)
		delete(d.leaving, client)
	}
}

// closeTakenOver closes a connection because its client ID has a newer one [MQTT-3.1.4-3].
func (c *client) closeTakenOver() {
	wasOpen := c.close(cause.TakenOver)
	if wasOpen {
		c.broker.counters.Superseded.Add(1)
	}
}
