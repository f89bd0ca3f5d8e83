package txpool

import (
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// The state machine may send a CONNECT back to its node, which then submits it again
// (command.Connect.AwaitsVerdict). Commands that had followed the first one into the stream would
// have no effect. So the pool keeps a client's commands until the broker has settled its CONNECT.
// They take their room meanwhile, and hold up no other client.

// unsettled is a CONNECT that awaits its verdict, with the commands that were submitted after it.
type unsettled struct {
	token effect.Token
	kept  []transaction

	byKeep bool // it waits for no CONNECT, but for the token of Keep
}

// keep reports whether a transaction has to wait for a verdict, and if so stores it. The caller
// holds mu.
func (p *Pool) keep(from fair.Key, t *transaction) bool {
	if u := p.unsettled[from]; u != nil {
		u.kept = append(u.kept, *t)
		p.kept++
		return true
	}

	if t.awaitsVerdict {
		p.unsettled[from] = &unsettled{token: t.token}
	}
	return false
}

// Keep keeps a client's further commands until Settle is called with the token. It does nothing if they
// wait for a verdict already.
func (p *Pool) Keep(from fair.Key, token effect.Token) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.unsettled[from] == nil {
		p.unsettled[from] = &unsettled{token: token, byKeep: true}
		p.keeps.Add(1)
	}
}

// Settle must be called with the result of each CONNECT, and lets the commands behind it proceed.
// The command first, unless it is nil, is put before them. It does not wait for room, which they may
// have used up. If it is a CONNECT, it takes the token and the place of the old one.
func (p *Pool) Settle(from fair.Key, token effect.Token, first command.Command) {
	p.change(func() (mustWake bool) {
		if !p.awaits(from, token) {
			return false
		}
		if first == nil {
			return p.release(from)
		}

		t := &transaction{since: time.Since(p.start)}
		t.setCommand(first)
		t.large = len(t.command) >= largeCost
		if t.connect {
			t.token = token
		}
		return p.lead(from, t)
	})
}

// Amend replaces a CONNECT that awaits a verdict by one for the same connection, if it is not in an
// event yet. It keeps the room of the old one.
func (p *Pool) Amend(from fair.Key, token effect.Token, cmd *command.Connect) {
	p.change(func() (mustWake bool) {
		if u, i := p.findKept(from, token); u != nil {
			u.kept[i].setCommand(cmd)
		}
		if !p.awaits(from, token) {
			return false
		}

		t, ok := p.removeConnect(from, token)
		if !ok {
			return false
		}
		t.setCommand(cmd)
		return p.lead(from, &t)
	})
}

// awaits reports whether a client's commands wait for this CONNECT. The caller holds mu.
func (p *Pool) awaits(from fair.Key, token effect.Token) bool {
	u := p.unsettled[from]
	return u != nil && u.token == token
}

// lead queues a transaction before those that are kept. They follow, unless it awaits a verdict. The
// caller holds mu.
func (p *Pool) lead(from fair.Key, t *transaction) (mustWake bool) {
	mustWake = p.enqueue(from, t)
	if t.awaitsVerdict {
		return mustWake
	}
	return p.release(from) || mustWake
}

// Withdraw removes a client's CONNECT if it is not in an event yet, and reports whether it did. The
// token's Owner must be comparable.
func (p *Pool) Withdraw(from fair.Key, token effect.Token) (withdrawn bool) {
	p.change(func() (mustWake bool) {
		var t transaction
		t, withdrawn = p.removeConnect(from, token)
		if !withdrawn {
			return false
		}

		p.bytes -= int(t.cost)
		p.room.give(int64(t.cost))
		return p.awaits(from, token) && p.release(from)
	})
	return withdrawn
}

// removeConnect takes a CONNECT out of the queue in which it waits. The caller holds mu.
func (p *Pool) removeConnect(from fair.Key, token effect.Token) (t transaction, ok bool) {
	u, i := p.findKept(from, token)
	if u == nil {
		return p.waiting.Remove(from, func(t *transaction) bool { return t.isConnect(token) && t.form == whole })
	}

	t = u.kept[i]
	u.kept = slices.Delete(u.kept, i, i+1)
	p.kept--
	return t, true
}

// findKept returns where a CONNECT is kept, or nil. The caller holds mu.
func (p *Pool) findKept(from fair.Key, token effect.Token) (u *unsettled, index int) {
	u = p.unsettled[from]
	if u == nil || u.token == token {
		return nil, 0
	}

	for i := len(u.kept) - 1; i >= 0; i-- {
		if u.kept[i].isConnect(token) {
			return u, i
		}
	}
	return nil, 0
}

// release queues the commands that are kept behind a CONNECT, up to the next one that awaits a
// verdict. The caller holds mu.
func (p *Pool) release(from fair.Key) (mustWake bool) {
	u := p.unsettled[from]
	if u.byKeep {
		u.byKeep = false
		p.keeps.Add(-1)
	}

	for len(u.kept) > 0 {
		t := u.kept[0]
		u.kept[0] = transaction{}
		u.kept = u.kept[1:]
		p.kept--

		mustWake = p.enqueue(from, &t) || mustWake
		if t.awaitsVerdict {
			u.token = t.token
			return mustWake
		}
	}
	delete(p.unsettled, from)
	return mustWake
}

func (t *transaction) isConnect(token effect.Token) bool { return t.connect && t.token == token }

func (t *transaction) setCommand(cmd command.Command) {
	c, connect := cmd.(*command.Connect)
	t.command = cmd.Append(nil)
	t.connect = connect
	t.awaitsVerdict = connect && c.AwaitsVerdict()
}
