package replica

import (
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// RemoveSession ends the session of a disconnected client. It is an operator's command. The outcome
// is Unknown if there is no such session, or if its client has connected since it was selected.
type RemoveSession struct {
	ClientID string
	Connect  uint64 // SessionView.Connect when the session was selected
}

// Append implements Command.
func (c *RemoveSession) Append(dst []byte) []byte {
	dst = append(dst, kindRemoveSession)
	dst = appendString(dst, c.ClientID)
	return appendNumbers(dst, c.Connect)
}

func (d *decoder) removeSession() *RemoveSession {
	d.require(level.LastSeen)

	return &RemoveSession{
		ClientID: string(d.clientID()),
		Connect:  d.Uvarint(),
	}
}

func (c *RemoveSession) apply(m *Machine, res *Result) Outcome {
	s := m.sessions.byClient[c.ClientID]
	if s == nil || s.connected || s.connectedAt != c.Connect {
		return Unknown
	}

	m.endSession(s, res)
	return Applied
}

// LastSeen returns the consensus time at which a session's connection ended. It is 0 if the client
// is connected, or left a session that never expires below level.LastSeen.
func (m *Machine) LastSeen(v *SessionView) int64 {
	if v.leftAt != 0 || v.Ends == 0 {
		return v.leftAt
	}

	// This is too late by the gaps since then, during which the session did not age.
	return v.Ends - int64(v.Expiry)*int64(time.Second) + m.gaps
}
