package replica

import (
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/replica/timers"
)

// Package timers keeps the delayed messages. This file has what they have to do with clients.

func (m *Machine) timerClient(p *publisher, connected bool) timers.Client {
	return timers.Client{
		Space:     p.namespace(),
		Account:   p.account,
		Node:      p.conn.Node,
		Connected: connected,
		Lag:       func() int64 { return int64(m.lagFor(p)) * int64(time.Second) },
	}
}

// publishFired publishes a timer's message, unless its publisher is banned.
func (m *Machine) publishFired(t timers.Fired, res *effect.Result) (published bool) {
	from := &publisher{
		client:  t.Message.Sender.ClientID,
		user:    t.Message.Sender.User,
		conn:    command.Conn{Node: t.Node},
		account: t.Account,
	}

	outer := m.beginScheduled(TaskTimer, from)
	banned := m.bans.Matches(from.client, from.user, t.Address) || m.bans.MatchesUser(t.NormalUser)
	if banned {
		m.step.Lose(loss.TimerDropped, from.owner(), 1)
	} else {
		m.publishUnattended(from, t.Message, false, res)
	}
	m.task = outer
	return !banned
}

func (m *Machine) cancelTimer(c *command.CancelTimer) effect.Outcome {
	if c.WillOf == "" {
		return m.timers.Cancel(c.ID)
	}

	s := m.sessions.byClient[c.WillOf]
	if s == nil || s.connected || s.connectedAt != c.ID || !s.willSetsTimer() {
		return effect.Unknown
	}

	m.step.Meter.Count(1, limit.RecordPrice)
	s.willAt.stop()
	m.sessions.clearWill(&s.willOwner)
	m.step.Changes.Touch(s)
	m.step.Counts.TimersCancelled++
	return effect.Applied
}

func (s *session) willSetsTimer() bool {
	in := s.willInstructions
	return in != nil && in.Timer != nil && !in.Timer.Cancel
}

// HasTimer reports whether a timer of this name and topic waits in a connection's namespace.
func (m *Machine) HasTimer(conn command.Conn, name, topic string) bool {
	if s := m.node(conn.Node).connections[conn.Number]; s != nil && s.conn == conn {
		return m.timers.Has(s.namespace(), name, topic)
	}
	return false
}

// OwnerView says whose a session is, and whether it can still set a timer.
type OwnerView struct {
	ClientID, User string
	Connect        uint64 // index of the session's last CONNECT
	Connected      bool
	WillSetsTimer  bool
}

// ViewOwners is the sequence of all sessions, unordered like those of view.go.
func (m *Machine) ViewOwners(yield func(OwnerView) bool) {
	for _, s := range m.sessions.byClient {
		if !yield(OwnerView{s.client, s.user, s.connectedAt, s.connected, s.willSetsTimer()}) {
			return
		}
	}
}
