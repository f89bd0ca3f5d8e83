package client

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// ErrNoHistory means that the server has ignored Feed.From.
var ErrNoHistory = errors.New("the server cannot read messages back; that takes MQTT 5 and a FoxMQ node with --keep-stream")

// String returns the index, followed by a dot and the number unless that is 0.
func (p Place) String() string {
	if p.Number == 0 {
		return strconv.FormatUint(p.Index, 10)
	}
	return fmt.Sprintf("%d.%d", p.Index, p.Number)
}

// refusal returns the error for a reason code. The text is kept where the code says too little.
func refusal(packet mqtt.Type, code mqtt.ReasonCode, text string, properties mqtt.UserProperties) *RefusedError {
	e := &RefusedError{Packet: packet, Code: code}
	if code == mqtt.ImplementationSpecificError || code == mqtt.UnspecifiedError || code == mqtt.TopicFilterInvalid {
		e.Reason = text
		e.First, _ = strconv.ParseUint(property(properties, "foxmq-first"), 10, 64) // 0 if the property is absent
	}
	return e
}

// property returns the value of a user property, or "".
func property(all mqtt.UserProperties, name string) string {
	for other, value := range all.All() {
		if other == name {
			return value
		}
	}
	return ""
}
