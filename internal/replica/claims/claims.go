// Package claims owns the claims: for each name, the connection that holds it and those that wait,
// with their tokens and leases.
package claims

import (
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A connection that subscribes to $foxmq/claim/NAME gets a ticket: a place in the waiting line for
// NAME. The first ticket holds the name. If its connection ends, the ticket lapses: it stays first,
// so that nobody gets the name until the client must have noticed that it lost the connection
// (lease.go). That wait is measured on the running clock: consensus time without the
// cluster's stalls.

// Host is what the claims need from the state machine.
type Host interface {
	// OwesWill reports whether a client's will is due, but not published yet.
	OwesWill(client string) bool
	// Fence is called when a client's name passes on. Its late messages must not be published any more.
	Fence(client string)

	// Incarnation returns a node's present run, and false if the node cannot have connections.
	Incarnation(node int) (run uint64, started bool)
	// IsConnected reports whether the client has the live connection of that node and number.
	IsConnected(conn command.Conn, client, user string) bool
}

// Client is a connected client that asks for a claim.
type Client struct {
	ID, User string
	Scoped   bool // see account.HolderOf
	Conn     command.Conn
	Account  *account.Account
}

// Table holds all claims. Only serial and token are stored in its record; tickets and
// claimants have their own records.
type Table struct {
	record.State
	step     *step.Step
	accounts *account.Table
	host     Host

	serial uint64 // the last number that was given to a ticket or claimant
	token  uint64 // the last token

	// By node and connection number; kept until the node reports closing the connection (Closure).
	claimants map[int]map[uint64]*claimant

	lines     topic.Names[*line]      // by the topic $foxmq/holder/NAME
	lapsed    container.Heap[*ticket] // the ticket that is removed first is on top
	reserved  container.Heap[*ticket] // the held tickets with a reservation; they keep the running clock going
	tickets   int                     // number of tickets in all lines
	used      int                     // what counts towards Limits.Claims: the tickets, and the costs of the claimants
	unsettled []*line                 // the lines whose first ticket has changed in the current transaction
}

// New returns an empty table.
func New(s *step.Step, accounts *account.Table, host Host) Table {
	return Table{step: s, accounts: accounts, host: host, claimants: map[int]map[uint64]*claimant{}}
}

// Claim puts a connection in line for a name, unless it is there already, and returns
// the reason code for SUBACK.
func (all *Table) Claim(
	from *Client, sub *command.Subscription, cmd *command.Subscribe, res *effect.Result,
) mqtt.ReasonCode {
	name := strings.TrimPrefix(sub.Filter, topic.ClaimPrefix)
	if !command.ValidClaimName(name) {
		return mqtt.TopicFilterInvalid
	}
	if lapsed := all.resumable(from, name, cmd.Lease); lapsed != nil {
		all.resumeTicket(from, lapsed, cmd.Lease)
	}

	c := all.claimantFor(from)
	t := c.tickets[name]
	if t == nil {
		t = all.newTicket(from.Account, c, name)
		if t == nil {
			all.step.Counts.ClaimsRefused++
			return mqtt.QuotaExceeded
		}
	}
	t.lease = *cmd.Lease
	all.step.Changes.Touch(t)

	joined := t.event(effect.Joined)
	joined.ID = cmd.ID
	res.Claims = append(res.Claims, joined)
	return mqtt.ReasonCode(sub.QoS)
}

// newTicket adds a ticket to the end of a line. It returns nil if that would exceed a limit or the
// account's share.
func (all *Table) newTicket(a *account.Account, c *claimant, name string) *ticket {
	isNew := c.serial == 0
	if len(c.tickets) >= all.step.Limits.SessionSubscriptions || !all.hasRoom(a, 1+limit.OneIf(isNew)*c.cost()) {
		return nil
	}

	t := &ticket{owner: c, serial: all.nextSerial()}
	if isNew {
		c.serial = t.serial
		all.addClaimant(c)
	}
	all.addTicket(t, name)

	if t.prev == nil {
		all.giveToken(t)
		all.unsettled = append(all.unsettled, t.line)
	}
	return t
}

// hasRoom checks Limits.Claims, and the account's share of it.
func (all *Table) hasRoom(a *account.Account, cost int) bool {
	used := all.used
	if used+cost > all.step.Limits.Claims {
		return false
	}
	room := limit.CountPool(all.step.Limits.Claims, used)
	return all.accounts.Allows(all.accounts.Exceeds(a, limit.PoolClaims, room, cost, cost))
}

// nextSerial returns a new number for a ticket or claimant.
func (all *Table) nextSerial() uint64 {
	all.serial++
	all.step.Changes.Touch(all)
	return all.serial
}

// Unclaim takes a connection out of the line that a filter names, and reports whether
// it was in one.
func (all *Table) Unclaim(conn command.Conn, filter string, res *effect.Result) bool {
	name, isClaim := strings.CutPrefix(filter, topic.ClaimPrefix)
	c := all.claimantOf(conn)
	if !isClaim || c == nil || c.tickets[name] == nil {
		return false
	}
	res.Claims = append(res.Claims, c.tickets[name].event(effect.Left))
	all.releaseTicket(c.tickets[name])
	return true
}

// giveToken gives a ticket the next token. It is at least the event time in µs, so tokens rise
// even after an old backup is restored.
func (all *Table) giveToken(t *ticket) {
	all.step.Meter.Count(1, limit.RecordPrice)

	all.token = max(all.token+1, uint64(max(0, all.step.EventTime()/1000)))
	t.token, t.index, t.since = all.token, all.step.Index, all.step.SteadyTime()
	all.step.Counts.ClaimsGranted++
	all.step.Changes.Touch(all)
	all.step.Changes.Touch(t)
}

// Settle passes on the names that the transaction has freed, and reports each new holder. It
// runs last, so that no name goes to a connection that the same transaction ends, and no name
// appears vacant while it passes to the next holder.
func (all *Table) Settle(res *effect.Result) {
	res.Claims = slices.Grow(res.Claims, len(all.unsettled))
	for _, l := range all.unsettled {
		if l.first == nil {
			all.lines.Delete(l.topic)
		} else if l.first.token == 0 {
			all.giveToken(l.first)
		}
		e := effect.ClaimEvent{Kind: effect.HolderChanged, Name: l.name()}
		if t := l.holder(); t != nil {
			e = t.event(effect.HolderChanged)
		}
		if e.Token != l.announced {
			l.announced, res.Claims = e.Token, append(res.Claims, e)
		}
	}
	all.unsettled = nil
}

// Unsettled reports whether the transaction must end with Settle.
func (all *Table) Unsettled() bool { return all.unsettled != nil }
