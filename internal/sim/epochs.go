package sim

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/sim/picture"
)

// In scenarios with copies of disks, nodes exchange recovery reports and start a new epoch if necessary, as in
// internal/node/recovery.

const (
	// recoveryCheckGap is the time between two checks whether recovery is needed, and reportGap the time between two recovery reports,
	// in ns.
	recoveryCheckGap, reportGap = 1e9, 400e6
)

// epochState is a node's state concerning epochs.
type epochState struct {
	notes    epoch.Notes  // the epoch data that is stored on its disk
	number   uint64       // number of its current epoch
	domain   event.Domain // domain of that epoch
	recovery *epoch.Recovery
	report   event.RecoveryReport // its latest recovery report
	begins   bool                 // it may create events although it has lost some of its earlier ones
	checks   uint64               // number of scheduled recovery checks; only the latest one runs
}

// memberKeys returns the keys with which members sign their recovery reports. They are the same in all runs.
var memberKeys = sync.OnceValues(func() (private []*ecdsa.PrivateKey, public []*ecdsa.PublicKey) {
	for i := range event.MaxMembers {
		seed := sha256.Sum256([]byte{byte(i), byte(i >> 8)})
		key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), seed[:])
		if err != nil {
			panic(err) // happens for one seed in 2³²
		}
		private, public = append(private, key), append(public, &key.PublicKey)
	}
	return private, public
})

// openEpoch determines the epoch of the node from its disk.
func (h *host) openEpoch(empty bool) {
	if h.w.sc.Copied == 0 {
		return
	}
	notes, err := epoch.DecodeNotes(h.disk.notes)
	if err != nil {
		h.w.check.fail(LogHolds, "node %d: %v", h.index, err)
	}
	number := h.disk.epoch
	if empty {
		number = notes.Number()
	}
	h.enterEpoch(notes, number)
}

// enterEpoch initializes the epoch state of a starting process.
func (h *host) enterEpoch(notes epoch.Notes, number uint64) {
	var random [16]byte
	binary.BigEndian.PutUint64(random[:], h.w.rng.Uint64())
	h.epochState = epochState{notes: notes, number: number, domain: notes.Domains(event.Domain{})[number], checks: h.checks}
	h.recovery = epoch.New(h.index, h.w.sc.Members, h.domain, notes.Sealed, random)
	h.report.Waits = notes.Sealed
	h.disk.epoch, h.disk.domain = number, h.domain
}

// recordConnection records that a peer has connected or disconnected.
func (h *host) recordConnection(peer int, up bool) {
	switch {
	case h.recovery == nil:
	case up:
		h.recovery.Connected(peer, h.w.now)
	default:
		h.recovery.Disconnected(peer)
	}
}

// epochOf returns the number of the epoch that a member is in.
func (w *World) epochOf(member int) uint64 {
	if hosts := w.members[member].hosts; len(hosts) > 0 {
		return hosts[0].number
	}
	return w.check.number
}

// lacksState reports whether the node is past the first epoch, but has no checkpoint of its current epoch.
func (h *host) lacksState() bool { return h.correct && h.number > 0 && h.disk.round == 0 }

// outdated reports whether the members have begun a later epoch than that of the data on disk.
func (h *host) outdated() bool { return h.number < h.notes.Number() }

// dropAfterEpochEnd drops the decided rounds that come after the state with which the next epoch began.
func (h *host) dropAfterEpochEnd(rounds []consensus.Round) []consensus.Round {
	for i := range rounds {
		if h.outdated() && rounds[i].Number > h.notes.Links[h.number].Round() {
			return rounds[:i]
		}
	}
	return rounds
}

// hold keeps the driver from creating events until the node knows whether it has lost any of its own, and longer if the epoch may have to
// end.
func (h *host) hold() {
	if h.w.before != nil {
		h.driver.Hold(h.lacksState())
	}
	if h.w.sc.Copied == 0 || !h.correct {
		return
	}
	s := h.driver.Status()
	bound := h.report.Waits || s.Memory == driver.Forgotten && !h.begins
	h.driver.Hold(!s.Ready || bound && h.w.sc.RestoredBug != BeginsAnyhow)
}

// scheduleRecoveryCheck schedules the next check whether recovery is needed. The check repeats itself.
func (h *host) scheduleRecoveryCheck(ns int64) {
	if h.recovery == nil {
		return
	}
	h.checks++
	mine := h.checks
	h.w.after(ns, func() {
		if h.checks != mine || h.w.check.done {
			return
		}
		h.moveLiarToEpoch()
		pause := int64(recoveryCheckGap)
		if h.up() && !h.paused {
			if s, concerned := h.updateReport(); concerned {
				pause = reportGap
				h.askAll(s)
				h.endEpochLater(s)
			}
		}
		if h.checks == mine {
			h.scheduleRecoveryCheck(pause)
		}
	})
}

// updateReport updates the node's recovery report and returns it. It also reports whether any member needs recovery.
func (h *host) updateReport() (s event.RecoveryReport, concerned bool) {
	now := h.w.now
	s = h.recovery.Report(h.self(), now)
	h.saveRecoveryFlags(s.Forgotten, h.notes.Sealed || s.Sealed())
	if s.Sealed() {
		private, _ := memberKeys()
		if err := s.Sign(private[h.index], h.domain); err != nil {
			panic(err) // the key is valid
		}
	}
	h.report, h.begins = s, s.Forgotten && h.recovery.MayBegin(now)
	h.handleReady()
	if !h.up() {
		return s, false
	}
	return s, h.recovery.Concerned(now)
}

// endEpochLater ends the epoch if all members have sealed this node's state, that is, promised to begin the next epoch with it. It first
// waits for a while, so that this node's own promise can reach them.
func (h *host) endEpochLater(told event.RecoveryReport) {
	life := h.life
	h.w.after(reportGap/2, func() {
		if h.life != life || !h.up() || h.report.Next != told.Next {
			return
		}
		if l := h.recovery.Link(&told); l != nil {
			h.followLinks([]epoch.Link{*l})
		}
	})
}

// urgent reports whether events must be synced at once. That applies to events that the node has just created, and to all events while it
// is about to seal its state. If a peer has returned events that the node had created and lost, urgent first records that on disk.
func (h *host) urgent(events []*event.Event) bool {
	made := slices.ContainsFunc(events, func(e *event.Event) bool { return e.Creator == h.index })
	if h.recovery == nil || h.driver.Started() {
		return made && h.driver.Started() || h.recovery != nil && h.recovery.Sealing()
	}
	if made && h.driver.Status().Memory == driver.Forgotten {
		h.saveRecoveryFlags(true, h.notes.Sealed)
	}
	return h.recovery.Sealing()
}

// saveRecoveryFlags stores on disk whether the node has lost events of its own, and whether it has sealed its state.
func (h *host) saveRecoveryFlags(forgotten, sealed bool) {
	if h.notes.Forgotten != forgotten || h.notes.Sealed != sealed {
		h.notes.Forgotten, h.notes.Sealed = forgotten, sealed
		h.disk.notes = h.notes.Append(nil)
	}
}

// self returns this node's state for its recovery report. A faulty member bases that state on the reports of the others.
func (h *host) self() (me epoch.Self) {
	if !h.correct {
		return h.w.furthest()
	}
	s := h.driver.Status()
	unsettled := s.Memory == driver.Unsettled
	me = epoch.Self{
		Forgotten: s.Memory == driver.Forgotten || h.lacksState() || h.notes.Forgotten && unsettled, Unsettled: unsettled, Round: s.Pending - 1,
	}
	if !h.report.Waits || h.lacksState() || len(h.backlog) > 0 {
		return me
	}
	_, me.State = h.state.beginning(h.w.sc.SnapshotEvery)
	me.Round = h.state.round
	return me
}

// furthest returns the round and state of the correct member that has decided the most rounds, among those that wait for a new epoch.
func (w *World) furthest() (me epoch.Self) {
	w.eachHost(func(h *host) {
		if s := &h.report; h.correct && s.Waits && s.Round >= me.Round {
			me = epoch.Self{Round: s.Round, State: s.State}
		}
	})
	return me
}

// beginning returns the snapshot with which the next epoch would begin now, and the digest on which members agree.
func (s *state) beginning(every uint64) (base driver.Snapshot, digest [sha256.Size]byte) {
	base = driver.Beginning((s.round/every+1)*every, s.last)
	anchor := base.Anchor()
	b := binary.BigEndian.AppendUint64(anchor[:], s.round)
	for _, t := range s.sequences {
		b = binary.BigEndian.AppendUint64(b, t.incarnation)
		b = binary.BigEndian.AppendUint64(b, t.number)
		b = binary.BigEndian.AppendUint64(b, uint64(t.effects))
	}
	return base, sha256.Sum256(b)
}

// askAll exchanges reports with all peers.
func (h *host) askAll(s event.RecoveryReport) {
	for peer := range h.w.members {
		if h.connected[peer] && len(h.w.members[peer].hosts) > 0 {
			h.request(h.w.members[peer].hosts[0], s)
		}
	}
}

// request exchanges reports with one peer. A peer in a later epoch answers with the signed proofs (links) of the epoch changes that lead to
// that epoch.
func (h *host) request(peer *host, s event.RecoveryReport) {
	w, number, life, peerLife := h.w, h.number, h.life, peer.life
	w.net.carry(h.index, peer.index, func() {
		if peer.life != peerLife || !peer.up() || peer.paused {
			return
		}
		links, own := peer.answer(number, &s)
		w.net.carry(peer.index, h.index, func() {
			switch {
			case h.life != life || !h.up() || h.paused:
			case len(links) > 0:
				h.followLinks(links)
			case own != nil:
				h.recovery.Record(own, w.now)
			}
		})
	})
}

// answer answers a peer's report. The argument number is the peer's epoch.
func (h *host) answer(number uint64, s *event.RecoveryReport) (links []epoch.Link, own *event.RecoveryReport) {
	if number < h.number {
		return h.notes.Links[number:], nil
	}
	if number > h.number || h.outdated() || !h.correct && h.w.sc.Stance == Mute {
		return nil, nil
	}
	h.recovery.Record(s, h.w.now)
	mine, _ := h.updateReport()
	if !h.correct && h.w.sc.Stance == Restless {
		mine.Round, mine.Random[0], mine.Next = mine.Round+uint64(h.w.rng.IntN(2)), byte(h.w.rng.Uint32()), event.Domain{}
	}
	return nil, &mine
}

// carry runs a function at another member after the network delay, if the member can be reached.
func (n *network) carry(from, to int, do func()) {
	if !n.cut[from][to] && !n.cut[to][from] {
		n.w.after(n.delay(from, to), do)
	}
}

// followLinks stores the links by which the members have moved to later epochs, and restarts the node.
func (h *host) followLinks(links []epoch.Link) {
	if !h.correct || h.outdated() {
		return
	}
	_, public := memberKeys()
	next, err := h.notes.Follow(links, public[:h.w.sc.Members], event.Domain{})
	if err != nil {
		h.w.check.fail(OneEpoch, "node %d receives invalid proofs of epoch changes: %v", h.index, err)
		return
	}
	h.disk.notes = next.Append(nil)
	h.w.say("%s follows to epoch %d", picture.Name(h.index), next.Number())
	h.crash()
	h.returnAfter(h.w.between(0, 10*h.w.sc.Delay))
}

// beginNextEpoch begins the next epoch. It keeps the applied state if the members have sealed that state, and otherwise discards all
// data. In both cases the node restarts.
func (h *host) beginNextEpoch() {
	w := h.w
	base, digest := h.state.beginning(w.sc.SnapshotEvery)
	link := &h.notes.Links[h.number]
	notes, state := h.notes, h.state.clone()
	if h.number+1 < notes.Number() || digest != link.State() && w.sc.RestoredBug != KeepsItsState {
		w.say("%s went elsewhere, and begins without anything", picture.Name(h.index))
		h.restartOnEmptyDisk(nil, 0, event.Domain{})
		return
	}
	w.check.beginEpoch(h, link, &base)
	state.round = base.Round
	h.restartOnEmptyDisk(notes.Append(nil), h.number+1, link.Next())
	if err := h.disk.install(checkpoint{round: base.Round, base: &base, state: state}); err != nil {
		w.check.fail(LogHolds, "node %d: %v", h.index, err)
		return
	}
	h.disk.stop(false)
	h.log.forgot, h.log.events = false, nil
	w.say("%s begins epoch %d after round %d", picture.Name(h.index), h.number+1, state.round)
}

// restartOnEmptyDisk restarts the process on a new disk that only holds the given encoded epoch.Notes, epoch number and domain.
func (h *host) restartOnEmptyDisk(notes []byte, number uint64, domain event.Domain) {
	h.crash()
	full := h.disk.full
	h.disk = h.newDisk()
	h.disk.full, h.disk.notes, h.disk.epoch, h.disk.domain = full, notes, number, domain
	h.log.forgot = true
	h.returnAfter(h.w.between(0, 10*h.w.sc.Delay))
}

// moveLiarToEpoch moves a faulty member to the epoch that the others have started.
func (h *host) moveLiarToEpoch() {
	c := h.w.check
	if h.correct || h.number == c.number {
		return
	}
	h.enterEpoch(epoch.Notes{Links: c.links}, c.number)
	h.beginGraph()
	h.liar = &liar{host: h, scheme: schemes[h.w.sc.Scheme](h.w), forged: make(map[event.ID]bool)}
	clear(h.connected)
	h.connectAll()
}

// beginGraph gives a faulty member a driver at the beginning of the present graph.
func (h *host) beginGraph() {
	d, err := driver.Restore(h.config(), *h.w.check.base, h.clock())
	if err != nil {
		panic(err) // cannot happen: the snapshot is a valid start of a graph
	}
	h.driver = d
}
