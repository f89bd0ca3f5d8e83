package driver

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// handOutline gives a node the outline of an event, as it comes from the wire.
func (n *node) handOutline(t *testing.T, from int, e *event.Event) Ready {
	t.Helper()
	m, err := event.DecodeMessage((&event.Message{Events: []*event.Event{e}, Outlines: true}).Append(nil),
		event.Domain{})
	if err != nil {
		t.Fatal(err)
	}
	n.Receive(from, m, 2*ms)
	return n.handleReady()
}

// startIdle starts node 0 of four, which is connected to all and has nothing to order.
func startIdle() *node {
	n := start(4, 0)
	for p := 1; p < 4; p++ {
		n.Connected(p, ms)
	}
	n.answerBoot(ms, nil, 1, 2, 3)
	n.handleReady()
	return n
}

// child returns an event of a creator with these parents, of which the first may be its own.
func child(t *testing.T, creator int, parents ...*event.Event) *event.Event {
	t.Helper()
	e := event.Event{Creator: creator, Seq: 1, BirthRound: 1, Time: 1}
	for _, p := range parents {
		if e.Parents = append(e.Parents, p.AsParent()); p.Creator == creator {
			e.Seq, e.Time = p.Seq+1, p.Time+1
		}
	}
	return makeEvent(t, e)
}

func idsOf(events ...*event.Event) (ids []event.ID) {
	for _, e := range events {
		ids = append(ids, e.ID())
	}
	return ids
}

// requestsAfterASecond returns what the node asks for when it has waited long enough.
func (n *node) requestsAfterASecond() []event.ID {
	n.Tick(1000 * ms)
	return wanted(n.handleReady())
}

func TestOutlinesWaitForTheirParents(t *testing.T) {
	n := startIdle()
	c1 := child(t, 2)
	d1 := child(t, 3, c1)
	b1 := child(t, 1, d1)
	b2 := child(t, 1, b1)
	for _, e := range []*event.Event{b1, b2, d1} {
		if r := n.handOutline(t, e.Creator, e); len(r.Persist) > 0 {
			t.Fatalf("%v is inserted before its parents", e.ID())
		}
	}
	if got, want := idsOf(n.handOutline(t, 2, c1).Persist...), idsOf(c1, d1, b1, b2); !slices.Equal(got, want) {
		t.Errorf("inserted %v, want %v", got, want)
	}
	if ids := n.requestsAfterASecond(); len(ids) > 0 {
		t.Errorf("it asks for %v", ids)
	}
}

func TestAnOutlineThatCannotBeFilledInIsRequested(t *testing.T) {
	c1 := child(t, 2)
	b1 := child(t, 1, c1)
	for name, known := range map[string][]*event.Event{
		"the parent is missing":       nil,
		"the parent's creator forked": {makeEvent(t, event.Event{Creator: 2, Seq: 1, BirthRound: 1, Time: 7})},
	} {
		n := startIdle()
		n.hand(2, known...)
		if r := n.handOutline(t, 1, b1); len(r.Persist) > 0 {
			t.Errorf("%s, but the event is inserted", name)
		}
		if ids := n.requestsAfterASecond(); !slices.Equal(ids, idsOf(b1)) {
			t.Errorf("%s, and it asks for %v", name, ids)
		}
		got := idsOf(n.hand(1, c1, b1).Persist...)
		if !slices.Equal(got, idsOf(c1, b1)) || len(n.peers[1].outlines) > 0 {
			t.Errorf("%s; after the answer it has inserted %v, and %d outlines wait",
				name, got, len(n.peers[1].outlines))
		}
	}
}

// The fields of an outline are not covered by its signature, so a member can pair any of them with
// any ID.
func TestNothingInAnOutlineIsBelieved(t *testing.T) {
	n := startIdle()
	c1 := child(t, 2)
	for name, change := range map[string]func(*event.Event){
		"an event of the receiver":   func(e *event.Event) { e.Creator, e.Seq = 0, 9 },
		"an ancient event":           func(e *event.Event) { e.BirthRound = 0 },
		"an event of the far future": func(e *event.Event) { e.BirthRound = 1 << 40 },
		"a parent by no member":      func(e *event.Event) { e.Parents = []event.Parent{{Creator: 4, Seq: 1}} },
		"more parents than members":  func(e *event.Event) { e.Parents = make([]event.Parent, 5) },
		"a parent without a number":  func(e *event.Event) { e.Parents = []event.Parent{{Creator: 3}} },
	} {
		for _, liar := range []int{1, 3} {
			lie := *c1
			lie.Creator = liar
			change(&lie)
			if r := n.handOutline(t, liar, &lie); len(r.Persist) > 0 || n.State() != Active {
				t.Errorf("%s: %d events are inserted, and the state is %d", name, len(r.Persist), n.State())
			}
		}
	}
	b1 := child(t, 1, c1)
	if r := n.hand(1, b1); len(r.Persist) > 0 {
		t.Error("an event is inserted without its parent")
	}
	if got := idsOf(n.handOutline(t, 2, c1).Persist...); !slices.Equal(got, idsOf(c1, b1)) {
		t.Errorf("inserted %v", got)
	}
}

func TestWaitingOutlinesAreBounded(t *testing.T) {
	n := startIdle()
	e := child(t, 1)
	for range 3 * maxOutlines {
		e = child(t, 1, e)
		n.handOutline(t, 1, e)
	}
	if len(n.peers[1].outlines) != maxOutlines || n.Dropped() != 2*maxOutlines {
		t.Errorf("%d outlines wait, and %d were dropped", len(n.peers[1].outlines), n.Dropped())
	}
}

// The fork stays the creator's highest tip for ever.
func TestAnAncientForkDoesNotSpoilOutlines(t *testing.T) {
	c := startCluster(t, 4, 5*ms, Limits{})
	invented := event.Parent{Creator: 1, Seq: 1 << 40, BirthRound: 1, ID: event.ID{1}}
	c.keepBusy(1000 * ms)
	n := c.nodes[3]
	fork := makeEvent(t, event.Event{
		Creator: 1, Seq: 1<<40 + 1, BirthRound: n.engine.Pending(), Parents: []event.Parent{invented},
	})
	n.window.add(fork, n.self) // only here, since its creator would take it for a lost event
	c.keepBusy(2000 * ms)
	asked := 0
	n.told = func(r Ready) { asked += len(wanted(r)) }
	if c.keepBusy(1000 * ms); asked > 0 || n.window.byID[fork.ID()] == nil || !n.window.byID[fork.ID()].ancient {
		t.Errorf("it asks for %d events; the fork is %+v", asked, n.window.byID[fork.ID()])
	}
}

func TestUnfitOutlinesAreChargedToTheirSender(t *testing.T) {
	n := startIdle()
	c1, other := child(t, 2), makeEvent(t, event.Event{Creator: 2, Seq: 1, BirthRound: 1, Time: 7})
	for i := range int64(maxOutlines) {
		n.handOutline(t, 1, makeEvent(t, event.Event{
			Creator: 1, Seq: 1, BirthRound: 1, Time: 2 + i, Parents: []event.Parent{other.AsParent()},
		}))
	}
	if n.handOutline(t, 2, c1); n.Dropped() > 0 || !n.peers[1].outlines[0].unfit {
		t.Errorf("%d are dropped with the message of another peer; the first is %+v",
			n.Dropped(), n.peers[1].outlines[0])
	}
	if n.handOutline(t, 1, child(t, 1, other)); n.Dropped() != 1 {
		t.Errorf("%d are dropped with the sender's next one", n.Dropped())
	}
}

// traffic counts what the nodes of a cluster send to node 3.
type traffic struct{ outlines, whole, requests, loneTips int }

func watchTraffic(c *cluster) *traffic {
	seen := &traffic{}
	for _, n := range c.nodes {
		n.told = func(r Ready) {
			sends := slices.DeleteFunc(slices.Clone(r.Send), func(s Send) bool { return s.To != 3 })
			for _, s := range sends {
				if s.Message.Outlines {
					seen.outlines += len(s.Message.Events)
				} else {
					seen.whole += len(s.Message.Events)
				}
				seen.requests += len(s.Message.Want)
			}
			if len(sends) == 1 && len(sends[0].Message.Tips) > 0 {
				seen.loneTips++
			}
		}
	}
	return seen
}

func (c *cluster) keepBusy(ns int64) {
	for end := c.now + ns; c.now < end; c.run(20 * ms) {
		c.submit(0, 1)
	}
}

func TestABusyClusterSendsEachEventOnceAsAnOutline(t *testing.T) {
	c := startCluster(t, 4, 5*ms, Limits{})
	c.keepBusy(1000 * ms) // until all have said that they no longer observe
	own := func() uint64 { return c.nodes[0].creator.seq + c.nodes[1].creator.seq + c.nodes[2].creator.seq }
	before, seen := own(), watchTraffic(c)
	c.keepBusy(2000 * ms)
	if want := (traffic{outlines: int(own() - before)}); *seen != want || want.outlines == 0 {
		t.Errorf("sent %+v, want %+v", *seen, want)
	}
}

func TestAPeerThatLagsGetsWholeEvents(t *testing.T) {
	c := startCluster(t, 4, 5*ms, Limits{})
	c.cut[3] = true
	c.keepBusy(1000 * ms)
	seen := watchTraffic(c)
	if c.keepBusy(100 * ms); seen.outlines > 0 || seen.whole == 0 {
		t.Errorf("sent %+v", *seen)
	}
}

// The parent is not inserted, because it belongs to a round that this node has not reached.
func TestAnOutlineIsFilledInFromTheLastEventOfItsCreator(t *testing.T) {
	n := startIdle()
	b1 := makeEvent(t, event.Event{Creator: 1, Seq: 1, BirthRound: 2})
	b2 := makeEvent(t, event.Event{Creator: 1, Seq: 2, BirthRound: 2, Time: 1, Parents: []event.Parent{b1.AsParent()}})
	n.handOutline(t, 1, b1)
	if n.handOutline(t, 1, b2); n.waiting.byID[b2.ID()] == nil || len(n.peers[1].outlines) > 0 {
		t.Errorf("%d events and %d outlines wait", len(n.waiting.byID), len(n.peers[1].outlines))
	}
}

func TestWhatIsNotSentAsAnOutline(t *testing.T) {
	for name, change := range map[string]func(*node, *event.Event){
		"":                     func(*node, *event.Event) {},
		"a large payload":      func(_ *node, e *event.Event) { e.Payload = make([]byte, event.MaxOutlinePayload+1) },
		"an old parent":        func(_ *node, e *event.Event) { e.BirthRound++ },
		"a peer that lags":     func(_ *node, e *event.Event) { e.Seq++ },
		"a peer that observes": func(n *node, _ *event.Event) { n.peers[1].booting = true },
		"a fork": func(n *node, _ *event.Event) {
			n.hand(2, child(t, 2), makeEvent(t, event.Event{Creator: 2, Seq: 1, BirthRound: 1}))
		},
	} {
		n := startIdle()
		e := &event.Event{Seq: maxOutlines, BirthRound: 1 + oldParent, Parents: []event.Parent{{BirthRound: 1}}}
		if change(n, e); n.takesOutline(1, e) != (name == "") {
			t.Errorf("wrong choice for %q", name)
		}
	}
}
