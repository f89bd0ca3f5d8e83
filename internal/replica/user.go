package replica

import (
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// MaxUser is the maximum length of Connect.User in bytes.
const MaxUser = math.MaxUint16

// appendUser appends a user name, unless it is empty. A flag tells the decoder.
func appendUser(dst []byte, user string) []byte {
	if user == "" {
		return dst
	}
	return appendString(dst, user)
}

// user reads what appendUser wrote.
func (d *decoder) user(present bool) string {
	if !present {
		return ""
	}
	name := d.Block(MaxUser)
	if len(name) == 0 || d.level < level.Queues {
		d.Fail("user")
	}
	return string(name)
}

// userCost returns what a user name counts against Limits.SessionBytes.
func userCost(user string) int { return max(0, len(user)-freeClientID) }
