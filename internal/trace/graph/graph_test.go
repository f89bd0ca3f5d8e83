package graph

import (
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// ring is four members that make events in turn, each with one transaction, and the node of
// the first.
type ring struct {
	*Recorder
	engine *consensus.Engine
	tips   [4]*event.Event
	made   int
	index  uint64
	spent  time.Duration // in the recorder
}

func newRing() *ring {
	r := &ring{engine: consensus.New(consensus.Config{Members: 4})}
	r.Recorder = NewRecorder(0, func() { go r.Record(r.engine, nil, nil) })
	return r
}

func (r *ring) grow(t testing.TB, events int) {
	for range events {
		e := &event.Event{
			Creator: r.made % 4, Seq: uint64(r.made/4 + 1), BirthRound: r.engine.Pending(), Time: int64(r.made + 1),
			Payload: event.AppendTransaction(nil, []byte{1}),
		}
		for _, p := range []*event.Event{r.tips[e.Creator], r.tips[(e.Creator+3)%4]} {
			if p != nil {
				e.Parents = append(e.Parents, event.Parent{
					Creator: p.Creator, Seq: p.Seq, BirthRound: p.BirthRound, ID: p.ID(),
				})
			}
		}
		if err := e.Seal(event.Domain{}); err != nil {
			t.Fatal(err)
		}
		r.tips[e.Creator], r.made = e, r.made+1
		rounds, start := r.engine.Insert(e), time.Now()
		r.Seen(e)
		r.Record(r.engine, []*event.Event{e}, rounds)
		for _, round := range rounds {
			for _, o := range round.Events {
				r.index++
				r.Applying(o.Event, r.index)
			}
		}
		r.spent += time.Since(start)
	}
}

func (r *ring) look(t testing.TB, limit int, index uint64) Graph {
	g, err := r.Look(t.Context(), limit, index)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestRecordsOnlyWhileSomebodyLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRing()
		r.grow(t, 500)
		g := r.look(t, MaxEvents, 0)
		first, last := g.Events[0], g.Events[len(g.Events)-1]
		if len(g.Events) != r.engine.Held() || !first.Ordered || last.Round < g.Round ||
			!last.Seen.IsZero() {
			t.Errorf("the first look has %d of %d events, from %+v to %+v", len(g.Events), r.engine.Held(), first, last)
		}
		time.Sleep(stayOn + 1)
		r.grow(t, 10)
		if r.on.Load() || r.inserted.Len() > 0 {
			t.Error("it still records")
		}
		if g := r.look(t, 1, 0); g.Events[0].Ref != (Ref{1, 128}) {
			t.Errorf("the next look ends with %+v", g.Events[0])
		}
	})
}

func TestRoundsAndBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRing()
		r.look(t, 1, 0)
		r.grow(t, keptEvents+100)
		if len(r.byID) != keptEvents || r.applied.Len() != keptEvents || len(r.open) > 50 || len(r.arrived) > 0 {
			t.Errorf("%d by ID, %d applied, %d open, %d arrived",
				len(r.byID), r.applied.Len(), len(r.open), len(r.arrived))
		}
		if _, err := r.Look(t.Context(), 1, 1); !errors.Is(err, ErrNotRecorded) {
			t.Errorf("the oldest index: %v", err)
		}
		events := r.look(t, 100, 5000).Events
		if events[25].FirstIndex != 5000 {
			t.Errorf("index 5000 is not in %+v", events[25])
		}
		for i, e := range events[4:] {
			self := events[i]
			if e.Parents[0] != self.Ref || e.Witness != (e.Round > self.Round) ||
				e.Judge != e.Witness || e.OrderedIn < e.Round {
				t.Fatalf("%+v\nafter %+v", e, self)
			}
		}
	})
}

// BenchmarkSecond measures a second of a busy cluster with one look: 3,000 events are more than 250
// rounds of four members have.
func BenchmarkSecond(b *testing.B) {
	r := newRing()
	r.look(b, 1, 0)
	for b.Loop() {
		r.grow(b, 3000)
		start := time.Now()
		if _, err := json.MarshalIndent(r.look(b, 300, 0), "", "  "); err != nil {
			b.Fatal(err)
		}
		r.spent += time.Since(start)
	}
	b.ReportMetric(100*r.spent.Seconds()/float64(b.N), "%core")
	b.ReportMetric(float64(r.engine.Pending())/float64(b.N), "rounds/op")
}
