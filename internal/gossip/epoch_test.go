package gossip

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// TestOtherEpochsAreNotHeard: messages of other epochs are dropped, without blaming the sender.
func TestOtherEpochsAreNotHeard(t *testing.T) {
	domain := event.Domain{'e'}
	nodes := newStar(t, 3, asIs)
	for _, n := range nodes[:2] {
		r := n.view.Load().roster
		r.Epoch, r.Domain = 300, domain
		n.SetRoster(r)
	}
	for range 2 {
		nodes[0].next(t, func(c call) bool { return c.kind == "connected" })
	}
	nodes[2].awaitConnected(t, 0)

	e := &event.Event{Seq: 1, BirthRound: 1, Time: 1}
	if err := e.Seal(domain); err != nil {
		t.Fatal(err)
	}
	m := &event.Message{Events: []*event.Event{e}}
	if !nodes[0].Send(2, m) || !nodes[0].Send(1, m) || !nodes[2].Send(0, &event.Message{Boot: true}) {
		t.Fatal("a message is lost")
	}
	if got := nodes[1].awaitMessage(t, 0); len(got.Events) != 1 || got.Events[0].ID() != e.ID() {
		t.Errorf("in the same epoch, %+v arrives", got)
	}
	nodes[0].stop()
	c := nodes[2].next(t, func(c call) bool { return c.peer == 0 && c.kind != "connected" })
	if c.kind != "disconnected" {
		t.Errorf("a message of another epoch arrives: %+v", c)
	}
	if got := nodes[2].Peers()[0].Malformed; got > 0 {
		t.Errorf("%d messages are taken for malformed", got)
	}
}

func TestEpochOfAFrame(t *testing.T) {
	for _, epoch := range []uint64{0, 1, 127, 128, 1 << 63} {
		body := (&event.Message{Boot: true}).Append(appendEpoch(nil, epoch))
		got, message, err := cutEpoch(body)
		if err != nil || got != epoch || len(message) != 4 {
			t.Errorf("epoch %d: read %d, %d bytes, %v", epoch, got, len(message), err)
		}
	}
	for _, body := range [][]byte{{epochMark}, {epochMark, 0}, {epochMark, 0x80}} {
		if _, _, err := cutEpoch(body); err == nil {
			t.Errorf("% x is taken", body)
		}
	}
}
