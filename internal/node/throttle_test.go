package node_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// A node that catches up may get this many useless answers from a peer in a row, each with as many
// events as driver.Limits allows.
const answers, answerEvents = 12, 512

// grownOld has the others order until the events of the first round are ancient.
func (p *puppet) grownOld() {
	p.t.Helper()
	for from, ordered := 0, len(p.members[0].seen.await(p.t, 10)); p.members[0].node.Status().Round < 100; from++ {
		p.submit(from%3, 1000+100*from, 9)
		ordered += 10
		p.awaitAgreement(ordered, 0, 1, 2)
	}
}

// A node that was away for long asks several peers for the missing events, and asks again if that
// takes long. The duplicates are old when they arrive. The node must not throttle the peers for
// them, or it would keep asking for events that are on their way.
func TestRepeatedAnswersAreNotThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPuppet(t)
		own := p.event(event.Event{Seq: 1, BirthRound: 1})
		p.deliver(&event.Message{Events: []*event.Event{own}})
		p.grownOld()
		for range answers {
			p.deliver(&event.Message{Events: slices.Repeat([]*event.Event{own}, answerEvents)})
		}
		if s := p.status(); s.Slowed > 0 {
			t.Errorf("slowed by %v", s.Slowed)
		}
	})
}

// A flood of old events that were never seen before is read slowly: each has to be verified, and is
// of no use.
func TestOldEventsAreReadSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPuppet(t)
		p.grownOld()
		for k := range answers / 2 {
			m := &event.Message{}
			for i := range answerEvents {
				m.Events = append(m.Events, p.event(event.Event{Seq: 1, BirthRound: 1, Time: int64(k<<20 + i)}))
			}
			p.deliver(m)
		}
		if s := p.status(); s.Slowed == 0 {
			t.Error("not slowed")
		}
		p.expectOrder()
	})
}

// deliver delivers a message of the puppet to member 0, which keeps it: a message must not be
// delivered twice.
func (p *puppet) deliver(m *event.Message) {
	p.t.Helper()
	if err := p.members[0].node.Message(3, m); err != nil {
		p.t.Fatal(err)
	}
}

// A member sends a chain of large events to a node that cannot decide rounds, so that none
// gets old.
func TestLargeEventsOfOneMemberAreAcceptedSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPuppet(t)
		p.kill(1)
		p.kill(2)

		next := event.Event{Seq: 1, BirthRound: 1, Payload: event.AppendTransaction(nil, nil, make([]byte, 4<<20))}
		for began := time.Now(); time.Since(began) < 3*time.Second && next.Seq < 30; next.Seq++ {
			e := p.event(next)
			if err := p.members[0].node.Message(3, &event.Message{Events: []*event.Event{e}}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			next.Parents = []event.Parent{e.AsParent()}
		}

		if held := p.members[0].node.Status().Unordered >> 20; held != 48+2*4 {
			t.Errorf("the node holds %d MiB, want its limit and two more events", held)
		}
	})
}
