package broker

import (
	"bytes"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// wantsOwnPlaces reports whether a client asks for the places of its own messages. A publisher that may not subscribe needs them
// for receipts.
func wantsOwnPlaces(p *mqtt.Connect) bool {
	return !p.NoProblemInfo && bytes.Contains(p.UserProperties, orderWanted) // [MQTT-3.1.2-29]
}

// ownPlace returns the user properties for the acknowledgement of a publish, or nil.
func (c *client) ownPlace(r *replica.Result) mqtt.UserProperties {
	if !c.ownPlaces || r.Outcome != replica.Applied {
		return nil
	}
	ack := mqtt.Puback{PacketID: r.Token.PacketID, UserProperties: placeOfPublish(r).properties(&replica.Message{})}
	if !c.outbox.fits(len(ack.Append(nil, c.version))) { // [MQTT-3.4.2-3]
		return nil
	}
	return ack.UserProperties
}
