package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/sim/picture"
)

// Watch receives a description of everything that happens in a run, with the number of the step and
// the virtual time since the start.
type Watch func(step int, at time.Duration, text string)

// Watch sets the function that receives the descriptions. It must be called before Run, and does
// not affect the run.
func (w *World) Watch(f Watch) { w.watch = f }

// Events returns the events that a member has inserted, in order, or nil if the member is faulty.
func (w *World) Events(member int) []*event.Event {
	if l := container.Find(w.check.logs, func(l *nodeRecord) bool { return l.host.index == member }); l != nil {
		return l.events
	}
	return nil
}

// say passes a description to the watcher, if there is one.
func (w *World) say(format string, args ...any) {
	if w.watch != nil {
		w.watch(w.steps, time.Duration(w.now-startTime), fmt.Sprintf(format, args...))
	}
}

// name returns an event's display name. For a Byzantine member, which may reuse sequence numbers,
// it includes a part of the ID.
func (w *World) name(e *event.Event) string {
	if e.Creator < w.sc.liars() {
		return fmt.Sprintf("%s~%.4s", picture.EventName(e), e.ID())
	}
	return picture.EventName(e)
}

// names returns the names of events, each after a space.
func (w *World) names(events []*event.Event) string {
	return strings.Join(container.Map(events, func(e *event.Event) string { return " " + w.name(e) }), "")
}

// watchMessage describes a received message.
func (w *World) watchMessage(from, to int, m *event.Message) {
	if w.watch == nil {
		return
	}
	text := w.names(m.Events)
	if m.Reply {
		text += ", as a reply"
	}
	if len(m.Want) > 0 {
		text += fmt.Sprintf(", asks for %d", len(m.Want))
	}
	if len(m.Tips) > 0 {
		text += fmt.Sprintf(", tells %d tips", len(m.Tips))
	}
	if m.Boot && !m.Answer {
		text += ", asks for its own last event"
	}
	w.say("%s -> %s:%s", picture.Name(from), picture.Name(to), text)
}

// watchReady describes the events that a node has created and inserted, and the rounds that it
// has decided.
func (w *World) watchReady(h *host, r *driver.Ready) {
	if w.watch == nil {
		return
	}
	var others []*event.Event
	for _, e := range r.Persist {
		if e.Creator != h.index {
			others = append(others, e)
			continue
		}
		parents := container.Map(e.Parents, func(p event.Parent) string {
			return fmt.Sprint(" ", picture.Name(p.Creator), p.Seq)
		})
		w.say("  %s makes %s, %s, on%s, with %d transactions", picture.Name(h.index), w.name(e),
			rank(h.driver.Engine(), e), strings.Join(parents, ""), e.Transactions())
	}
	if len(others) > 0 {
		w.say("  %s takes in%s", picture.Name(h.index), w.names(others))
	}
	for i := range r.Ordered {
		w.watchRound(h, &r.Ordered[i])
	}
}

// rank describes an event's round and whether it is a witness (its creator's first event in
// that round).
func rank(engine *consensus.Engine, e *event.Event) string {
	round := engine.RoundOf(e.ID())
	switch {
	case round == consensus.NegInf:
		return "of no round"
	case engine.Witness(e.ID()):
		return fmt.Sprintf("a witness of round %d", round)
	}
	return fmt.Sprintf("of round %d", round)
}

func (w *World) watchRound(h *host, r *consensus.Round) {
	var judges []*event.Event
	for _, id := range r.Judges {
		if f := w.check.events[id]; f != nil {
			judges = append(judges, f.event)
		}
	}
	ordered := container.Map(r.Events, func(o consensus.Ordered) *event.Event { return o.Event })
	w.say("  %s decides round %d: judges%s; orders%s; stale%s; ancient below %d", picture.Name(h.index), r.Number,
		w.names(judges), w.names(ordered), w.names(r.Stale), r.Ancient)
}

// watchCuts describes the cut links when they have changed.
func (w *World) watchCuts() {
	if w.watch == nil {
		return
	}
	var cuts []string
	w.net.eachLink(func(from, to int, l *link) {
		if l.cut {
			cuts = append(cuts, picture.Name(from)+">"+picture.Name(to))
		}
	})
	if slices.Equal(cuts, w.cuts) {
		return
	}
	w.cuts = cuts
	w.say("cut: %s", strings.Join(cuts, " "))
}
