package migrate

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Defaults and bounds of FoxMQ's settings.
const (
	usualConnections = 100_000
	usualInflight    = 1024
	usualPayload     = 8 << 20
	maxPacket        = 16 << 20
	maxCount         = 1 << 30
)

// limits are the options that have a setting with the same effect, and the range of that setting.
// Below that range, 0 and -1 mean no limit.
var limits = []struct {
	name, setting, meaning string
	least, most            int64
}{
	{"max_inflight_messages", "max-inflight-out", "messages to a client", 1, usualInflight},
	{"max_keepalive", "max-keep-alive", "for MQTT 5 only", 0, 65535},
	{"message_size_limit", "max-payload-size", "bytes", 1, maxPacket},
	{"max_packet_size", "max-packet-size", "bytes", 1 << 10, maxPacket},
	{"persistent_client_expiration", "max-session-expiry", "seconds", 1, math.MaxUint32},
	{"sys_interval", "sys-interval", "seconds", 0, 3600},
}

var units = map[string]int64{"": 1, "h": 3600, "d": 86400, "w": 7 * 86400, "m": 30 * 86400, "y": 365 * 86400}

func (t *translation) addLimits() {
	for _, l := range limits {
		o := t.global.take(l.name)
		if o.value == "" {
			continue
		}
		n := t.number(o)
		if n <= 0 && n < l.least {
			n = math.MaxInt64
		}
		t.settings[l.setting] = min(max(n, l.least), l.most)
		t.note(o, fmt.Sprintf("now %s = %d (%s)", l.setting, t.settings[l.setting], l.meaning))

		// No default of FoxMQ may forbid what the option allows.
		switch {
		case l.name == "max_inflight_messages" && n > usualInflight:
			t.settings["max-inflight"] = min(n, math.MaxUint16)
		case l.name == "message_size_limit" && n > usualPayload:
			t.settings["max-packet-size"] = maxPacket // unless max_packet_size, which comes next, is set
		case l.name == "sys_interval" && n <= 0:
			delete(t.settings, "mosquitto-statistics") // it would have no effect
		}
	}
}

// number returns an option's number, or 0 if the option is not set.
func (t *translation) number(o option) int64 {
	if o.value == "" {
		return 0
	}
	digits := o.value
	if o.name == "persistent_client_expiration" {
		digits = strings.TrimRight(digits, "hdwmy")
	}
	unit := units[o.value[len(digits):]]
	n, err := strconv.ParseInt(digits, 10, 33) // any uint32, or -1
	t.want(err == nil && unit > 0, o, "want a number")
	return n * unit
}
