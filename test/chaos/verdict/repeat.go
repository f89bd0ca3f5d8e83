package verdict

import (
	"maps"
	"slices"
)

// checkRepetitions checks the QoS of each delivery, and whether each duplicate is allowed.
func (h *History) checkRepetitions(r *Report) {
	for i := range h.Subscribers {
		s := &h.Subscribers[i]
		last := make(map[Message]int32, len(s.Got)) // the connection of the latest delivery
		for _, d := range s.Got {
			sent := h.sent(d.Message)
			if sent == nil {
				continue
			}
			if want := min(sent.QoS, s.QoS); d.QoS != want {
				r.fault(WrongQoS, "%s has %s at QoS %d, not %d", s.Name, d.Message, d.QoS, want)
			}
			if conn, again := last[d.Message]; again {
				h.judgeRepetition(r, s, sent, d, conn)
			}
			last[d.Message] = d.Conn
		}
	}
}

// judgeRepetition checks a duplicate. The parameter "since" is the index of the connection on which
// the message last arrived.
func (h *History) judgeRepetition(r *Report, s *Subscriber, sent *Sent, d Delivery, since int32) {
	if d.QoS == 1 {
		r.Repeated++
		if h.Steady && d.Conn == since && sent.Times == 1 {
			r.fault(Twice, "%s has %s again, on the same connection", s.Name, d.Message)
		} else if !d.Dup && sent.Times == 1 {
			r.finding(Unmarked, "%s has %s again, on connection %d after %d", s.Name, d.Message, d.Conn, since)
		}
		return
	}
	p := &h.Publishers[d.Publisher]
	if d.QoS == 2 && (h.killed(s.Conns, since, d.Conn) || h.killed(p.Conns, sent.First, sent.Last)) {
		r.finding(TwiceAfter, "%s has %s again, on connection %d after %d", s.Name, d.Message, d.Conn, since)
		return
	}
	r.fault(Twice, "%s has %s again, on connection %d after %d; it was sent %d times",
		s.Name, d.Message, d.Conn, since, sent.Times)
}

// killed reports whether one of conns[first:last] was to a node that was killed.
func (h *History) killed(conns []Conn, first, last int32) bool {
	return h.Killed != nil && slices.ContainsFunc(conns[first:max(first, last)], h.Killed)
}

// checkRetained checks that all nodes retain the same messages, and that each is the last one of
// its topic.
func (h *History) checkRetained(r *Report, firsts []first) {
	for i, kept := range h.Retained {
		for _, topic := range topics(kept, h.Retained[0]) {
			want, expected := h.Retained[0][topic]
			if got, present := kept[topic]; got != want || present != expected {
				r.fault(Retained, "on %s node 0 has %s (present: %v), node %d has %s (present: %v)",
					topic, want, expected, i, got, present)
			}
		}
	}
	if h.Retained != nil && len(firsts) > 0 {
		h.checkKept(r, &firsts[0])
	}
}

// checkKept checks that each topic retains the message that subscriber f received last with that
// topic. As an exception it accepts a message that was retransmitted at QoS 1, because the cluster
// may have published that message a second time, after later ones.
func (h *History) checkKept(r *Report, f *first) {
	latest := map[string]Message{}
	for _, m := range f.order {
		if sent := h.sent(m); sent.Topic != "" {
			latest[sent.Topic] = m
		}
	}
	for _, topic := range topics(latest, h.Retained[0]) {
		want, expected := latest[topic]
		got, kept := h.Retained[0][topic]
		repeated := kept && h.sent(got) != nil && h.sent(got).QoS == 1 && h.sent(got).Times > 1
		if !expected || !kept || got != want && !repeated {
			r.fault(Retained, "topic %s retains %s (present: %v), but its last message was %s (present: %v)",
				topic, got, kept, want, expected)
		}
	}
}

// topics returns the keys of both maps in order.
func topics(a, b map[string]Message) []string {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return slices.Sorted(maps.Keys(all))
}
