package trace

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/trace/graph"
	"github.com/foxmq/foxmq/internal/util/container"
)

// report is one node's data for a trace. Its times are relative to Now, and therefore negative.
type report struct {
	Trace     Trace     `json:"trace"`
	Now       int64     `json:"now"` // ns since 1970, by the node's clock
	Parts     []part    `json:"parts"`
	Sightings sightings `json:"sightings"`

	node int // the reporting member; set by the receiver
}

// part is the Timeline of one message in a report.
type part struct {
	Key     key          `json:"key"`
	Content Content      `json:"content"`
	Event   *graph.Event `json:"event,omitempty"`
	Steps   []Step       `json:"steps"`
	Omitted int          `json:"omitted,omitempty"`

	of *report // set by merge
}

// readHere returns this node's report for a trace, or nil if the node does not have the trace.
func (t *Tracer) readHere(_ context.Context, name *string) (*report, error) {
	trace, timelines, found := t.copyOf(*name)
	if !found {
		return nil, nil
	}
	now := time.Now()
	r := &report{Trace: trace, Now: now.UnixNano(), Sightings: sightings{}}
	r.Sightings.add(0, t.graph.Sightings(now)...)
	for _, w := range timelines {
		p, marks := part{Key: w.key, Content: w.content, Omitted: w.omitted}, slices.Clone(w.marks)
		p.Content.Payload = trace.encode(w.payload)
		for _, carrier := range w.events {
			v := t.graph.Read(carrier)
			v.Messages = nil
			p.Event, marks = &v.Event, append(marks, t.marksOf(&v, w.key.Index)...)
			r.Sightings.add(v.Decided.Sub(now), v.Around...)
			if !v.Sighted().IsZero() {
				r.Sightings.add(v.Sighted().Sub(now), graph.Sighting{Ref: v.Ref})
			}
		}
		p.Steps = steps(marks, now)
		r.Parts = append(r.Parts, p)
	}
	return r, nil
}

func (t *Tracer) copyOf(name string) (trace Trace, timelines []Timeline, found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.named(name)
	if r == nil {
		return Trace{}, nil, false
	}
	all := slices.AppendSeq(slices.Collect(maps.Values(r.shared)), maps.Values(r.local))
	return r.describe(), container.Map(all, func(w *Timeline) Timeline { return *w }), true
}

// marksOf returns the steps that a hashgraph event has taken on this node. The index is that of the
// traced message.
func (t *Tracer) marksOf(v *graph.Vertex, index uint64) []mark {
	seen := mark{kind: Arrived, at: v.Seen, detail: fmt.Sprintf("in event %d of member %d", v.Seq, v.Creator)}
	if v.Creator == t.members.Self() {
		seen.kind = Packed
	}
	if v.Stale {
		seen.detail += ", which came too late to be ordered"
	}
	sent := mark{kind: Sent, at: v.Sent}
	if len(t.members.Numbers()) == 1 {
		sent.kind = Stored
	}
	applied := mark{kind: Applied, at: v.Applied}
	if index != 0 && v.FirstIndex <= index && index <= v.LastIndex {
		applied.detail = fmt.Sprint("at index ", index)
	}
	decided := mark{kind: Decided, at: v.Decided, detail: fmt.Sprint("in round ", v.OrderedIn)}
	return slices.DeleteFunc([]mark{seen, sent, decided, applied}, func(m mark) bool { return m.at.IsZero() })
}

// steps sorts the recorded steps (marks) by time, and computes how long each took since its
// predecessor. A step of the delivery to one receiver is a predecessor only within that delivery.
// The acknowledgement to the publisher is never a predecessor.
func steps(marks []mark, now time.Time) []Step {
	slices.SortStableFunc(marks, func(a, b mark) int { return cmp.Or(a.at.Compare(b.at), a.kind.rank()-b.kind.rank()) })
	list, last := make([]Step, len(marks)), map[*Delivery]time.Time{}
	for i, m := range marks {
		list[i] = Step{
			Kind:   m.kind,
			At:     m.at.Sub(now),
			Took:   m.at.Sub(cmp.Or(last[m.delivery], last[nil], m.at)),
			Detail: m.detail,
		}
		if m.delivery != nil {
			list[i].ClientID = m.delivery.receiver
		}
		if m.kind != Answered {
			last[m.delivery] = m.at
		}
	}
	return list
}
