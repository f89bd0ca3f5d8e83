package replica

import (
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// Disconnect closes a client's connection on any node. It is an operator's command. The outcome is Unknown if the
// client is not connected. The client may connect again, unless it is banned.
type Disconnect struct {
	ClientID string
}

func (*Disconnect) connection() uint64 { return 0 }

// Append implements Command.
func (c *Disconnect) Append(dst []byte) []byte {
	return appendString(append(dst, kindDisconnect), c.ClientID)
}

func (d *decoder) disconnect() *Disconnect {
	d.require(level.Queues)
	id := d.Block(math.MaxUint16)
	if !validClientID(id) {
		d.Fail("client id")
	}
	return &Disconnect{ClientID: string(id)}
}

// Disconnects reports whether the machine's level supports Disconnect.
func (m *Machine) Disconnects() bool { return m.level >= level.Queues }

// dismiss ends the client's connection as if its node had died: the will is published, and a lasting session is kept.
func (m *Machine) dismiss(c *Disconnect, res *Result) Outcome {
	s := m.clients[c.ClientID]
	if s == nil || !s.connected {
		return Unknown
	}
	m.endConnection(s, Dismissed, res)
	m.afterDisconnect(s, true, res)
	return Applied
}
