package verdict

import "slices"

// first is the order in which one subscriber received messages, without duplicates.
type first struct {
	order []Message

	// By publisher and message number: the message's position in the field "order", from 1; 0 if it
	// did not arrive.
	position [][]int32
}

func (f *first) of(m Message) int32 { return f.position[m.Publisher][m.Number] }

// firsts returns the order in which each subscriber first received the messages. It reports
// messages that nobody published.
func (h *History) firsts(r *Report, subscribers []Subscriber) []first {
	all := make([]first, len(subscribers))
	for i := range all {
		f, s := &all[i], &subscribers[i]
		for k := range h.Publishers {
			f.position = append(f.position, make([]int32, len(h.Publishers[k].Sent)))
		}
		for _, d := range s.Got {
			if h.sent(d.Message) == nil {
				r.fault(Unknown, "%s has %s, which nobody published", s.Name, d.Message)
			} else if f.of(d.Message) == 0 {
				f.order = append(f.order, d.Message)
				f.position[d.Publisher][d.Number] = int32(len(f.order))
			}
		}
	}
	return all
}

// checkPresence reports messages that a subscriber should have received and has not.
func (h *History) checkPresence(r *Report, firsts []first) {
	for p := range h.Publishers {
		for n := range h.Publishers[p].Sent {
			h.checkMessage(r, Message{uint16(p), uint32(n)}, firsts)
		}
	}
}

func (h *History) checkMessage(r *Report, m Message, firsts []first) {
	var without []string // the subscribers that lack the message
	missed := false      // one of them has never reconnected
	for i, s := range h.Subscribers {
		if firsts[i].of(m) == 0 {
			without = append(without, s.Name)
			missed = missed || len(s.Conns) == 1
		}
	}
	p := &h.Publishers[m.Publisher]
	sent := h.sent(m)
	having := len(firsts) - len(without)
	switch {
	case sent.Promised() && having < len(firsts):
		r.fault(Lost, "%s at QoS %d was acknowledged; %s and %d others have not received it",
			m, sent.QoS, without[0], len(without)-1)
	case h.Steady && sent.QoS == 0 && missed && !p.Wills && len(p.Conns) == 1:
		r.fault(Lost, "a subscriber lacks %s at QoS 0, though neither it nor the publisher reconnected", m)
	case sent.Fate == Refused && sent.Times == 1 && having > 0:
		r.fault(Haunting, "%s was refused, and %d subscribers have it", m, having)
	case sent.QoS > 0 && having > 0 && having < len(firsts):
		r.fault(Unequal, "%d subscribers have %s, %s has not", having, m, without[0])
	}
}

// checkOrder checks that each pair of subscribers received messages in the same order. It ignores
// messages that only one of them has.
func (h *History) checkOrder(r *Report, firsts []first) {
	for i := range firsts {
		for k := range i {
			h.compare(r, k, i, firsts)
		}
	}
}

// compare reports the first two messages that subscribers a and b received in different orders.
func (h *History) compare(r *Report, a, b int, firsts []first) {
	var before Message
	var latest int32
	for _, m := range firsts[a].order {
		position := firsts[b].of(m)
		if position == 0 {
			continue
		}
		if position < latest {
			r.fault(Order, "%s has %s before %s, %s the other way round",
				h.Subscribers[a].Name, before, m, h.Subscribers[b].Name)
			return
		}
		before, latest = m, position
	}
}

// checkSequence checks that each publisher's messages arrive in the order of their numbers.
func (h *History) checkSequence(r *Report, firsts []first) {
	for i := range firsts {
		next := make([]uint32, len(h.Publishers))
		for _, m := range firsts[i].order {
			if m.Number < next[m.Publisher] && !h.Publishers[m.Publisher].Wills {
				r.fault(Sequence, "%s received %s after number %d of the same publisher",
					h.Subscribers[i].Name, m, next[m.Publisher]-1)
			}
			next[m.Publisher] = max(next[m.Publisher], m.Number+1)
		}
	}
}

// checkGroup reports each acknowledged message that reached no member of the shared subscription.
func (h *History) checkGroup(r *Report) {
	members := h.firsts(r, h.Members)
	for _, m := range h.Promised() {
		if len(members) > 0 && !slices.ContainsFunc(members, func(f first) bool { return f.of(m) > 0 }) {
			r.fault(Lost, "%s at QoS %d was acknowledged, and no member of the group has received it", m, h.sent(m).QoS)
		}
	}
}
