package trace

import (
	"time"

	"github.com/foxmq/foxmq/internal/trace/graph"
)

// drift returns how far two clocks are assumed to move apart in some time at most: 100 parts in a million, as cheap quartzes may.
func drift(d time.Duration) time.Duration { return d.Abs() / 10_000 }

// sightings tells, by creator and sequence number, when events left a node or arrived there.
type sightings map[int]map[uint64]time.Duration

func (s sightings) add(at time.Duration, list ...graph.Sighting) {
	for _, e := range list {
		if s[e.Creator] == nil {
			s[e.Creator] = map[uint64]time.Duration{}
		}
		s[e.Creator][e.Seq] = at - e.Before
	}
}

// flight is an event on its way from one node to another. Each end has the time of its own report.
type flight struct{ left, arrived time.Duration }

func flights(from, to *report) (list []flight) {
	for seq, left := range from.Sightings[from.node] {
		if arrived, ok := to.Sightings[from.node][seq]; ok {
			list = append(list, flight{left, arrived})
		}
	}
	return list
}

// clocks compares the times of reports. No event arrives before it has left, so the fastest one in each direction bounds the
// difference from one side, as the two packets of NTP do. The events that order a message are measured at the right moment, and for free.
type clocks struct {
	within  time.Duration // all reports were made within so much time
	flights map[[2]*report][]flight
}

// shift returns what to add to a report's times around at, to get those of the reference.
func (c *clocks) shift(r, reference *report, at time.Duration) (shift, uncertainty time.Duration) {
	most, least := c.fastest(r, reference, at), -c.fastest(reference, r, at)
	return (most + least) / 2, (most - least).Abs() / 2
}

// fastest returns the least time that an event would have seemed to take at a moment.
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
