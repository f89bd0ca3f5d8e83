package client

import (
	"strconv"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// TakePlace removes the user properties in which a server tells a message's place, and returns that place, or zero.
func TakePlace(f *mqtt.Forwarded) (at Place) {
	var others mqtt.UserProperties
	for name, value := range f.UserProperties.All() {
		switch name {
		case "foxmq-index":
			at.Index, _ = strconv.ParseUint(value, 10, 64) // 0 if it is not a number
		case "foxmq-time":
			at.Time, _ = time.Parse(time.RFC3339Nano, value)
		case "foxmq-number":
			number, _ := strconv.ParseUint(value, 10, 32)
			at.Number = uint32(number)
		default:
			others = others.Add(name, value)
		}
	}
	f.UserProperties = others
	return at
}
