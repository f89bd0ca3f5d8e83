package replica

import (
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Claimant describes a client that holds a name or waits for it.
type Claimant struct {
	ClientID, User string
	Node           int // meaningless if the client's connection has ended
}

// ClaimView describes a name that is held, or that is vacant until its last holder's lease ends.
type ClaimView struct {
	Name        string
	Claimant           // the holder, or the last holder of a vacant name
	Token       uint64 // 0 if the name is vacant
	Index       uint64 // the index at which the client got the name
	Since       int64  // the consensus time of that index
	VacantUntil int64  // the consensus time at which the next client can get the name; 0 if it is held
	Lease       time.Duration
	Waiting     int
}

func (c *claimant) view() Claimant { return Claimant{c.client, c.user, c.conn.Node} }

func (m *Machine) viewLine(l *line) ClaimView {
	t := l.first
	v := ClaimView{
		Name: l.name(), Claimant: t.owner.view(), Token: t.token, Index: t.index, Since: t.since, Lease: t.lease.Length, Waiting: l.length - 1,
	}
	if t.until != 0 {
		v.Token, v.VacantUntil = 0, m.consensusTimeOf(t.until)
	}
	return v
}

// ViewClaim returns the claim with the name, if there is one.
func (m *Machine) ViewClaim(name string) (v ClaimView, ok bool) {
	if l := m.lineOf(name); l != nil {
		return m.viewLine(l), true
	}
	return v, false
}

// ClaimFrom returns the first claim, in the order of names, whose name has the prefix and does not sort before from.
func (m *Machine) ClaimFrom(prefix, from string) (v ClaimView, ok bool) {
	if l, found := m.claims.lines.From(topic.HolderPrefix + max(prefix, from)); found && strings.HasPrefix(l.name(), prefix) {
		return m.viewLine(l), true
	}
	return v, false
}

// ViewLine returns the first clients that wait for a name, in order. The argument most limits their number.
func (m *Machine) ViewLine(name string, most int) (waiting []Claimant) {
	if l := m.lineOf(name); l != nil {
		for t := l.first.next; t != nil && len(waiting) < most; t = t.next {
			waiting = append(waiting, t.owner.view())
		}
	}
	return waiting
}

// SomeClaims calls f for the claims whose topics $foxmq/holder/NAME match a filter. It works in steps, like SomeRetained.
func (m *Machine) SomeClaims(filter, after string, steps *int, f func(ClaimView) bool) (last string, more bool) {
	return m.claims.lines.MatchSome(filter, after, steps, func(_ string, l *line) bool { return f(m.viewLine(l)) })
}
