package broker

import (
	"time"

	"github.com/foxmq/foxmq/internal/replica"
)

// elsewhereGrace is how long a CONNECT waits for the same client's connection to another node to end.
const elsewhereGrace = 500 * time.Millisecond

// awaitElsewhere waits briefly for this client's connection to another node to end. A client that disconnects there and connects
// here may be faster than ordering. If its CONNECT were ordered first, its last publishes at QoS 0 on the old connection would be
// lost. The End of the old connection is ordered after those. It does not come if that connection is alive or its node is down, so
// the wait is limited.
func (h *handshake) awaitElsewhere() {
	c := h.client
	var ended <-chan struct{}
	if c.broker.config.State.Do(func(m *replica.Machine) { ended = c.broker.endElsewhere(m, c.id) }) != nil || ended == nil {
		return
	}
	grace := time.NewTimer(elsewhereGrace)
	defer grace.Stop()
	select {
	case <-ended:
	case <-grace.C:
	case <-c.ctx.Done():
	}
}

// endElsewhere returns a channel that is closed when the client's connection to another node ends, or nil if there is no such
// connection.
func (d *dispatcher) endElsewhere(m *replica.Machine, client string) <-chan struct{} {
	if d.byID[client] != nil || !m.Connected(client) {
		return nil
	}
	ended := d.leaving[client]
	if ended == nil {
		ended = make(chan struct{})
		d.leaving[client] = ended
	}
	return ended
}

// left wakes the handshakes that wait for the end of a client's connection.
func (d *dispatcher) left(client string) {
	if ended := d.leaving[client]; ended != nil {
		close(ended)
		delete(d.leaving, client)
	}
}
