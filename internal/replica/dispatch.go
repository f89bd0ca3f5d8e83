package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// This file leads each command to the code that executes it.

// execute executes a decoded command, with the session of its connection if that is live.
func (m *Machine) execute(cmd command.Command, res *effect.Result) effect.Outcome {
	var s *session
	if c, ok := cmd.(command.OfConnection); ok {
		s = m.node(res.Node).connections[c.ConnectionNumber()]
	}
	m.task.command = cmd
	m.task.client = s.origin()

	if outcome := m.may(res.Node, cmd); outcome != effect.Applied {
		return outcome
	}

	if s != nil && m.ReviewsSessions() {
		m.reviewAhead(s, res)
	}
	if s == nil || !s.connected {
		return m.executeWithoutSession(cmd, res)
	}

	m.sessions.expandBookmark(s)
	switch c := cmd.(type) {
	case *command.Publish:
		if s.attempts.isPassed() {
			m.step.Lose(loss.ConnectionReplaced, s.owner(), 1)
			return effect.Stale
		}
		m.endLateMessages(s)
		if c.Link != (command.Link{}) {
			return m.publishLinked(s, c, res)
		}
		return m.publish(&s.publisher, s, c, res)
	case *command.Release:
		return m.sessions.release(s, c.PacketID)
	case *command.Subscribe:
		return m.subscribe(s, c, res)
	case *command.Recall:
		return m.recall(s, c, res)
	case *command.Unsubscribe:
		return m.unsubscribe(s, c, res)
	case *command.HangUp:
		return m.noteHangUp(s, res)
	case *command.CheckWill:
		return m.sessions.checkWill(s, &c.Check)
	case *command.ForgetClaims:
		return m.forgetClaims(s)
	case *command.Ack:
		return m.acknowledge(s, c)
	case *command.FailJob:
		return m.failJob(s, c.Number, c.Why)
	case *command.SteerWorker:
		return m.steerWorker(s, c, res)
	case *command.TakeBacklog:
		return m.takeBacklog(s, c, res)
	case *command.Replay:
		return m.continueReplay(s, c, res)
	case *command.End:
		return m.end(s, c, res)
	}
	return effect.Invalid // a second CONNECT on the same connection
}

// executeWithoutSession executes a command that has no live connection.
func (m *Machine) executeWithoutSession(cmd command.Command, res *effect.Result) effect.Outcome {
	from, ok := cmd.(command.OfConnection)
	if !ok {
		return m.executeForNode(cmd, res)
	}
	if v := m.node(res.Node).visitors[from.ConnectionNumber()]; v != nil {
		m.task.client = &v.publisher
		return m.executeVisiting(v, cmd, res)
	}

	switch c := cmd.(type) {
	case *command.Connect:
		m.runOverdueTimers(c.ClientID, res)
		return m.connect(c, res)
	case *command.Publish:
		if s := m.node(res.Node).overtaken[c.Connection]; s != nil {
			m.task.client = s.origin()
			return m.publishOvertaken(s, c, res)
		}
	case *command.End:
		if m.claims.NoteClosure(c, res) {
			return effect.Applied
		}
	}
	return effect.Stale
}

// executeVisiting executes a command of a visitor.
func (m *Machine) executeVisiting(v *visitor, cmd command.Command, res *effect.Result) effect.Outcome {
	if v.held {
		return effect.Stale
	}

	switch c := cmd.(type) {
	case *command.Publish:
		return m.publishVisiting(v, c, res)
	case *command.End:
		m.endVisit(v, c.PublishWill, res)
		return effect.Applied
	case *command.Connect:
		return effect.Invalid
	}
	return effect.Stale
}

// executeForNode executes a command that belongs to no connection.
func (m *Machine) executeForNode(cmd command.Command, res *effect.Result) effect.Outcome {
	if c, ok := cmd.(*command.Before); ok && m.Time() > c.Deadline {
		return effect.Late
	}

	switch c := command.Unwrap(cmd).(type) {
	// The stream.
	case *command.Tick:
		return effect.Applied
	case *command.Piece:
		return m.collectPiece(c, res)
	case *command.Fragment:
		return m.collectFragment(c, res)
	case *command.CaughtUp:
		return m.answerCheck(c, res)

	// The time.
	case *command.ReportClock:
		return m.corrections.Report(res.Node, c)
	case *command.SetTime:
		return m.corrections.Ask()
	case *command.Restored:
		return m.noteRestore(c)

	// Members, and their votes.
	case *command.Suspect:
		return m.suspect(c, res)
	case *command.Rise:
		return m.rise(c)
	case *command.AskLimits:
		return m.askLimits(c, res)
	case *command.OfferMemory:
		return m.offerMemory(c, res)
	case *command.AskTrust:
		return m.askTrust(c, res)
	case *command.Approve:
		approval := membership.Approval{Member: res.Node, List: c.List, Until: c.Until}
		return m.updatePoll(m.meta.poll.Approve(m.members.list, approval, m.Time()))
	case *command.Confirm:
		return m.updatePoll(m.meta.poll.Confirm(m.members.list, c.List, &c.Promise, m.Time()))

	// Followers.
	case *command.Invite:
		return m.followers.admission.Invite(c, res)
	case *command.Revoke:
		return m.followers.admission.Revoke(c, res)
	case *command.Admit:
		return m.admit(c, res)
	case *command.RemoveFollower:
		return m.removeFollower(c, res)
	case *command.NameFollower:
		return m.followers.nameFollower(c, res)
	case *command.StopFollower:
		return m.stopFollower(res)
	case *command.StartFollower:
		return effect.Invalid // runStart takes all valid ones

	// Users and their clients.
	case *command.Put:
		return m.keyValues.Put(c, res)
	case *command.SetMarks:
		return m.marks.Set(c, res)
	case *command.SetQuota:
		return m.accounts.SetQuota(c, res)
	case *command.Ban:
		return m.bans.Ban(c, res)
	case *command.Unban:
		return m.bans.Unban(c, res)
	case *command.Disconnect:
		return m.disconnect(c, res)
	case *command.RemoveSession:
		return m.removeSession(c, res)
	case *command.DropWill:
		return m.dropWill(c, res)
	case *command.FreePacketID:
		return m.sessions.freePacketID(c)
	case *command.CancelTimer:
		return m.cancelTimer(c)
	case *command.ReleaseClaim:
		return m.claims.Release(c)

	// Work queues.
	case *command.SetQueue:
		return m.setQueue(c, res)
	case *command.RemoveQueue:
		return m.removeLane(c)
	case *command.RepairQueue:
		return m.repairQueue(c, res)

	// Bridges.
	case *command.SetBridges:
		return m.bridges.Set(c, res)
	case *command.SteerBridge:
		return m.bridges.Steer(c, res)
	case *command.Import:
		return m.importMessage(c, res)
	case *command.Resend:
		return m.resend(c, res)
	}
	return effect.Stale // only a Part has no case, and runPart takes those
}
