package web

import (
	"time"

	"github.com/foxmq/foxmq/internal/trace"
)

// waterfall is the steps of a message on one axis of time, node by node.
type waterfall struct {
	trace.Message
	Axis    []time.Duration
	Nodes   []nodeSteps
	Longest trace.Step
}

type nodeSteps struct {
	trace.Clock
	Bars []bar
}

// bar is the time that led to a step, in per cent of the axis.
type bar struct {
	trace.Step
	From, Width float64
}

// lasted returns the time from a message's first step to its last.
func lasted(m trace.Message) (d time.Duration) {
	for _, s := range m.Steps {
		d = max(d, s.At)
	}
	return d
}

func newWaterfall(m trace.Message) *waterfall {
	const columns, thinnest = 4, 0.5
	w := &waterfall{Message: m}
	step := roundUp(float64(lasted(m)) / columns)
	for i := range columns + 1 {
		w.Axis = append(w.Axis, time.Duration(float64(i)*step))
	}
	percent := func(d time.Duration) float64 { return min(max(100*float64(d)/(columns*step), 0), 100-thinnest) }
	for _, c := range m.Clocks {
		n := nodeSteps{Clock: c}
		for _, s := range m.Steps {
			if s.Node == c.Node {
				from := percent(s.At - s.Took)
				n.Bars = append(n.Bars, bar{s, from, max(percent(s.At)-from, thinnest)})
			}
			if s.Took > w.Longest.Took {
				w.Longest = s
			}
		}
		w.Nodes = append(w.Nodes, n)
	}
	return w
}
