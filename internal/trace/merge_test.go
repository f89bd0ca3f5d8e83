package trace

import (
	"encoding/json"
	"slices"
	"testing"
	"time"
)

const ms = time.Millisecond

// twoReports are of a message that takes 2 ms from node 5 to node 1, as does an event on the way
// back. Node 1 has reported 30 ms later, and its clock is an hour ahead.
func twoReports() []*report {
	return []*report{{
		node:      1,
		Now:       int64(time.Hour + 30*ms),
		Trace:     Trace{Spec: Spec{MaxMessages: 1}},
		Sightings: sightings{5: {7: -127 * ms}, 1: {3: -126 * ms}},
		Parts:     []part{{Key: key{Index: 9}, Steps: []Step{{Kind: Arrived, At: -127 * ms}}}},
	}, {
		node: 5, Sightings: sightings{5: {7: -99 * ms}, 1: {3: -94 * ms}},
		Parts: []part{{Key: key{Index: 9}, Steps: []Step{{Kind: Received, At: -100 * ms}, {Kind: Sent, At: -99 * ms}}}},
	}}
}

func TestMergeSubtractsClockOffsets(t *testing.T) {
	m := merge(twoReports(), time.Second)[0]
	round := func(d time.Duration) time.Duration { return d.Round(ms / 100) }
	if s := m.Steps[2]; s.Node != 1 || round(s.At) != 3*ms || round(s.Took) != 2*ms {
		t.Errorf("steps %+v", m.Steps)
	}
	c := m.Clocks[1]
	if m.Clocks[0] != (Clock{Node: 5}) || round(c.Ahead) != time.Hour || round(c.Uncertainty) != 2*ms {
		t.Errorf("clocks %+v", m.Clocks)
	}
}

func TestUncertaintyCoversTheTruthWithoutEventsBack(t *testing.T) {
	reports := twoReports()
	delete(reports[1].Sightings, 1)
	m := merge(reports, 50*ms)[0]
	c := m.Clocks[1]
	if (c.Ahead-time.Hour).Abs() > c.Uncertainty || c.Uncertainty > 50*ms || m.Steps[2].Kind != Arrived {
		t.Errorf("%+v", m)
	}
}

func FuzzMerge(f *testing.F) {
	honest := twoReports()[1]
	long := part{Key: key{Index: 9}, Steps: make([]Step, 3*maxSteps)}
	for _, r := range []*report{
		honest,
		{Now: 1<<63 - 1, Parts: slices.Repeat([]part{long}, 5)},
		{Parts: []part{{}, {Steps: []Step{{At: -1 << 63}}}}},
	} {
		seed, _ := json.Marshal(r)
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, answer []byte) {
		liar := &report{node: 5}
		if json.Unmarshal(answer, liar) != nil {
			return
		}
		messages := merge([]*report{twoReports()[0], liar}, ms)
		if len(messages) > 2 ||
			slices.ContainsFunc(messages, func(m Message) bool { return len(m.Steps) > maxSteps+1 }) {
			t.Errorf("%d messages, or too many steps", len(messages))
		}
	})
}
