package broker

import "github.com/foxmq/foxmq/internal/mqtt"

// Redirect decides whether a client is to use another server for a time (0x9C), and names one or "". V5 says whether the client can
// be told so. It must not block.
type Redirect func(v5 bool) (reference string, leave bool)

// redirect returns the error that sends a new client elsewhere, or nil.
func (h *handshake) redirect() error {
	c, redirect := h.client, h.client.broker.config.Redirect
	if redirect == nil || c.program != nil {
		return nil
	}
	reference, leave := redirect(c.version == mqtt.V5)
	if !leave {
		return nil
	}
	c.broker.counters.redirected.Add(1)
	if c.outbox.fits(len((&mqtt.Connack{ServerReference: reference}).Append(nil, c.version))) {
		h.reference = reference
	}
	return &mqtt.Error{Code: mqtt.UseAnotherServer}
}

// Shed sends at most so many connected clients elsewhere, of those that redirect picks, and returns how many stay. The clients of
// the program that embeds the broker do not count.
func (b *Broker) Shed(most int, redirect Redirect) (stay int) {
	for _, c := range b.everyone() {
		if c.program != nil || !c.outbox.isConnected() {
			continue
		}
		if most > 0 {
			if reference, leave := redirect(c.version == mqtt.V5); leave {
				c.outbox.disconnect(mqtt.Disconnect{Code: mqtt.UseAnotherServer, ServerReference: reference})
				b.counters.redirected.Add(1)
				most--
				continue
			}
		}
		stay++
	}
	return stay
}
