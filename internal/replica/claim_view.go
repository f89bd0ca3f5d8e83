package replica

import (
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// ClaimView describes a name that is held, or that is vacant until its last holder's lease ends.
type ClaimView struct {
	Name           string
	ClientID, User string // of the holder, or of the last holder if the name is vacant
	Node           int    // the holder's node
	Token          uint64 // 0 if the name is vacant
	Index          uint64 // the index at which the client got the name
	Since          int64  // the consensus time of that index
	VacantUntil    int64  // the consensus time at which the next client can get the name; 0 if it is held
	Lease          time.Duration
	Waiting        int // the number of connections that wait for the name
}

func (m *Machine) viewLine(l *line) ClaimView {
	t := l.first
	v := ClaimView{
		l.name(), t.owner.client, t.owner.user, t.owner.conn.Node, t.token,
		t.index, t.since, 0, t.lease.Length, l.length - 1,
	}
	if t.until != 0 {
		v.Token, v.VacantUntil = 0, m.consensusTimeOf(t.until)
	}
	return v
}

// ClaimFrom returns the first claim, in the order of names, whose name has the prefix and does not
// sort before from.
func (m *Machine) ClaimFrom(prefix, from string) (v ClaimView, ok bool) {
	l, found := m.claims.lines.From(topic.HolderPrefix + max(prefix, from))
	if found && strings.HasPrefix(l.name(), prefix) {
		return m.viewLine(l), true
	}
	return v, false
}

// SomeClaims calls f for the claims whose topics $foxmq/holder/NAME match a filter. SomeRetained
// explains the arguments after and steps, and the results.
func (m *Machine) SomeClaims(filter, after string, steps *int, f func(ClaimView) bool) (last string, more bool) {
	return m.claims.lines.MatchSome(filter, after, steps, func(_ string, l *line) bool { return f(m.viewLine(l)) })
}
