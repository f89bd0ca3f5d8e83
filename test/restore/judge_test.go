package restore

import (
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/test/chaos/roam"
	"github.com/foxmq/foxmq/test/chaos/verdict"
	"github.com/foxmq/foxmq/test/kit"
)

// published returns what the publishers know.
func (w *world) published() (all []verdict.Publisher) {
	for _, p := range w.publishers {
		all = append(all, p.History())
	}
	return all
}

// judge publishes at each node, and then holds what comes to the subscribers, and what is retained,
// against what was acknowledged until then: of what was published before, only as much as was known
// at some time.
func (w *world) judge(known []verdict.Publisher) {
	w.t.Helper()
	for range w.addrs {
		p, done := w.publish()
		p.Finish()
		select {
		case <-done:
		case <-time.After(kit.Patience):
			w.t.Fatalf("a publisher waits for answers: %v", p.Goodbyes())
		}
	}
	h := verdict.History{Publishers: w.published()}
	h.Rewind(known)
	subscribers := append([]*roam.Subscriber{w.awake}, w.sleepers...)
	for _, s := range subscribers {
		w.run(s)
	}
	for got := -1; got < received(subscribers); { // at QoS 2 few come at a time, and each waits for the order twice
		got = received(subscribers)
		comes(func() bool { // or the verdict says what is missing
			return !slices.ContainsFunc(subscribers, func(s *roam.Subscriber) bool { return lacks(s, &h) != nil })
		})
	}
	w.leave()
	if m := lacks(w.awake, &h); m != nil {
		w.t.Errorf("%s was acknowledged, and has not come to a subscriber who was there", m)
	}
	for _, s := range w.sleepers {
		h.Subscribers = append(h.Subscribers, s.History())
	}
	nodes := make([]int, len(w.addrs))
	for i := range nodes {
		nodes[i] = i
	}
	if err := w.nodes.AskRetained(nodes, w.load, &h); err != nil {
		w.t.Fatal(err)
	}
	r := h.Judge()
	w.t.Logf("%d messages published, %d of them acknowledged before the newest copy or after the restore; %d delivered",
		r.Published, r.Acknowledged, r.Delivered)
	if len(r.Faults) > 0 {
		w.t.Errorf("faults:\n%s", strings.Join(r.Faults, "\n"))
	}
}

// received returns how many messages have come to all of them.
func received(subscribers []*roam.Subscriber) (n int) {
	for _, s := range subscribers {
		all, _ := s.Count()
		n += all
	}
	return n
}

// lacks returns a message that must come to everybody and has not come to the subscriber, nil if
// there is none.
func lacks(s *roam.Subscriber, h *verdict.History) *verdict.Message {
	for p := range h.Publishers {
		for n := range h.Publishers[p].Sent {
			m := verdict.Message{Publisher: uint16(p), Number: uint32(n)}
			if h.Publishers[p].Sent[n].Promised() && !s.Has(m) {
				return &m
			}
		}
	}
	return nil
}
