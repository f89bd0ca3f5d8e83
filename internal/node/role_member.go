package node

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/node/relay"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// memberRole is the role of a node that is, was or will be in the list of members.
type memberRole struct{ *Node }

func (n memberRole) peerConnected(l *loop, slot int, now int64) {
	if n.member() {
		l.driver.Connected(slot, now)
	}
	if n.peers[slot].mayBeEarlier.Load() { // it may have been upgraded
		n.levels.askNow.Raise()
	}
	n.voter.send(slot)
	n.recovery.Connected(slot)
}

func (n memberRole) lost(s driver.State, pending uint64) bool {
	if n.learner() {
		return n.fetcher.lostAtRound.Load() == pending
	}
	return s == driver.Lost || n.recovery.NeedsCheckpoint()
}

func (memberRole) hasEnoughLog(*logReader) bool { return false }

// mayInstall allows any state, since the members bound it by their memory.
func (memberRole) mayInstall(context.Context, checkpoint.Records) error { return nil }

func (memberRole) transitionsPause() time.Duration { return pace.Next(askEvery) }

func (n memberRole) leaveEpoch(transitions []epoch.Link) error { return n.recovery.Leave(transitions) }

func (n memberRole) makeRelay() {
	// The peers include a newcomer, with the number that it will have.
	self := -1
	all := membership.List{Members: n.peerSet.Load().Peers}
	if i := all.Find(&n.cfg.Key.PublicKey); i >= 0 {
		self = all.Members[i].Number
	}

	s := n.shared
	s.carrier = relay.NewMember(relay.MemberConfig{
		Self:        self,
		NodeTimeout: n.cfg.NodeTimeout,
		Report:      s.report,
		Table:       s.applied.Followers.Load,
		Connections: s.connectionsOf,
		Pool:        s.pool,
		Wake:        s.wake,
		Log:         n.cfg.Logger,
	})
}

func (s *shared) connectionsOf(node int) (count int) {
	_ = s.Do(func(m *replica.Machine) { count = m.Connections(node) }) // fails only if the node has stopped
	return count
}

// report returns what this member tells its followers.
func (s *shared) report() (relay.Report, []event.Vote) {
	n := s.present.Load()
	r := relay.Report{Epoch: n.epoch, Index: s.reportedIndex.Load(), Serves: n.abilities().serves}
	if n.cfg.Report != nil {
		r.Refusing, r.Access = n.cfg.Report()
	}
	return r, n.ballots.Signed()
}

// ReportChanged tells a member that the result of Config.Report has changed.
func (h *Host) ReportChanged() {
	if h.carrier != nil {
		h.carrier.Changed()
	}
}

func (n memberRole) maySubmit() bool { return n.abilities().active }

func (memberRole) mayCommand() error { return nil }

func (n memberRole) facts(p *driver.Status) roleFacts {
	f := roleFacts{
		held:     len(p.Absent) > 0 || n.recovery.Waits(),
		unproved: n.cfg.Prove && !n.proof.holds(),
		rising:   n.levels.rising(),
	}
	if f.held || p.Memory == driver.Forgotten {
		f.whyHeld = n.recovery.Reason(p)
		f.held = f.held || f.whyHeld != ""
	}
	return f
}

func (n memberRole) describe(s *Status) {
	switch {
	case n.member():
		s.OverBudget = n.applied.Skipped[n.number()].Load()
	case n.left:
		s.State = "leaving"
	default:
		s.State = "learning"
	}
}

func (n memberRole) begin() {
	if n.member() {
		n.carrier.Begin(n.domain)
	}
}

func (n memberRole) tasks() []task {
	if !n.member() || n.unusable() {
		return nil
	}
	return []task{n.levels.run, n.recovery.Run, n.askThroughPeers}
}

func (n memberRole) watch(m *replica.Machine) {
	n.watchDeadline(m)
	n.watchCorrections(m)
	n.watchBudgets(m)
	n.admissions.watch(m.Followers())

	n.reportedIndex.Store(m.Index())
	n.carrier.Changed()
}

func (n memberRole) beforeMail(l *loop, now int64) {
	l.resubmitSkipped()
	l.tick(now)

	l.resyncAfterMute(now)
	l.resendDropped(now)

	l.checkKeyInUse()
	l.updateHold()
	l.chooseRoundRobin(now)
	l.driver.ForcePause(n.switcher.learnerPause.needed.Load())
	if n.recovery.Founded() {
		l.driver.Found(now)
	}
}

func (n memberRole) afterMail(l *loop, now int64) {
	l.answerCheck(now)

	// The driver may now make an event; handleReady then logs and sends it.
	if n.backlog.Bytes() < applier.SoftBacklog {
		own := n.pool.News()
		carried := n.carrier.News()
		if own || carried {
			l.driver.Submitted(now)
		}
	}
}

func (n memberRole) afterOutput(l *loop) {
	if serves := n.abilities().serves; serves != l.serves {
		l.serves = serves
		n.carrier.Changed()
	}
	if l.stuck {
		return
	}

	// Only here is the driver's status fresh, and no further iteration may follow.
	l.suspecter.suspect(n.cfg.Now())
	l.endOrphans()
	if l.mustHold() != l.held {
		n.wake()
	}
}

func (n memberRole) feedsOthers() bool {
	return len(n.peerSet.Load().admitted) > 0 || len(n.applied.Followers.Load().Followers) > 0
}

func (memberRole) putsOffCheckpoints() bool { return false }
