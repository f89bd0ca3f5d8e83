package claims

import (
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/container"
)

// View describes a name that is held, or that is vacant until its last holder's lease ends.
type View struct {
	Name           string
	ClientID, User string // of the holder, or of the last holder if the name is vacant
	Node           int    // the holder's node
	Token          uint64 // 0 if the name is vacant
	Index          uint64 // the index at which the client got the name
	Since          int64  // the steady time of that index
	VacantUntil    int64  // the steady time at which the next client can get the name; 0 if it is held
	Lease          time.Duration
	Waiting        int // the number of connections that wait for the name
}

func (all *Table) viewLine(l *line) View {
	t := l.first
	v := View{
		Name:     l.name(),
		ClientID: t.owner.client,
		User:     t.owner.user,
		Node:     t.owner.conn.Node,
		Token:    t.token,
		Index:    t.index,
		Since:    t.since,
		Lease:    t.lease.Length,
		Waiting:  l.length - 1,
	}
	if t.until != 0 {
		v.Token, v.VacantUntil = 0, all.step.SteadyTimeOf(t.until)
	}
	return v
}

// From returns the first claim, in the order of names, whose name has the prefix and does not
// sort before from.
func (all *Table) From(prefix, from string) (v View, ok bool) {
	l, found := all.lines.From(topic.HolderPrefix + max(prefix, from))
	if found && strings.HasPrefix(l.name(), prefix) {
		return all.viewLine(l), true
	}
	return v, false
}

// Some calls f for the claims whose topics $foxmq/holder/NAME match a filter. The method
// topic.Names.MatchSome explains the arguments after and steps, and the results.
func (all *Table) Some(filter, after string, steps *int, f func(View) bool) (last string, more bool) {
	return all.lines.MatchSome(topic.Cheapest, filter, after, steps, func(_ string, l *line) bool {
		return f(all.viewLine(l))
	})
}

// IsFirst reports whether the client holds a name, or has lost it so recently that it may resume it.
func (all *Table) IsFirst(client, name string) bool {
	l := all.lineOf(name)
	return l != nil && l.first != nil && l.first.owner.client == client
}

// HeldWith reports whether the name is held with the token.
func (all *Table) HeldWith(name string, token uint64) bool {
	t := all.lineOf(name).holder()
	return t != nil && t.token == token
}

// InLine reports whether a live connection holds a name or waits for it.
func (all *Table) InLine(conn command.Conn, name string) bool {
	c := all.claimantOf(conn)
	return c != nil && c.tickets[name] != nil
}

// Tickets returns how many names a live connection holds or waits for.
func (all *Table) Tickets(conn command.Conn) int {
	if c := all.claimantOf(conn); c != nil {
		return len(c.tickets)
	}
	return 0
}

// Filters returns the filter $foxmq/claim/NAME of each ticket of a live connection, oldest first.
func (all *Table) Filters(conn command.Conn) []string {
	c := all.claimantOf(conn)
	if c == nil {
		return nil
	}
	return container.Map(c.sorted(), func(t *ticket) string { return topic.ClaimPrefix + t.line.name() })
}

// Used returns what counts towards Limits.Claims.
func (all *Table) Used() int { return all.used }

// CountedBytes returns what the table counts towards the memory bound.
func (all *Table) CountedBytes() int64 { return limit.PoolClaims.Counted(int64(all.used)) }

// FillCounts sets the counts that describe the table.
func (all *Table) FillCounts(c *limit.Counts) {
	c.ClaimsVacant = len(all.lapsed)
	c.ClaimsWaiting = all.tickets - all.lines.Len()
	c.ClaimsHeld = all.lines.Len() - c.ClaimsVacant
}
