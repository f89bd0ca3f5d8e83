package graph

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	keptEvents   = 8192 // enough for a few seconds of a busy cluster
	keptMessages = 3    // messages kept per event

	// How many recent events' send or arrival times are kept with a decided round, to
	// compare clocks.
	keptAround = 24
)

// Recorder keeps the latest events, without their payloads, while recording is on (see Watch).
//
// Concurrency: the node's loop calls Seen and Record, and its applier calls Applying and Applied.
// The other methods are safe for use by many goroutines, and hold the lock only to copy.
type Recorder struct {
	wake       func() // makes the node's loop call Record
	on         atomic.Bool
	shortSteps atomic.Bool  // see UseShortSteps
	lead       atomic.Int64 // see SetLead

	mu        sync.Mutex
	self      int     // guarded by mu
	numbers   numbers // guarded by mu
	recording         // guarded by mu
}

// recording is the recorded data. It is zero while recording is off.
type recording struct {
	until   time.Time
	begun   chan struct{} // closed by the first Record
	pending uint64        // the round that is being decided; 0 before the first Record
	time    int64         // consensus time of the last ordered event

	arrived  map[event.ID]*Vertex // events seen since the last Record; not all of them will be inserted
	byID     map[event.ID]*Vertex // the vertices in inserted, by event ID
	inserted container.FIFO[*Vertex]
	applied  container.FIFO[*Vertex] // applied vertices with transactions, by stream index
	open     []*Vertex               // vertices whose rounds may still change
}

// NewRecorder returns the recorder of a member. It calls the function wake when it needs the node's
// loop to call Record.
func NewRecorder(self int, wake func()) *Recorder { return &Recorder{self: self, wake: wake} }

// SetMembers starts the graph of a new member list. The argument members has the member number for
// each slot (index in the list). Sequence numbers restart with a new list, so the recorded events
// are dropped.
func (r *Recorder) SetMembers(self int, members []int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.self = self
	r.numbers = members
	r.inserted = container.FIFO[*Vertex]{}
	r.open = nil
	clear(r.byID)
}

// ifOn calls f with the lock held, if recording is on.
func (r *Recorder) ifOn(f func(now time.Time)) {
	if !r.on.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.on.Load() {
		f(time.Now())
	}
}

// Seen records that events have been received or made.
func (r *Recorder) Seen(events ...*event.Event) {
	r.ifOn(func(now time.Time) {
		for _, e := range events {
			if id := e.ID(); r.arrived[id] == nil && r.byID[id] == nil {
				r.arrived[id] = r.newVertex(e, now)
			}
		}
	})
}

// Record records the events that the engine has inserted and the rounds that it has decided. It
// must be called after the events were written to the log, and before this node's own events
// are sent.
func (r *Recorder) Record(engine *consensus.Engine, inserted []*event.Event, decided []consensus.Round) {
	r.ifOn(func(now time.Time) {
		if r.pending == 0 {
			r.begin(engine)
		} else if len(inserted) > 0 && now.After(r.until) { // an idle cluster keeps its recorded graph
			r.on.Store(false)
			r.recording = recording{}
			return
		}
		unchanged := len(r.open)
		for _, e := range inserted {
			r.insert(e, now)
		}
		clear(r.arrived)
		for i := range decided {
			r.decide(&decided[i], now)
			unchanged = 0
		}
		r.findRounds(engine, r.open[unchanged:])
	})
}

// begin starts the recording with the events that the engine still holds.
func (r *Recorder) begin(engine *consensus.Engine) {
	held := engine.Snapshot()
	for _, e := range held.Events[max(0, len(held.Events)-MaxEvents):] {
		r.insert(e, time.Time{})
		r.byID[e.ID()].Ordered = engine.Ordered(e.ID())
	}
	r.decide(&consensus.Round{Number: held.Round, Judges: held.Judges}, time.Time{})
	r.findRounds(engine, r.open)
	close(r.begun)
}

func (r *Recorder) insert(e *event.Event, now time.Time) {
	if r.byID[e.ID()] != nil {
		return
	}
	v := r.arrived[e.ID()]
	if v == nil { // the event arrived before the last Record, and has waited for a parent
		v = r.newVertex(e, now)
	}
	if v.Creator == r.self {
		v.Sent = now
	}
	if r.inserted.Len() == keptEvents {
		delete(r.byID, (*r.inserted.First()).id)
		r.inserted.Pop()
	}
	r.byID[v.id] = v
	r.inserted.Push(v)
	r.open = append(r.open, v)
}

func (r *Recorder) decide(round *consensus.Round, now time.Time) {
	for _, id := range round.Judges {
		if v := r.byID[id]; v != nil {
			v.Round = round.Number
			v.Witness = true
			v.Judge = true
		}
	}
	var around []Sighting
	for _, o := range round.Events {
		v := r.byID[o.Event.ID()]
		if v == nil {
			continue
		}
		if around == nil && v.Transactions > 0 {
			around = r.sightings(keptAround, round.Judges, now)
		}
		v.Ordered = true
		v.OrderedIn = round.Number
		v.Decided = now
		v.ConsensusTime = r.timeOf(&o)
		v.Around = around
	}
	for _, e := range round.Stale {
		if v := r.byID[e.ID()]; v != nil {
			v.Stale = true
		}
	}
}

// UseShortSteps tells the recorder that the state machine takes its time from the events' medians
// (level.ShortSteps).
func (r *Recorder) UseShortSteps() { r.shortSteps.Store(true) }

// timeOf returns the consensus time of the next ordered event.
func (r *Recorder) timeOf(o *consensus.Ordered) time.Time {
	if r.shortSteps.Load() {
		r.time = max(o.Median, r.time+1)
	} else {
		r.time = o.Time
	}
	return r.shown(r.time)
}

// SetLead tells the recorder how far the times in events are ahead of consensus time, in ns.
func (r *Recorder) SetLead(lead int64) {
	if lead != r.lead.Load() {
		r.lead.Store(lead)
	}
}

// shown converts the time of a new event to consensus time.
func (r *Recorder) shown(eventTime int64) time.Time {
	return time.Unix(0, eventTime-r.lead.Load()).UTC()
}

// findRounds asks the consensus engine for the rounds of the given vertices, and removes those with
// a decided round from r.open.
func (r *Recorder) findRounds(engine *consensus.Engine, some []*Vertex) {
	for _, v := range some {
		switch round := engine.RoundOf(v.id); {
		case v.Judge:
		case round > 0:
			v.Round, v.Witness = uint64(round), engine.Witness(v.id)
		case v.Round == 0:
			r.inheritRound(v)
		}
	}
	r.pending = engine.Pending()
	r.open = slices.DeleteFunc(r.open[max(0, len(r.open)-keptEvents):], func(v *Vertex) bool {
		return v.Round < r.pending
	})
}

// inheritRound estimates the round of an event that arrived when its round was already being
// decided, so that the engine has no round for it. It uses the highest round of the event's
// parents. That is one too low if the event was its creator's first of a new round. If such an
// event is elected to decide the round's order (as a judge), decide sets the right round.
func (r *Recorder) inheritRound(v *Vertex) {
	for _, claim := range v.parents {
		if parent := r.byID[claim.ID]; parent != nil {
			v.Round = max(v.Round, parent.Round)
		}
	}
}

// Applying records that an event's transactions are applied next, starting at the given
// stream index.
func (r *Recorder) Applying(e *event.Event, index uint64) {
	if e.Transactions() == 0 {
		return
	}
	r.ifOn(func(now time.Time) {
		v := r.byID[e.ID()]
		if v == nil {
			return
		}
		v.Applied = now
		v.FirstIndex = index
		v.LastIndex = index + uint64(v.Transactions) - 1
		if r.applied.Len() == keptEvents {
			r.applied.Pop()
		}
		r.applied.Push(v)
	})
}

// Skipped records that the event's transactions from the given stream index on are not applied.
func (r *Recorder) Skipped(e *event.Event, index uint64) {
	r.ifOn(func(time.Time) {
		if v := r.byID[e.ID()]; v != nil && v.FirstIndex > 0 {
			v.LastIndex = index - 1
		}
	})
}

// Applied takes the results of consecutively applied transactions, and records the first few
// messages of each event.
func (r *Recorder) Applied(results []effect.Result) {
	r.ifOn(func(time.Time) {
		for len(results) > 0 {
			n := 1
			if v := r.carrier(results[0].Index); v != nil {
				n = min(len(results), int(v.LastIndex-results[0].Index)+1)
				v.addMessages(results[:n])
			}
			results = results[n:]
		}
	})
}
