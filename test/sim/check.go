package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// checker checks the invariants at every step. Unlike a node, it can see the state of all
// correct nodes.
type checker struct {
	w       *World
	failure *Failure // the first violation, or nil
	done    bool
	logs    []*nodeRecord           // one for each correct node
	last    int64                   // consensus time of the last ordered transaction
	events  map[event.ID]*eventInfo // events that correct nodes have inserted
	sent    map[eventKey]event.ID   // events that correct nodes have sent to others
	made    int                     // number of events created by correct nodes

	// Witnesses that events of correct nodes strongly see (docs/internals/consensus.md,
	// section Seeing).
	strong map[witnessKey]event.ID

	// Whether correct nodes have elected a witness as famous (docs/internals/consensus.md,
	// section Fame).
	fame map[ballot]bool

	common  state // the state after applying all decided rounds
	shadow  shadow
	anchors map[uint64][32]byte     // by round: the hash of its snapshot
	voters  map[uint64]map[int]bool // by round: the members that have voted for its snapshot

	// Decides when a shadow (check_engines.go) starts; using World.rng would change the run.
	rng *rand.Rand

	latency []time.Duration

	// Longest time between the first decisions of two consecutive rounds, while clients submit.
	longest time.Duration

	at        int64             // when the last round was first decided
	decided   []consensus.Round // each round, as the first correct node decided it
	sequences [][]sequence      // the state after each round

	latest map[int]*eventInfo // by member: its last event that was added to events
	forked bool               // the events of some member are not one chain
}

// eventKey identifies an event of a member that does not fork.
type eventKey struct {
	creator int
	seq     uint64
}

// eventInfo is the checker's record of an event that at least one correct node has inserted.
type eventInfo struct {
	event   *event.Event
	parents []*eventInfo // the parents that match the event's claims
	acked   []int64      // by correct member: the time of its first event that descends from this one; −1 if none
	ordered bool
	stale   bool
}

// nodeRecord is the checker's record of one correct node and the rounds that it has decided.
type nodeRecord struct {
	host      *host
	rounds    int               // how many of checker.decided it has decided
	events    []*event.Event    // the events that it inserted, in order
	own       uint64            // sequence number of its last own event
	persisted map[event.ID]bool // events on its disk; true if it has also inserted them
	born      uint64            // sequence number of its first own event since its process started, 0 before
	forgot    bool              // its disk has lost data
}

func newChecker(w *World) *checker {
	return &checker{
		w:       w,
		common:  newState(w.sc.Members),
		rng:     rand.New(rand.NewPCG(w.sc.Seed, 5)),
		events:  make(map[event.ID]*eventInfo),
		latest:  make(map[int]*eventInfo),
		sent:    make(map[eventKey]event.ID),
		strong:  make(map[witnessKey]event.ID),
		fame:    make(map[ballot]bool),
		anchors: make(map[uint64][32]byte),
		voters:  make(map[uint64]map[int]bool),
	}
}

// join adds a correct node.
func (c *checker) join(h *host) {
	h.log = &nodeRecord{host: h, persisted: make(map[event.ID]bool)}
	c.logs = append(c.logs, h.log)
}

// rounds returns how many rounds the most advanced node has decided.
func (c *checker) rounds() uint64 { return uint64(len(c.decided)) }

// fail records a violated invariant.
func (c *checker) fail(invariant, format string, args ...any) {
	if c.failure == nil {
		c.failure = &Failure{invariant, fmt.Sprintf(format, args...), time.Duration(c.w.now - startTime), c.w.steps}
	}
}

// violates records a node's error as a violation of the invariant. It returns false if err is nil.
func (h *host) violates(invariant string, err error) bool {
	if err != nil {
		h.w.check.fail(invariant, "node %d: %v", h.index, err)
	}
	return err != nil
}

// ready checks the output of a node's driver before the node processes it.
func (c *checker) ready(h *host, r *driver.Ready) {
	c.w.watchReady(h, r)
	if !h.correct {
		return
	}
	l := h.log
	for _, e := range r.Persist {
		c.persist(l, e)
	}
	for _, s := range r.Send {
		for _, e := range s.Message.Events {
			if _, written := l.persisted[e.ID()]; !written {
				c.fail(PersistBeforeSend, "node %d sends event %v before writing it to disk", h.index, e.ID())
			}
		}
	}
	for i := range r.Ordered {
		c.order(l, &r.Ordered[i])
	}
	for _, e := range r.Persist {
		c.checkRoundsRise(l, c.events[e.ID()])
	}
	c.updateShadow(h, r)
	if c.w.steps%64 == 0 || len(r.Ordered) > 0 {
		c.status(h)
	}
}

// checkRoundsRise checks that the round of an inserted event is not below those of its parents.
func (c *checker) checkRoundsRise(l *nodeRecord, f *eventInfo) {
	engine := l.host.driver.Engine()
	round := engine.RoundOf(f.event.ID())
	for _, p := range f.parents {
		if p.event.BirthRound >= engine.Ancient() && engine.RoundOf(p.event.ID()) > round {
			c.fail(RoundsRise, "at node %d, event %v has round %d, but its parent %v has round %d", l.host.index,
				f.event.ID(), round, p.event.ID(), engine.RoundOf(p.event.ID()))
		}
	}
}

// persist records that a node has written an event to its log.
func (c *checker) persist(l *nodeRecord, e *event.Event) {
	if l.persisted[e.ID()] {
		c.fail(TakenInOnce, "node %d inserts event %v a second time", l.host.index, e.ID())
	}
	l.persisted[e.ID()] = true
	l.events = append(l.events, e)
	f := c.events[e.ID()]
	known := f != nil
	if !known {
		f = c.learn(e)
	}
	switch {
	case e.Creator != l.host.index:
		c.chain(e)
	case known: // the node created the event earlier, and had lost it
		l.own = max(l.own, e.Seq)
	default:
		c.create(l, f)
	}
}

func (c *checker) create(l *nodeRecord, f *eventInfo) {
	e := f.event
	if e.Seq != l.own+1 {
		c.fail(NoBranch, "node %d creates its event number %d after number %d", e.Creator, e.Seq, l.own)
	}
	c.checkNoFork(e)
	if c.w.sc.Found && c.made == 0 {
		if late := container.Find(c.logs, func(l *nodeRecord) bool { return !l.host.started }); late != nil {
			c.fail(FoundedByAll, "node %d creates an event before node %d has started", e.Creator, late.host.index)
		}
	}
	l.own = e.Seq
	c.made++
	c.w.addToTrace('m', e.Creator, int(e.Seq), nil)
	c.acknowledge(f, e.Creator, e.Time)
	l.born = cmp.Or(l.born, e.Seq)
	e.EachTransaction(func(_ int, b []byte) {
		if tx, ok := decode(b); ok && tx.incarnation != driver.Incarnation(0, l.born) {
			c.fail(Incarnation, "node %d uses incarnation %d, but its first event since the start was number %d",
				e.Creator, tx.incarnation, l.born)
		}
	})
}

// chain records an event that its creator sent to another node, and checks that a correct creator
// does not fork.
func (c *checker) chain(e *event.Event) {
	if e.Creator >= c.w.sc.liars() {
		c.checkNoFork(e)
		c.sent[eventKey{e.Creator, e.Seq}] = e.ID()
	}
}

// checkNoFork checks that the creator of e has not sent another event with the same
// sequence number.
func (c *checker) checkNoFork(e *event.Event) {
	if first, ok := c.sent[eventKey{e.Creator, e.Seq}]; ok && first != e.ID() {
		c.fail(NoBranch, "node %d created events %v and %v, both with sequence number %d",
			e.Creator, first, e.ID(), e.Seq)
	}
}

func (c *checker) learn(e *event.Event) *eventInfo {
	f := &eventInfo{event: e, acked: slices.Repeat([]int64{-1}, c.w.sc.Members)}
	for i := range e.Parents {
		claim, p := &e.Parents[i], c.events[e.Parents[i].ID]
		// Only faulty members make false claims, or events that are not later than their
		// previous one.
		if p != nil && p.event.AsParent() == *claim && (claim != e.SelfParent() || p.event.Time < e.Time) {
			f.parents = append(f.parents, p)
		}
	}
	c.events[e.ID()] = f

	if before := c.latest[e.Creator]; before != nil && !slices.Contains(f.parents, before) {
		c.forked = true
	}
	c.latest[e.Creator] = f
	return f
}

// acknowledge records that an event of a correct member descends from f and its ancestors. The
// argument stamp is that event's time.
func (c *checker) acknowledge(f *eventInfo, member int, stamp int64) {
	if f.acked[member] < 0 {
		f.acked[member] = stamp
		for _, p := range f.parents {
			c.acknowledge(p, member, stamp)
		}
	}
}

func (c *checker) status(h *host) {
	s := h.driver.Status()
	n := c.w.sc.Members
	h.violates(EnoughJudges, s.Err)
	recent := maxRecent*(n-c.w.sc.liars()) + maxLiar*c.w.sc.liars()
	if s.Waiting > maxWaiting*n || s.Missing > maxMissing || s.Kept > maxKept+recent {
		c.fail(BoundedMemory, "node %d holds %d events; %d more are waiting and %d are requested",
			h.index, s.Kept, s.Waiting, s.Missing)
	}
	engine := h.driver.Engine()

	// +2: the engine's placeholder vertex and the one for Engine.Preview.
	if engine.Held() > recent || engine.Vertices() > recent+2 {
		c.fail(BoundedMemory, "the engine of node %d holds %d events and %d vertices", h.index, engine.Held(),
			engine.Vertices())
	}
}

// Bounds on the events that a node holds. All but maxRecent and maxMissing are the driver's
// default limits.
const (
	maxWaiting = 4096  // events that wait for a parent, per peer
	maxRecent  = 1024  // events of a correct member that are not ancient: about 40 per round, for 26 rounds
	maxLiar    = 4096  // events of a faulty member that are not ancient
	maxKept    = 65536 // ancient events
	maxMissing = 8192  // requested events
)
