package broker

import (
	"time"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// Redirect decides whether a client should use another server for now (reason code 0x9C), and
// returns that server's name, or "". The function must not block.
type Redirect func(Candidate) (reference string, leave bool)

// Candidate describes a client that may be sent to another server.
type Candidate struct {
	V5       bool   // it uses MQTT 5; only then can a server's name be sent to it
	Listener string // the name of its listener

	// Serves reports whether trust.toml lets the node with this number serve the client's user. A
	// client must be referred to no other node, since it would send its password there.
	Serves func(node int) bool
}

func (c *client) candidate() Candidate {
	return Candidate{V5: c.version == mqtt.V5, Listener: c.listener.name, Serves: c.mayUseNode}
}

// redirect returns the error that sends a new client elsewhere, or nil.
func (h *handshake) redirect() error {
	c := h.client
	redirect := c.broker.config.Redirect
	if redirect == nil || c.program != nil {
		return nil
	}
	reference, leave := redirect(c.candidate())
	if !leave {
		return nil
	}

	c.broker.counters.Redirected.Add(1)
	refusal := mqtt.Connack{ServerReference: reference}
	if c.outbox.fits(len(refusal.Append(nil, c.version))) {
		h.reference = reference
	}
	return cause.Redirected.Err("")
}

// Shed sends away the clients that the function redirect picks, up to the given number, and
// returns how many clients are still connected, including those that wait for their last answers.
// It ignores the clients of an embedding program.
func (b *Broker) Shed(most int, redirect Redirect) (stay int) {
	for _, c := range b.conns.all() {
		if c.program != nil || !c.outbox.isConnected() {
			continue
		}
		if most > 0 && !c.isLeaving() {
			if reference, leave := redirect(c.candidate()); leave {
				c.refer(reference)
				most--
			}
		}
		if c.outbox.isConnected() {
			stay++
		}
	}
	return stay
}

// refer sends a connected client to another server, whose name may be "".
func (c *client) refer(reference string) {
	c.sendAway(cause.Redirected, reference)
	c.broker.counters.Redirected.Add(1)
}

// Dismiss disconnects all clients with 0x8B, so that they go to another node. Clients of an
// embedding program are included only if embedded is true. It does not block, and works even if the
// goroutine that applies ordered commands hangs.
func (b *Broker) Dismiss(embedded bool) {
	for _, c := range b.conns.all() {
		if c.program != nil && !embedded {
			continue
		}

		wasOpen := c.close(cause.Stopping)
		if wasOpen {
			// Normally the connection's own goroutine closes the socket, but it may be waiting for
			// the goroutine that hangs.
			time.AfterFunc(closeTimeout+linger, func() { c.conn.Close() })
		}
	}
}
