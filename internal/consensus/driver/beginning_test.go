package driver

import (
	"bytes"
	"errors"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// The snapshot that begins a graph survives encoding. Anything added to it is refused or dropped by
// the receiver.
func TestCheckBeginning(t *testing.T) {
	s := Beginning(77, 1e9)
	got, err := DecodeSnapshot(s.Append(nil), event.Domain{})
	if err != nil {
		t.Fatal(err)
	}
	last := makeEvent(t, event.Event{Creator: 1, Seq: 1, BirthRound: 78, Time: 5})
	got.AddLast(last)
	adopted, err := got.Adopt(4, s.Anchor())
	if err != nil || !bytes.Equal(adopted.Append(nil), s.Append(nil)) {
		t.Errorf("adopted as %+v: %v", adopted, err)
	}
	for name, lie := range map[string]func(*Snapshot){
		"round 0":      func(s *Snapshot) { s.Round = 0 },
		"round":        func(s *Snapshot) { s.Round++ },
		"time":         func(s *Snapshot) { s.Time = -1 },
		"a threshold":  func(s *Snapshot) { s.Thresholds[0]-- },
		"no threshold": func(s *Snapshot) { s.Thresholds = nil },
		"births":       func(s *Snapshot) { s.Births = []uint64{77} },
		"a judge":      func(s *Snapshot) { s.Judges = []event.ID{last.ID()} },
		"an event":     func(s *Snapshot) { s.Events = []*event.Event{last} },
	} {
		s := Beginning(77, 1e9)
		if lie(&s); !errors.Is(s.Check(4), ErrSnapshot) {
			t.Errorf("%s: accepted", name)
		}
	}
}

// A later epoch starts with n−f members and without waiting. Rounds, times and
// incarnations continue from the earlier epoch, and a log written since then replays on
// top of the first snapshot.
func TestEpochBegins(t *testing.T) {
	const epoch, round, time = 3, 77, int64(4e18)
	c := newCluster(Config{Members: 4, Epoch: epoch, Durable: true}, 10*ms)
	restore := func(n *node, cfg Config) {
		var err error
		if n.Driver, err = Restore(cfg, Beginning(round, time), c.now); err != nil {
			t.Fatal(err)
		}
	}
	var log []*event.Event
	for i, n := range c.nodes {
		restore(n, n.cfg)
		c.cut[i] = true
		n.told = func(r Ready) {
			for _, o := range r.Ordered {
				if o.Number <= round || len(o.Events) > 0 && o.Events[0].Time <= time {
					t.Errorf("node %d decides round %d", i, o.Number)
				}
			}
			if i == 0 {
				log = append(log, r.Persist...)
			}
		}
	}
	for i := range 3 {
		c.submit(i, 1)
		c.connect(i)
	}
	c.run(1e9)
	c.expectActive(t, 0, 1, 2)
	c.cut[3] = false
	c.connect(3)
	c.run(1e9)
	c.expectOrdered(t, 3)
	if got := c.nodes[0].load.incarnation; got != Incarnation(epoch, 1) || got <= Incarnation(epoch-1, 1e12) {
		t.Errorf("its incarnation is %d", got)
	}
	again := &node{}
	restore(again, c.nodes[0].cfg)
	if rounds, _ := replay(again, log); len(rounds) == 0 || rounds[0].Number != round+1 {
		t.Errorf("from its log it decides the rounds %v", numbers(rounds))
	}
}
