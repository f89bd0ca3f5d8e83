package trace

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// maxSteps is more than a correct node reports of one message.
const maxSteps = 5*2*maxReceivers + 4*maxEvents + 4

// merge returns the messages of reports that were all made within some time, the oldest first.
func merge(reports []*report, within time.Duration) []Message {
	limit, c := reports[0].Trace.MaxMessages, &clocks{within, map[[2]*report][]flight{}}
	ordered, messages := map[key][]part{}, []Message{}
	for _, r := range reports {
		for _, p := range r.Parts[:min(len(r.Parts), 2*limit)] {
			p.of, p.Steps = r, p.Steps[:min(len(p.Steps), maxSteps)]
			switch {
			case len(p.Steps) == 0:
			case p.Key.Index == 0:
				messages = append(messages, join(fmt.Sprintf("node%d-%d", r.node, p.Key.Tag), []part{p}, c))
			case !slices.ContainsFunc(ordered[p.Key], func(other part) bool { return other.of == r }):
				ordered[p.Key] = append(ordered[p.Key], p)
			}
		}
	}
	byTime := func(a, b Message) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Index, b.Index), cmp.Compare(a.ID, b.ID))
	}
	slices.SortFunc(messages, byTime)
	messages = messages[:min(len(messages), limit)]

	keys := slices.SortedFunc(maps.Keys(ordered), key.compare)
	for _, k := range keys[:min(len(keys), limit)] {
		messages = append(messages, join(fmt.Sprintf("%d-%08x", k.Index, k.Tag), ordered[k], c))
	}
	slices.SortFunc(messages, byTime)
	return messages
}

// join makes one message of the parts of some nodes. The one that had it first gives the reference clock.
func join(id string, parts []part, c *clocks) Message {
	slices.SortFunc(parts, func(a, b part) int { return cmp.Or(a.Steps[0].Kind.rank()-b.Steps[0].Kind.rank(), a.of.node-b.of.node) })
	m, reference := Message{ID: id, Index: parts[0].Key.Index}, parts[0].of
	for _, p := range parts {
		clock, shift := Clock{Node: p.of.node}, time.Duration(0)
		if first, last := p.Steps[0].At, p.Steps[len(p.Steps)-1].At; p.of != reference {
			shift, clock.Uncertainty = c.shift(p.of, reference, first)
			clock.Uncertainty += drift(last - first)
			clock.Ahead = time.Duration(p.of.Now-reference.Now) - shift
		}
		for _, s := range p.Steps {
			s.Node, s.At = p.of.node, s.At+shift
			m.Steps = append(m.Steps, s)
		}
		m.Content = cmp.Or(m.Content, p.Content)
		m.Payload, m.Event = cmp.Or(m.Payload, p.Content.Payload), cmp.Or(m.Event, p.Event)
		m.Clocks, m.Omitted = append(m.Clocks, clock), m.Omitted+p.Omitted
	}
	slices.SortStableFunc(m.Steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	start := m.Steps[0].At
	m.At = time.Unix(0, reference.Now).Add(start)
	var sent *Step
	for i := range m.Steps {
		s := &m.Steps[i]
		s.At -= start
		if s.Kind == Sent {
			sent = s
		} else if s.Kind == Arrived && sent != nil {
			s.Took = s.At - sent.At
		}
	}
	return m
}
