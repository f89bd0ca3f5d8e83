package trace

import (
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/trace/graph"
)

// Bounds on a Timeline.
const (
	maxReceivers = 10

	// A message can be in several events: if its event came too late to be ordered, it is put into
	// a new one.
	maxEvents = 4
)

// Timeline records the steps that one node has taken with a message. The methods of a nil Timeline
// do nothing.
type Timeline struct {
	tracer *Tracer

	// Guarded by tracer.mu. Elements of the slices never change, so a copy of the Timeline can be
	// read without the lock.
	key       key
	content   Content
	payload   []byte
	marks     []mark
	events    []*graph.Vertex
	receivers int
	omitted   int
}

// mark is a recorded step. A report converts it to a Step.
type mark struct {
	kind     Kind
	at       time.Time
	detail   string
	delivery *Delivery // nil: the step does not concern a particular receiver
}

// Mark records a step on the publisher's node.
func (t *Timeline) Mark(kind Kind, detail string) {
	if t == nil {
		return
	}
	t.tracer.mu.Lock()
	defer t.tracer.mu.Unlock()
	t.marks = append(t.marks, mark{kind, time.Now(), detail, nil})
}

// Packed records that an event of this node carries the message.
func (t *Timeline) Packed(id event.ID) {
	if t == nil {
		return
	}
	v := t.tracer.graph.Find(id)
	t.tracer.mu.Lock()
	defer t.tracer.mu.Unlock()
	t.carriedBy(v)
}

// carriedBy records that an event carries the message, unless the event is nil or already recorded.
// The caller holds tracer.mu.
func (t *Timeline) carriedBy(v *graph.Vertex) {
	if v != nil && !slices.Contains(t.events, v) {
		t.events = append(t.events[max(0, len(t.events)+1-maxEvents):], v)
	}
}

// Delivery is the part of a Timeline that concerns one receiver. The methods of a nil Delivery
// do nothing.
type Delivery struct {
	timeline *Timeline
	receiver string
	last     Kind // guarded by timeline.tracer.mu
}

// deliver returns a new Delivery, or nil if the timeline already has the given number of receivers.
func (t *Timeline) deliver(receiver string, most int) *Delivery {
	if t == nil {
		return nil
	}
	t.tracer.mu.Lock()
	defer t.tracer.mu.Unlock()
	if t.receivers >= most {
		t.omitted++
		return nil
	}
	t.receivers++
	return &Delivery{timeline: t, receiver: graph.Clip(receiver)}
}

// Mark records a step, unless the delivery has already reached that step or a later one.
func (d *Delivery) Mark(kind Kind, detail string) {
	if d != nil {
		d.mark(kind, detail)
	}
}

func (d *Delivery) mark(kind Kind, detail string) {
	w := d.timeline
	w.tracer.mu.Lock()
	defer w.tracer.mu.Unlock()
	if kind.rank() <= d.last.rank() {
		return
	}
	now := time.Now()
	if kind == Acknowledged && d.last == Queued { // the acknowledgement arrived before the write call returned
		w.marks = append(w.marks, mark{Written, now, "", d})
	}
	w.marks, d.last = append(w.marks, mark{kind, now, detail, d}), kind
}
