package node

import (
	"context"
	"crypto/rand"
	"runtime"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// loop is the goroutine that owns the driver. It sleeps until there is input, gives all of it to
// the driver, and then handles the driver's output: it logs events, sends them, and puts decided
// rounds into the applier's backlog.
type loop struct {
	node      *Node
	transport Transport
	driver    *driver.Driver
	work      workDone
	fitted    int64 // the memory limit to which followMemory has fitted the buffers
	stuck     bool  // the events in the driver's pending output cannot be written to the log

	// Parts with a state of their own.
	writer    logWriter
	suspecter suspecter
	prover    prover

	// What is due when.
	timer         *time.Timer
	due           int64         // when the timer fires; 0: it is not set
	ticked        int64         // when the last command.Tick was submitted
	inputsRead    int64         // when readInputs last ran
	delaysChecked int64         // when the loop last checked the delays to the peers
	verifyTime    time.Duration // how long this computer takes to verify an event

	// This node's events and transactions.
	newest        uint64        // sequence number of the newest own event
	resubmittedAt uint64        // the value of the field newest when the pool last resubmitted its transactions
	staleToldAt   uint64        // its value when the followers were last told to send their batches again
	orphans       bool          // the state has connections from before this node's restart, or of members that left
	memory        driver.Memory // whether this node has lost own events, as of the driver's last published status
	ready         bool          // the field Ready of the driver's last published status
	held          bool          // mustHold, as the driver was last told
	serves        bool          // abilities.serves, as the followers were last told
	answer        checkAnswer

	// The peers.
	silent bool // outgoing messages were dropped during a transfer from a peer (see mute)
	joined bool // a peer connected in this iteration

	// What log lines have told the operator, so that they are not repeated.
	founding  foundingLog
	failed    bool           // ordering has stopped
	doubled   bool           // another process uses this node's key
	lost      bool           // the node is too far behind for gossip to catch it up
	quorum    bool           // there is a quorum
	forked    []bool         // by slot: this member signed two events with one number
	fewJudges logging.Budget // limits the warnings of logFewJudges
}

func newLoop(n *Node, t Transport) *loop {
	l := &loop{
		node:      n,
		transport: t,
		writer:    logWriter{node: n},
		prover:    prover{node: n},
		timer:     time.NewTimer(time.Hour),
		forked:    make([]bool, len(n.peers)),
	}
	l.suspecter = newSuspecter(n, l.submit)
	l.timer.Stop() // setTimer starts it
	l.driver = driver.New(l.config())
	return l
}

func (l *loop) config() driver.Config {
	n := l.node
	return driver.Config{
		Members: len(n.cfg.Keys),
		Self:    n.cfg.Self, // driver.Reader on a node that is not a member
		Domain:  n.domain,
		Epoch:   n.epoch,
		Source:  source{n},
		Unsure:  n.recovered.Unsure,

		Forgotten: n.notes.Forgotten || n.lostDataPath() != "",
		Durable:   true,
		Sign:      n.sign,
		Coin:      coin,
		Ahead:     n.cfg.Clock.Ahead,
		Filled:    n.cfg.Now,
		Link:      l.link,
		Refills:   func() bool { return n.Level() >= level.Refills },
		Count:     n.pool.Count,
		Patient:   func() bool { return n.pool.OnlyReports() && !n.carrier.Waiting() },
		Engine:    consensus.Config{SnapshotEvery: snapshotEvery, Alone: true},
		Policy:    n.cfg.Policy,
		Limits:    n.eventLimits(),

		Exclusive: true,
	}
}

// coin returns the random byte of a new event. Consensus uses it to break ties in an election that
// stays undecided (a coin round).
func coin() byte {
	var b [1]byte
	rand.Read(b[:]) // never fails
	return b[0]
}

func (l *loop) run(ctx context.Context) error {
	defer l.timer.Stop()
	if err := l.calibratePace(); err != nil {
		return err
	}

	for ctx.Err() == nil {
		l.iterate()
		installed := l.sleep(ctx)
		if installed {
			return ErrInstalled
		}
	}
	return nil
}

func (l *loop) iterate() {
	if !l.stuck {
		l.readInputs()
	}
	l.handleReady()
	l.node.role.afterOutput(l)
}

// submit submits a command of the loop's own. It fails if the pool is full.
func (l *loop) submit(cmd command.Command, token effect.Token) error {
	err := l.node.pool.TrySubmit(fair.Key{}, cmd, token)
	if err == nil {
		l.work.commands++
	}
	return err
}

// readInputs gives the driver all input since the last iteration.
func (l *loop) readInputs() {
	now := l.node.cfg.Now()
	l.prover.notePause(l.driver, l.inputsRead, now)
	l.inputsRead = now

	l.followMemory()
	l.dropPurged()
	l.node.role.beforeMail(l, now)

	// While applier or disk are far behind, the mailboxes fill up, and flow control slows the peers.
	if !l.node.backlog.Full() && !l.node.awaitsDisk() {
		for peer, box := range l.node.peers {
			now = l.readMail(peer, box, now)
		}
	}

	if l.driver.Ordering() {
		l.node.pool.ShareRounds()
	}
	l.node.role.afterMail(l, now)
	if next := l.driver.NextTick(); next != 0 && next <= now {
		l.driver.Tick(now)
	}
}

// readMail handles what is in a peer's mailbox, and returns the latest reading of the clock.
func (l *loop) readMail(peer int, box *mailbox, now int64) int64 {
	count := len(box.mail)
	if count == 0 {
		return now
	}

	// Mail may have come since the last reading, and an event must not be dated before its arrival.
	now = l.node.cfg.Now()
	for range count {
		l.work.mail++
		l.handleMail(peer, <-box.mail, now)
	}
	return now
}

// updateHold passes the result of mustHold to the driver.
func (l *loop) updateHold() {
	l.held = l.mustHold()
	l.driver.Hold(l.held)
}

// mustHold reports whether the driver must make no events, for example until the node knows which
// of its own events its disk has lost.
func (l *loop) mustHold() bool {
	n := l.node
	status := n.driverStatus.Load()
	if status == nil || !status.Ready || n.replacer.holds.Load() {
		return true
	}

	// Recovery is more lenient at the first level, which the rounds that wait for the applier may end.
	levelUnknown := status.Memory == driver.Forgotten && n.backlog.Bytes() > 0 && n.Level() == level.First
	return levelUnknown || n.recovery.Forbids(status) || !n.member() || n.listIsOld() || n.lacksState()
}

// endOrphans submits a no-op (command.Tick) as soon as the node may make events, if the state
// machine still has client connections from before the node's restart. The node's first transaction
// after a restart ends those connections.
func (l *loop) endOrphans() {
	status := l.node.driverStatus.Load()
	if !l.orphans || status == nil || status.State != driver.Active {
		return
	}

	err := l.submit(&command.Tick{}, effect.Token{})
	l.orphans = err != nil // the next iteration tries again
}

// handleMail handles a message of a peer, or the news that it has connected or disconnected.
func (l *loop) handleMail(peer int, m mail, now int64) {
	switch box := l.node.peers[peer]; {
	case m.inspect != nil:
		m.inspect(l.driver)

	case m.message != nil && l.node.lacksState():
		// Drop it: the events build on a state that this node does not have.

	case m.relayed:
		l.driver.ReceiveAnswer(peer, m.message, now)

	case m.message != nil:
		// The peer ignored our messages until it switched lists.
		if !box.gotMessage && l.node.list.Number > 1 && l.node.member() {
			box.gotMessage = true
			l.resync(peer, now)
			l.node.transitions.asks[peer].Raise()
		}
		l.receive(peer, m, now)

	case m.connected && !box.connected:
		box.connected = true
		l.joined = true
		l.prover.notePeerChange()
		l.node.connected.Add(1)
		l.node.transitions.asks[peer].Raise()
		l.node.role.peerConnected(l, peer, now)

	case !m.connected && box.connected:
		box.connected = false
		l.prover.notePeerChange()
		l.node.connected.Add(-1)
		l.driver.Disconnected(peer)
		l.node.recovery.Disconnected(peer)
	}
}

// receive gives a message to the driver, and counts the cost of requests and useless events against
// the peer's share of processor time.
func (l *loop) receive(peer int, m mail, now int64) {
	start := l.node.cfg.Now()
	handed, again := l.driver.Handed(peer)
	dropped := l.driver.Dropped()

	if !m.message.Outlines {
		l.node.graph.Seen(m.message.Events...)
	}
	l.driver.Receive(peer, m.message, now)

	nowHanded, nowAgain := l.driver.Handed(peer)
	cost := sentCost*int64(nowHanded-handed) + (resentCost-sentCost)*int64(nowAgain-again)
	cost += verifyCost * int64(min(l.driver.Dropped()-dropped, uint64(m.fresh)))

	msg := m.message
	onlyEvents := len(msg.Events) > 0 && len(msg.Want) == 0 && len(msg.Tips) == 0 && !msg.Boot && !msg.Answer
	if !onlyEvents {
		cost += min(l.node.cfg.Now()-start, maxAnswerCost)
	}
	l.node.peers[peer].throttle.asked.Add(cost)
}

// handleReady carries out the driver's output. Events must be on the disk first: while writing
// fails, the node does nothing else.
func (l *loop) handleReady() {
	r := l.driver.Ready()
	l.node.graph.Seen(r.Persist...) // those that came as outlines

	err := l.syncAndVoteEnd()
	if err == nil {
		err = l.persist(&r)
	}
	l.publishDiskError(err)
	if l.stuck && err == nil {
		l.node.wake() // input that came meanwhile is unread, and its signal is used up
	}
	l.stuck = err != nil
	if l.stuck {
		return
	}

	l.node.graph.Record(l.driver.Engine(), r.Persist, r.Ordered)
	l.logFewJudges(r.Ordered)

	lost := l.send(r.Send)
	l.node.feed.Add(r.Persist)
	segment := l.writer.takeSegment()
	l.node.backlog.Put(applier.Stages(&r, segment))
	l.resubmitStale(r.Stale)
	l.driver.Advance()

	l.node.reportStarved()
	for _, peer := range lost {
		l.resync(peer, l.node.cfg.Now())
	}

	l.publishStatus()
	l.node.trimFeed()
}

// persist logs the events in the driver's output, and then records this node's own.
func (l *loop) persist(r *driver.Ready) error {
	if err := l.writer.persist(l.driver, r); err != nil {
		return err
	}

	for _, e := range r.Persist {
		l.node.trackOwnEvent(e)
		if e.Creator == l.node.cfg.Self {
			l.node.firstOwn.add(e)
			l.newest = max(l.newest, e.Seq)
		}
	}
	return nil
}

// reportStarved tells the pool if the applier has nothing to do. This node's transactions that are
// already in events are then waiting for the peers or for a slow disk, not for the applier, so the
// pool may put more transactions into events.
func (n *Node) reportStarved() {
	if n.backlog.Bytes() == 0 {
		n.pool.Starved()
	}
}

// send gives messages to the transport, and returns the peers to which one was lost. While the node
// fetches a checkpoint or a log (loop.mute), it sends only reports.
func (l *loop) send(messages []driver.Send) (lost []int) {
	// The driver of an unusable state is empty, and would tell the peers that this node has no data.
	if !l.node.member() || l.node.unusable() {
		return nil
	}
	if l.mute() {
		l.silent = true
		messages = mutedReports(messages)
	}

	for _, s := range messages {
		sent := l.transport.Send(s.To, s.Message)
		if !sent {
			lost = append(lost, s.To)
		}
	}
	return lost
}

// mutedReports returns the reports among the messages, changed so that peers push no events. They
// tell the peers how many rounds this node can take.
func mutedReports(messages []driver.Send) (reports []driver.Send) {
	for _, s := range messages {
		if s.Message.IsReport() && !s.Message.Answer {
			report := *s.Message
			report.NoPush = true
			reports = append(reports, driver.Send{To: s.To, Message: &report})
		}
	}
	return reports
}

// resendDropped resynchronizes the peers for which the transport dropped votes.
func (l *loop) resendDropped(now int64) {
	for peer, box := range l.node.peers {
		dropped := box.dropped.Swap(false)
		if dropped && box.connected {
			l.resync(peer, now)
		}
	}
}

// resync has the driver catch up a peer that may have missed messages, and sends it this node's
// votes again.
func (l *loop) resync(peer int, now int64) {
	l.driver.Lost(peer, now)
	l.node.voter.send(peer)
}

// resubmitStale handles own events that went stale (will never be ordered). It resubmits their
// transactions and all later ones, since the state machine ignores the later ones until the stale
// ones are applied. Stale events from before the last resubmission are skipped, because their
// transactions are already in newer events.
func (l *loop) resubmitStale(stale []*event.Event) {
	l.node.stale.Add(uint64(len(stale)))
	if len(stale) == 0 {
		return
	}

	last := stale[len(stale)-1].Seq
	if last > l.staleToldAt {
		l.node.carrier.Stale()
		l.staleToldAt = l.newest
	}
	if last <= l.resubmittedAt {
		return
	}

	oldest, _ := l.node.pool.Oldest()
	l.node.staleNumber.Store(oldest + 1)
	l.node.pool.Resubmit()
	l.resubmittedAt = l.newest
	l.node.wake()
}

// sleep waits until something happens or something is due. It reports whether a checkpoint has been
// installed, which ends the loop.
func (l *loop) sleep(ctx context.Context) (installed bool) {
	l.setTimer()
	select {
	case <-ctx.Done():
	case <-l.node.wakes:
		l.yieldToClients()
	case missed := <-l.node.cfg.Pokes:
		l.poke(missed)
	case i := <-l.node.fetcher.installs:
		err := l.install(i)
		i.done <- err
		return err == nil
	case <-l.timer.C:
		l.due = 0
	}
	return false
}

// yieldToClients lets goroutines that are ready to run submit their transactions first, so that
// these share an event and a write. Go would run a woken goroutine before them. In a cluster,
// transactions gather during a round anyway, and peers wait for this loop.
func (l *loop) yieldToClients() {
	if l.node.lone() {
		runtime.Gosched()
	}
}

// retryDisk is the time until a failed write is repeated, in ns.
const retryDisk = int64(250 * time.Millisecond)

// setTimer sets the timer to the next time at which something is due.
func (l *loop) setTimer() {
	next := l.nextDue()
	if next == l.due {
		return
	}

	l.due = next
	if next == 0 {
		l.timer.Stop()
		return
	}
	l.timer.Reset(time.Duration(max(0, next-l.node.cfg.Now())))
}

// nextDue returns when the next timed action is due: a tick of the driver or the state machine, a
// check of absent or unresponsive peers, or a log line. It returns 0 if there is none.
func (l *loop) nextDue() (next int64) {
	if l.stuck {
		return l.node.cfg.Now() + retryDisk
	}

	times := [...]int64{
		l.driver.NextTick(), l.nextTick(), l.suspecter.nextDue(l.inputsRead), l.founding.due, l.answer.nextAt,
	}
	for _, at := range times {
		if at != 0 && (next == 0 || at < next) {
			next = at
		}
	}
	return next
}

// source gives the driver the pool's transactions and the followers' batches. It appears empty
// while the applier lags, and once a change of members ends the graph.
type source struct{ node *Node }

// slowPayload limits an event's payload while many changes wait for a checkpoint. Otherwise clients
// could change the state faster than the disk can write it, and each checkpoint would be larger
// than the last. The pool is fair, so clients that send little are not slowed.
const slowPayload = 2 << 10

// Waiting implements driver.Source.
func (s source) Waiting() bool {
	open := s.node.backlog.Bytes() < applier.SoftBacklog && !s.node.ended()
	return open && (s.node.pool.Waiting() || s.node.carrier.Waiting())
}

// Fill implements driver.Source.
func (s source) Fill(dst []byte, incarnation uint64, limit int) []byte {
	if s.node.backlog.Bytes() >= applier.SoftBacklog || s.node.ended() {
		return dst
	}

	limit = s.node.fitPayload(limit)
	if s.node.checkpointer.manyChanges.Load() {
		return s.node.carrier.Fill(dst, incarnation, limit, slowPayload)
	}
	return s.node.carrier.Fill(dst, incarnation, limit, limit)
}
