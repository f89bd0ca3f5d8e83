package speed

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/bench"
)

// figure is a quantity that a run measures.
type figure struct {
	name   string
	format func(float64) string
}

func count(v float64) string     { return bench.Thousands(int(math.Round(v))) }
func perSecond(v float64) string { return count(v) + "/s" }
func seconds(v float64) string   { return bench.ShortTime(time.Duration(v * float64(time.Second))) }

func scaled(factor float64, format string) func(float64) string {
	return func(v float64) string { return fmt.Sprintf(format, v*factor) }
}

// sample has the figures of one run.
type sample struct {
	values  map[string]float64 // by the figure's name
	text    []string           // the same for a progress line
	problem string             // such as lost messages
}

func (s *sample) add(f figure, v float64) {
	if s.values == nil {
		s.values = map[string]float64{}
	}
	s.values[f.name], s.text = v, append(s.text, f.name+" "+f.format(v))
}

// samples has the runs of a trial, by target and round.
type samples map[string][]sample

// median returns the median of a target's runs, and whether any of them has the figure.
func (s samples) median(target string, f figure) (float64, bool) {
	var values []float64
	for _, run := range s[target] {
		if v, ok := run.values[f.name]; ok {
			values = append(values, v)
		}
	}
	return median(values), len(values) > 0
}

// median returns 0 without values.
func median(values []float64) float64 {
	n := len(values)
	if n == 0 {
		return 0
	}
	slices.Sort(values)
	return (values[(n-1)/2] + values[n/2]) / 2
}
