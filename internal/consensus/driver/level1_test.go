package driver_test

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/test/kit/level1"
)

// level1Graph is a hashgraph that a member of a simulated cluster took in, in that order.
type level1Graph struct {
	Kind    string // of the scenario
	Members int
	Events  []level1Event
}

// level1Event is an event without what follows from the rest: its ID, and those of its parents.
type level1Event struct {
	Creator    int
	Seq        uint64
	BirthRound uint64
	Time       int64
	Coin       byte
	Payload    []byte
	Parents    []level1Parent
}

// level1Parent is an event's parent: an event of the graph, by its position from 1, or a
// false claim.
type level1Parent struct {
	Place int           `json:",omitempty"`
	Claim *event.Parent `json:",omitempty"`
}

// events makes the graph's events.
func (g *level1Graph) events(t *testing.T) []*event.Event {
	var all []*event.Event
	for _, e := range g.Events {
		ev := &event.Event{
			Creator:    e.Creator,
			Seq:        e.Seq,
			BirthRound: e.BirthRound,
			Time:       e.Time,
			Coin:       e.Coin,
			Payload:    e.Payload,
		}
		for _, p := range e.Parents {
			if p.Claim == nil {
				of := all[p.Place-1]
				p.Claim = &event.Parent{Creator: of.Creator, Seq: of.Seq, BirthRound: of.BirthRound, ID: of.ID()}
			}
			ev.Parents = append(ev.Parents, *p.Claim)
		}
		if err := ev.Seal(event.Domain{}); err != nil {
			t.Fatal(err)
		}
		all = append(all, ev)
	}
	return all
}

// idle is the source of a member that has nothing to say.
type idle struct{}

func (idle) Waiting() bool                           { return false }
func (idle) Fill(dst []byte, _ uint64, _ int) []byte { return dst }

// level1Round is the part of a round that all members must agree on. One hash covers the judges,
// the order and the times.
type level1Round struct {
	Number  uint64
	By      int // events until it was decided
	Ordered int // events in it
	Last    int64
	Ancient uint64
	Hash    []byte
	Anchor  []byte // of every 32nd round's snapshot
}

// rounds has a member read the graph as from its log.
func (g *level1Graph) rounds(t *testing.T, alone bool) (all []level1Round) {
	d := driver.New(driver.Config{
		Members: g.Members, Source: idle{}, Engine: consensus.Config{SnapshotEvery: 32, Alone: alone},
	})
	for i, ev := range g.events(t) {
		d.Replay([]*event.Event{ev}, 1)
		ready := d.Ready()
		for _, r := range ready.Ordered {
			all = append(all, level1Round{
				Number: r.Number, By: i + 1, Ordered: len(r.Events), Ancient: r.Ancient, Hash: hashRound(&r),
			})
			if n := len(r.Events); n > 0 {
				all[len(all)-1].Last = r.Events[n-1].Time
			}
		}
		for _, s := range ready.Snapshots {
			anchor := s.Anchor()
			at := slices.IndexFunc(all, func(r level1Round) bool { return r.Number == s.Round })
			all[at].Anchor = anchor[:]
		}
		d.Advance()
	}
	return all
}

// checkAlone: with Config.Alone the rounds are the same, and a lone member decides each of them one
// event sooner.
func (g *level1Graph) checkAlone(t *testing.T, want []level1Round) {
	got := g.rounds(t, true)
	if g.Members == 1 {
		got = got[:len(got)-1]
		for i := range got {
			got[i].By++
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Error("Config.Alone changes the rounds")
	}
}

func hashRound(r *consensus.Round) []byte {
	h := sha256.New()
	for _, id := range r.Judges {
		h.Write(id[:])
	}
	for _, o := range r.Events {
		id := o.Event.ID()
		h.Write(binary.BigEndian.AppendUint64(id[:], uint64(o.Time)))
	}
	return h.Sum(nil)[:8]
}

// TestLevel1 compares the rounds of graphs with those that the program of release 0.1.0 decided.
// Among them are elections that went on until coins were flipped, members that forked and lied, and
// events that went ancient.
func TestLevel1(t *testing.T) {
	graphs := level1.Load[[]level1Graph](t, "testdata/level1/graphs.json.gz", nil)
	want := level1.Load(t, "testdata/level1/rounds.json.gz", func() (all [][]level1Round) {
		for i := range graphs {
			all = append(all, graphs[i].rounds(t, false))
		}
		return all
	})
	for i := range graphs {
		t.Run(graphs[i].Kind, func(t *testing.T) {
			got := graphs[i].rounds(t, false)
			graphs[i].checkAlone(t, want[i])
			for k, was := range want[i] {
				if k == len(got) || fmt.Sprint(got[k]) != fmt.Sprint(was) {
					t.Fatalf("round %d is\n%+v and was\n%+v", k+1, got[k:min(k+1, len(got))], was)
				}
			}
			if len(got) > len(want[i]) {
				t.Errorf("%d rounds are decided, and were %d", len(got), len(want[i]))
			}
		})
	}
}
