package graph

import (
	"cmp"
	"context"
	"errors"
	"sort"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// MaxEvents is the maximum number of events that Look returns.
const MaxEvents = 2000

const (
	stayOn      = 30 * time.Second // how long the recorder stays on after Watch
	beginWithin = 5 * time.Second
)

// Errors of Look.
var (
	ErrNotRunning  = errors.New("the node is starting or cannot write its log; see /status")
	ErrNotRecorded = errors.New(
		"no recorded event has this index; only the latest are kept, and only while the graph is viewed or a trace runs",
	)
)

// Watch keeps the recorder on for a while. The returned channel is closed when recording has begun.
func (r *Recorder) Watch() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.on.Swap(true) {
		r.recording = recording{
			begun:   make(chan struct{}),
			arrived: map[event.ID]*Vertex{},
			byID:    map[event.ID]*Vertex{},
		}
		r.wake()
	}
	r.until = time.Now().Add(stayOn)
	return r.begun
}

// Look returns up to limit events: the latest ones, or, if index is not 0, those around the event
// that carries the transaction with that stream index.
func (r *Recorder) Look(ctx context.Context, limit int, index uint64) (Graph, error) {
	select {
	case <-r.Watch():
	case <-time.After(beginWithin):
		return Graph{}, ErrNotRunning
	case <-ctx.Done():
		return Graph{}, ctx.Err()
	}
	vertices := make([]Vertex, min(max(limit, 1), MaxEvents))
	g, n, err := r.copyTo(vertices, index)
	g.Now, g.Events = time.Now(), make([]Event, n)
	for i := range n {
		vertices[i].nameParents()
		g.Events[i] = vertices[i].Event
	}
	return g, err
}

func (r *Recorder) copyTo(dst []Vertex, index uint64) (g Graph, n int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n = min(len(dst), r.inserted.Len())
	first := r.inserted.Len() - n
	if index != 0 {
		v, at := r.carrier(index), r.inserted.Len()-1
		for at >= 0 && *r.inserted.At(at) != v {
			at--
		}
		if at < 0 {
			return g, 0, ErrNotRecorded
		}
		first = min(first, max(0, at-n/4)) // show mostly later events, because they decide the event's order
	}
	for i := range n {
		dst[i] = **r.inserted.At(first + i)
	}
	return Graph{Node: r.self, Round: r.pending}, n, nil
}

// Find returns the vertex of an event, or nil.
func (r *Recorder) Find(id event.ID) *Vertex {
	r.mu.Lock()
	defer r.mu.Unlock()
	return cmp.Or(r.arrived[id], r.byID[id])
}

// Carrier returns the vertex of the event that carries the transaction with the given stream index,
// or nil.
func (r *Recorder) Carrier(index uint64) *Vertex {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.carrier(index)
}

func (r *Recorder) carrier(index uint64) *Vertex {
	i := sort.Search(r.applied.Len(), func(i int) bool { return (*r.applied.At(i)).LastIndex >= index })
	if i == r.applied.Len() || (*r.applied.At(i)).FirstIndex > index {
		return nil
	}
	return *r.applied.At(i)
}

// Sightings returns when the latest events left this node or arrived at it.
func (r *Recorder) Sightings(now time.Time) []Sighting {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sightings(256, nil, now)
}

// Read returns a copy of a vertex.
func (r *Recorder) Read(v *Vertex) Vertex {
	r.mu.Lock()
	copied := *v
	r.mu.Unlock()
	copied.nameParents()
	return copied
}
