package replica

import (
	"bytes"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Every command passes the gate, also one that was assembled. The gate only reads the state, so a
// command that it refuses changes nothing (docs/reference/trust.md).

// gateRule says who may submit a kind of command while rules are enforced.
type gateRule uint8

const (
	forNobody gateRule = iota
	forAnyNode
	forScopes // see scopeAllows
	forAdministrators
)

// mostMatching bounds the steps in which the gate matches the filters of one Subscribe.
const mostMatching = int(4 * baseBudget / stepPrice)

// ruleOf returns the rule for a command. FollowerMay restricts followers further.
func ruleOf(cmd Command) gateRule {
	switch c := cmd.(type) {
	case *Publish, *Connect, *Subscribe, *SteerWorker, *DropWill, *FreePacketID:
		return forScopes

	case *Ack, *Release, *Unsubscribe, *End, *HangUp, *Replay, *Recall, *FailJob, *ForgetClaims, *CheckWill:
		return forAnyNode // they reach only its own connections

	case *Suspect, *Approve, *AskLimits, *AskTrust, *OfferMemory, *CaughtUp, *Rise, *Confirm, *Admit:
		return forAnyNode // they are votes, or signed

	case *Tick, *Piece, *Fragment, *Part, *StartFollower, *StopFollower, *NameFollower:
		return forAnyNode // they concern only the node itself

	case *Put, *Ban, *Unban, *Disconnect, *RemoveSession, *CancelTimer, *ReleaseClaim, *SetQuota,
		*SetQueue, *RemoveQueue, *RepairQueue, *Invite, *Revoke, *RemoveFollower,
		*SetBridges, *SteerBridge, *Import, *Resend:
		return forAdministrators

	case *Before:
		return ruleOf(c.Command)
	}
	return forNobody
}

// NeedsAdministrator reports whether rules reserve a command to administrators. As an exception, any
// node may repeat an erasure.
func NeedsAdministrator(cmd Command) bool { return ruleOf(cmd) == forAdministrators }

// may returns Applied if the node may submit the command, and otherwise the command's outcome.
func (m *Machine) may(node int, cmd Command) Outcome {
	if follower.Is(node) && !FollowerMay(cmd) {
		return Invalid
	}
	if !m.trust.enforced {
		return Applied
	}

	if b, ok := cmd.(*Before); ok {
		cmd = b.Command
	}
	if !m.rulesAllow(node, cmd) {
		if follower.Is(node) && NeedsAdministrator(cmd) {
			return Invalid // a new erasure, as without rules
		}
		m.node(node).forbidden++
		return Forbidden
	}

	// A correct node cannot know whether a client ID is free, so this is not counted against it.
	if c, ok := cmd.(*Connect); ok && m.takeoverOf(c, &m.meter) == takeoverBarred {
		return Refused
	}
	return Applied
}

func (m *Machine) rulesAllow(node int, cmd Command) bool {
	switch ruleOf(cmd) {
	case forAnyNode:
		return true
	case forScopes:
		return m.scopeAllows(node, cmd)
	case forAdministrators:
		return m.Trust().IsAdministrator(node) || m.repeatsErasure(cmd)
	default:
		return false
	}
}

func (m *Machine) repeatsErasure(cmd Command) bool {
	put, ok := cmd.(*Put)
	if !ok {
		return false
	}

	old := m.keyValues.byKey[put.Key]
	return old != nil && old.isErasure() && bytes.Equal(put.Value, old.Value)
}

// scopeAllows judges a command that a node submits for a user.
func (m *Machine) scopeAllows(node int, cmd Command) bool {
	switch c := cmd.(type) {
	case *Connect:
		a := m.Trust().actor(node, c.User, c.ClientID)
		defer m.countActor(&a)
		return a.mayConnect(c.Will) == trust.Allowed
	case *DropWill:
		return m.mayServe(node, m.willHolder(c))
	case *FreePacketID:
		return m.mayServe(node, m.sessions.byClient[c.ClientID])
	case *Publish:
		s := m.node(node).speakerOf(c.Connection)
		return s == nil || m.permitsPublish(node, s, c)
	case connectionCommand:
		s := m.node(node).speakerOf(c.connection())
		return s == nil || m.connectionMay(node, s, cmd) // without one, the command is Stale
	}
	return false
}

// speakerOf returns the session in whose name a connection's commands run, or nil. It must search
// in the same order as Machine.execute, since a faulty node can use a number twice.
func (n *node) speakerOf(connection uint64) *session {
	if s := n.connections[connection]; s != nil {
		return s
	}
	if v := n.visitors[connection]; v != nil {
		return &v.as
	}
	return n.overtaken[connection]
}

// connectionMay judges a command of a live, visiting or overtaken connection.
func (m *Machine) connectionMay(node int, s *session, cmd Command) bool {
	t := m.Trust()
	a := t.actorOf(t.nodes[node], s)
	defer m.countActor(&a)

	// After the review, no connection has a forbidden ID.
	served := a.mayUseNode() == trust.Allowed && (!m.ReviewsSessions() || a.mayUseID() == trust.Allowed)

	switch c := cmd.(type) {
	case *Publish:
		return served && a.mayPublish(c) == trust.Allowed
	case *Subscribe:
		return served && m.mayTakeAll(&a, c)
	case *SteerWorker:
		return !c.Rejoin || served && a.mayTake(c.Filter)
	}
	return false
}

func (m *Machine) mayTakeAll(a *actor, c *Subscribe) bool {
	for i := range c.Subscriptions {
		filter := c.Subscriptions[i].Filter
		if a.grant.Steps > mostMatching || !a.mayTake(filter) {
			return false
		}

		if c.joins(filter) && !a.mayCreateQueue() {
			if name, _, _ := topic.ParseQueue(filter); m.work.lane(name) == nil {
				return false
			}
		}
	}
	return true
}

// mayServe reports whether a node may act for the user of a session, which may be nil.
func (m *Machine) mayServe(node int, s *session) bool {
	t := m.Trust()
	if s == nil || t.IsAdministrator(node) {
		return true
	}

	a := t.actorOf(t.nodes[node], s)
	defer m.countActor(&a)
	return a.mayUseNode() == trust.Allowed
}

// takeover says what a CONNECT may do with the session that has its client ID.
type takeover uint8

const (
	takeoverResumes takeover = iota // if there is one
	takeoverEnds                    // the rules forbid that session
	takeoverBarred                  // it is another user's
)

// takeoverOf judges a CONNECT whose user may have the client ID, and counts the work.
func (m *Machine) takeoverOf(c *Connect, work *meter) takeover {
	if !m.trust.enforced {
		return takeoverResumes
	}
	old := m.sessions.byClient[c.ClientID]
	if old == nil || m.hasEnded(old) || old.userUnknown() {
		return takeoverResumes
	}

	// A program keeps its session when its node becomes an administrator.
	t := m.Trust()
	operator := wantsOperator(c.ClientID, c.User)
	if operator && (!old.scoped || t.lastNode(old).Administrator) {
		return takeoverResumes
	}

	owner := t.ownerOf(old)
	allowed := owner.mayUseID() == trust.Allowed
	work.count(2*owner.grant.Steps, stepPrice) // Bars asks again
	switch {
	case !allowed:
		return takeoverEnds
	case owner.user == c.User:
		return takeoverResumes
	}
	return takeoverBarred
}
