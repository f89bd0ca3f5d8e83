package graph

import (
	"cmp"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Vertex is the record of an event. The Recorder keeps changing it, so others must use
// Recorder.Read. It refers to no other vertex and to no payload, so keeping it costs little memory.
type Vertex struct {
	Event
	Sent    time.Time // only for this node's events: when the event had been logged and was about to be sent
	Applied time.Time // when its first transaction was applied

	// The times at which this node sent or received recent events; recorded when this event
	// was ordered.
	Around []Sighting

	id      event.ID
	parents []event.Parent
	numbers numbers
}

// numbers maps a creator's slot (its index in the member list) to its member number. If it is nil,
// each slot equals its member number.
type numbers []int

func (n numbers) of(slot int) int {
	if slot < len(n) { // a faulty member may name a parent with any slot
		return n[slot]
	}
	return slot
}

func (r *Recorder) newVertex(e *event.Event, seen time.Time) *Vertex {
	return &Vertex{id: e.ID(), parents: e.Parents, numbers: r.numbers, Event: Event{
		Ref: Ref{r.numbers.of(e.Creator), e.Seq}, Created: r.shown(e.Time), Seen: seen,
		Transactions: e.Transactions(), BirthRound: e.BirthRound,
	}}
}

// nameParents fills in Parents, on a copy of a vertex. It is done late because most vertices are
// never read.
func (v *Vertex) nameParents() {
	v.Parents = container.Map(v.parents, func(p event.Parent) Ref { return Ref{v.numbers.of(p.Creator), p.Seq} })
}

func (v *Vertex) addMessages(results []effect.Result) {
	for i := range results {
		for _, e := range results[i].Effects {
			if len(v.Messages) == keptMessages {
				return
			}
			if e.Kind == effect.Deliver {
				v.Messages = append(v.Messages, Message{results[i].Index, Clip(e.Message.Topic), Clip(e.ClientID)})
			}
		}
	}
}

// Sighting records when one of this node's events left it, or another member's event arrived.
// No event arrives before it has left, so the sightings of two nodes bound the offset between
// their clocks.
type Sighting struct {
	Ref
	Before time.Duration // how long before the list of sightings was made the event left or arrived
}

// sightings returns the sightings of the latest events and of the judges, the events that
// consensus has elected to decide a round's order. All nodes have the same judges, so the lists
// of two nodes overlap.
func (r *Recorder) sightings(latest int, judges []event.ID, now time.Time) []Sighting {
	list := make([]Sighting, 0, latest+len(judges))
	add := func(v *Vertex) {
		if v != nil && !v.Sighted().IsZero() {
			list = append(list, Sighting{v.Ref, now.Sub(v.Sighted())})
		}
	}
	for i := max(0, r.inserted.Len()-latest); i < r.inserted.Len(); i++ {
		add(*r.inserted.At(i))
	}
	for _, id := range judges {
		add(r.byID[id])
	}
	return list
}

// Sighted returns when the event left or arrived, or zero if that was before recording began.
func (v *Vertex) Sighted() time.Time { return cmp.Or(v.Sent, v.Seen) }
