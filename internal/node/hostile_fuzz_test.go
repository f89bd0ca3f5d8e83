package node_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// FuzzHostilePeer has one member of four send arbitrary well-formed messages to another. Each is
// accepted or gives an error, and the node stays within its bounds. If sign is set, events and
// votes are signed first, as a faulty member could do.
func FuzzHostilePeer(f *testing.F) {
	p := newPuppet(f)
	signed := p.event(event.Event{Seq: 1, BirthRound: 1})
	for _, m := range []*event.Message{
		{},
		{Boot: true, Answer: true},
		{Events: []*event.Event{signed}},
		{
			Events: []*event.Event{p.event(event.Event{
				Seq: 2, BirthRound: 1, Parents: []event.Parent{signed.AsParent()},
			})},
			Outlines: true,
		},
		{Votes: []event.Vote{p.vote(64), p.vote(128)}},
		{
			Want: []event.ID{signed.ID(), {1}},
			Tips: []event.Tip{{Creator: 3, Seq: 1, ID: signed.ID()}, {Creator: 0, Seq: 9}},
		},
	} {
		f.Add(m.Append(nil), true)
		f.Add(m.Append(nil), false)
	}
	f.Fuzz(func(t *testing.T, b []byte, sign bool) {
		m, err := event.DecodeMessage(b, event.Domain{})
		if err != nil {
			return
		}
		if sign {
			p.sign(t, m)
		}
		_ = p.members[0].node.Message(3, m)
		s := p.members[0].node.Status()
		if ready, reason := p.members[0].node.Ready(); !ready {
			t.Fatalf("after %x: %s", b, reason)
		}
		if s.Waiting > 3*waitingLimit || s.Missing > 2*event.MaxMessageIDs {
			t.Errorf("after %x: %+v", b, s)
		}
	})
}

// sign signs all of the puppet's own events and votes in a message.
func (p *puppet) sign(t *testing.T, m *event.Message) {
	t.Helper()
	for _, e := range m.Events {
		if e.Creator == 3 {
			if err := e.Sign(p.key); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i := range m.Votes {
		if m.Votes[i].Creator == 3 {
			if err := m.Votes[i].Sign(p.key, event.Domain{}); err != nil {
				t.Fatal(err)
			}
		}
	}
}
