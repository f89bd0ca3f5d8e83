package node

import (
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// publishStatus makes the driver's status available to other goroutines, and logs the changes that
// an operator should know.
func (l *loop) publishStatus() {
	s := l.driver.Status()
	if l.node.whyOutside() != "" {
		s.Absent = nil // a node that is not a current member does not wait for others to start a new cluster
	}
	for slot, box := range l.node.peers {
		s.Peers[slot].Connected = box.connected // only a member's driver knows
	}
	l.node.driverStatus.Store(&s)

	l.prover.trackProgress(&s, l.inputsRead)
	if submitted := l.prover.prove(); submitted {
		l.work.commands++
	}

	l.logKeyInUse(s.Double)
	l.notifyRecovery(&s)
	l.founding.logIfDue(s.Absent, l.node.cfg.Now(), l.node.cfg.Logger)
	if s.Err != nil && !l.failed {
		l.failed = true
		l.node.cfg.Logger.Error("ordering has stopped for good", zap.Error(s.Err))
	}

	lost := l.node.fetcher.lost()
	l.logLost(lost && !l.node.fetcher.readingLog.Load()) // no warning while a peer's log supplies the missing events
	l.wakeFetcher(lost)

	l.logForks(&s)
	l.logQuorum()
	l.node.noteCutOff(s.Founding, l.quorum)
}

// logQuorum logs when the node reaches or loses its quorum.
func (l *loop) logQuorum() {
	quorum := l.node.Quorum()
	switch {
	case quorum && !l.quorum:
		l.node.cfg.Logger.Info("quorum reached", zap.Ints("missing_members", l.missing()))
	case !quorum && l.quorum && !l.node.replacer.holds.Load():
		l.node.cfg.Logger.Warn("quorum lost", zap.Ints("missing_members", l.missing()))
	}
	l.quorum = quorum
}

// notifyRecovery wakes the recovery coordinator and the loop when the driver learns more about
// whether this node has lost own events.
func (l *loop) notifyRecovery(s *driver.Status) {
	if s.Memory != l.memory || s.Ready != l.ready {
		l.memory = s.Memory
		l.ready = s.Ready
		l.node.recovery.Wake()
		l.node.wake()
	}
}

// logLost logs when the node becomes lost (too far behind for gossip to catch it up), and when
// that ends.
func (l *loop) logLost(lost bool) {
	switch {
	case lost && !l.lost && (!l.node.member() || l.node.whyOutside() != ""):
		l.node.cfg.Logger.Info("this node needs the state of the cluster", zap.Uint64("list", l.node.list.Number))
	case lost && !l.lost:
		l.node.cfg.Logger.Warn("missing events are gone from all peers; fetching a checkpoint",
			zap.Ints("missing_members", l.missing()))
	case !lost && l.lost:
		l.node.cfg.Logger.Info("missing events are available from peers again")
	}
	l.lost = lost
}

// wakeFetcher wakes the fetcher while gossip cannot catch the node up, and whenever a peer connects
// after a checkpoint was installed.
func (l *loop) wakeFetcher(lost bool) {
	if lost || l.joined && l.node.fetcher.installed.Load() {
		l.node.fetcher.wanted.Raise()
	}
	l.joined = false
}

// logForks logs the first time that each member signs two events with one sequence number.
func (l *loop) logForks(s *driver.Status) {
	for i, p := range s.Peers {
		if p.Forks > 0 && !l.forked[i] {
			l.forked[i] = true
			l.node.cfg.Logger.Warn("equivocation: member signed two events with one sequence number",
				l.node.memberField(i))
		}
	}
}

// logFewJudges warns of rounds with fewer judges than a supermajority. A faulty member may cause
// many, so it logs one a minute.
func (l *loop) logFewJudges(rounds []consensus.Round) {
	quorum := event.Members(len(l.node.cfg.Keys)).Quorum()
	for i := range rounds {
		r := &rounds[i]
		if len(r.Judges) >= quorum {
			continue
		}

		leftOut, ok := l.fewJudges.Spend(time.Now(), 1, time.Minute)
		if ok {
			l.node.cfg.Logger.Warn("a round has few judges because a member forked; its times may lag",
				zap.Uint64("round", r.Number), zap.Int("judges", len(r.Judges)), zap.Int("left_out", leftOut))
		}
	}
}

// missing returns the members that are not connected.
func (l *loop) missing() []int {
	n := l.node
	return n.list.Numbers(container.Indexes(len(n.peers), func(i int) bool {
		return i != n.cfg.Self && !n.peers[i].connected
	}))
}

// publishDiskError records for Status whether the log can be written, and logs when that changes.
func (l *loop) publishDiskError(err error) {
	switch {
	case err != nil && !l.stuck:
		l.node.cfg.Logger.Error("cannot write log; not participating in consensus", zap.Error(err))
		l.node.diskErr.Store(new(err.Error()))
		l.node.proof.revoke()
	case err == nil && l.stuck:
		l.node.cfg.Logger.Info("log can be written again")
		l.node.diskErr.Store(nil)
	}
}

// keyInUse is the reason that Ready gives when another process has made events with this
// node's key.
const keyInUse = "another process signs with this node's key"

// checkKeyInUse tells the driver that another process uses this node's key. It does so only if the
// transport has seen such a process, and the driver has received an event with this node's
// signature that it did not make.
func (l *loop) checkKeyInUse() {
	status := l.node.driverStatus.Load()
	if status == nil || !status.Foreign || status.State == driver.Doubled {
		return
	}

	if l.node.cfg.KeyInUse != nil && l.node.cfg.KeyInUse() {
		l.driver.KeyInUse()
	}
}

// logKeyInUse logs once that another process makes events with this node's key.
func (l *loop) logKeyInUse(d driver.Double) {
	if d.Seq == 0 || l.doubled {
		return
	}

	l.doubled = true
	l.node.cfg.Logger.Error(keyInUse+"; this node makes no more events until it restarts",
		zap.Int("shown_by", l.node.list.Members[d.Member].Number), zap.Uint64("event", d.Seq))
}
