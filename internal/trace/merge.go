package trace

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/trace/graph"
)

// maxSteps limits the steps of one message in a node's report. A correct node reports fewer.
const maxSteps = 5*2*maxReceivers + 4*maxEvents + 5

// merge combines the nodes' reports into messages, the oldest first. All reports were made within
// the given duration of each other.
func merge(reports []*report, within time.Duration) []Message {
	limit, c := reports[0].Trace.MaxMessages, &clocks{within, map[[2]*report][]flight{}}
	shared, messages := map[key][]part{}, []Message{}
	for _, r := range reports {
		for _, p := range r.Parts[:min(len(r.Parts), 2*limit)] {
			p.of, p.Steps = r, p.Steps[:min(len(p.Steps), maxSteps)]
			switch {
			case len(p.Steps) == 0:
			case !p.Key.shared():
				messages = append(messages, join(fmt.Sprintf("node%d-%d", r.node, p.Key.Tag), []part{p}, c))
			case !slices.ContainsFunc(shared[p.Key], func(other part) bool { return other.of == r }):
				shared[p.Key] = append(shared[p.Key], p)
			}
		}
	}
	byTime := func(a, b Message) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Index, b.Index), cmp.Compare(a.ID, b.ID))
	}
	slices.SortFunc(messages, byTime)
	messages = messages[:min(len(messages), limit)]

	keys := slices.SortedFunc(maps.Keys(shared), key.compare)
	for _, k := range keys[:min(len(keys), limit)] {
		messages = append(messages, join(k.id(), shared[k], c))
	}
	slices.SortFunc(messages, byTime)
	return messages
}

// join combines several nodes' parts of one message. All times are converted to the clock of the
// node that took the earliest step.
func join(id string, parts []part, c *clocks) Message {
	slices.SortFunc(parts, func(a, b part) int {
		return cmp.Or(a.Steps[0].Kind.rank()-b.Steps[0].Kind.rank(), a.of.node-b.of.node)
	})
	m := Message{ID: id, Index: parts[0].Key.Index, Unordered: parts[0].Key.Bypass}
	reference := parts[0].of
	for _, p := range parts {
		clock, shift := Clock{Node: p.of.node}, time.Duration(0)
		if first, last := p.Steps[0].At, p.Steps[len(p.Steps)-1].At; p.of != reference {
			if m.Unordered {
				shift, clock.Uncertainty = c.shiftBypassed(&p, &parts[0])
			} else {
				shift, clock.Uncertainty = c.shift(p.of, reference, first)
			}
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
		if s.Kind == Sent || s.Kind == Bypassed {
			sent = s
		} else if s.Kind == Arrived && sent != nil {
			s.Took = s.At - sent.At
		}
	}
	return m
}

// drift returns how far two clocks may drift apart in the time d: 100 parts per million, as with
// cheap quartz crystals.
func drift(d time.Duration) time.Duration { return d.Abs() / 10_000 }

// sightings holds, by creator and sequence number, when events left a node or arrived there.
type sightings map[int]map[uint64]time.Duration

func (s sightings) add(at time.Duration, list ...graph.Sighting) {
	for _, e := range list {
		if s[e.Creator] == nil {
			s[e.Creator] = map[uint64]time.Duration{}
		}
		s[e.Creator][e.Seq] = at - e.Before
	}
}

// flight is the trip of an event from one node to another. Each time is relative to the report of
// the node that measured it.
type flight struct{ left, arrived time.Duration }

func flights(from, to *report) (list []flight) {
	for seq, left := range from.Sightings[from.node] {
		if arrived, ok := to.Sightings[from.node][seq]; ok {
			list = append(list, flight{left, arrived})
		}
	}
	return list
}

// clocks estimates the offsets between the times in different reports. No event arrives before it
// has left, so the fastest event in one direction gives an upper bound on the offset, and the
// fastest in the other a lower bound, as in NTP. The events that order a message provide such
// measurements at the right moment, without extra traffic.
type clocks struct {
	within  time.Duration // maximum time between the creation of any two reports
	flights map[[2]*report][]flight
}

// shift returns the offset that converts times in the report r to times in the reference report,
// and its uncertainty. The offset is valid around the given time.
func (c *clocks) shift(r, reference *report, at time.Duration) (shift, uncertainty time.Duration) {
	most, least := c.fastest(r, reference, at), -c.fastest(reference, r, at)
	return (most + least) / 2, (most - least).Abs() / 2
}

// fastest returns the smallest difference between an event's arrival at one node and its departure
// from the other, each by that node's own clock. It allows for the clocks' drift between each event
// and the given time.
func (c *clocks) fastest(from, to *report, at time.Duration) time.Duration {
	pair := [2]*report{from, to}
	if _, known := c.flights[pair]; !known {
		c.flights[pair] = flights(from, to)
	}
	least := c.within + drift(at)
	for _, f := range c.flights[pair] {
		least = min(least, f.arrived-f.left+drift(f.left-at))
	}
	return least
}
