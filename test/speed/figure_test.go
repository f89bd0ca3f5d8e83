package speed

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/client/bench"
)

// figure is a quantity that a run measures.
type figure struct {
	name   string
	format func(float64) string
}

func count(v float64) string     { return bench.Thousands(int(math.Round(v))) }
func perSecond(v float64) string { return count(v) + "/s" }
func megabytes(v float64) string { return fmt.Sprintf("%.0f MB", v/1e6) }
func seconds(v float64) string   { return bench.ShortTime(time.Duration(v * float64(time.Second))) }

// number formats with about three digits, and 0 as a dash.
func number(v float64) string {
	switch {
	case v == 0:
		return "-"
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	return count(v)
}

func scaled(factor float64, format string) func(float64) string {
	return func(v float64) string { return fmt.Sprintf(format, v*factor) }
}

// estimate is a measured value.
type estimate struct {
	value float64
	noise float64 // its standard error; 0 if unknown
}

// medianOf takes the noise from the median deviation, so that one outlier does not excuse a miss.
func medianOf(values []float64) estimate {
	const normal = 1.483 * 1.253 // from median deviation to standard deviation, and from a mean's error to a median's
	middle, deviations := median(values), make([]float64, len(values))
	for i, v := range values {
		deviations[i] = math.Abs(v - middle)
	}
	return estimate{middle, normal * median(deviations) / math.Sqrt(float64(len(values)))}
}

func median(values []float64) float64 {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

func shareOf(hits, tries int) estimate {
	p := float64(hits) / float64(tries)
	return estimate{p, math.Sqrt(p * (1 - p) / float64(tries))}
}

// sample has the figures of one run.
type sample struct {
	values  map[string]estimate // by the figure's name
	text    []string            // the same for a progress line
	problem string              // such as lost messages
}

func (s *sample) add(f figure, v float64) { s.addEstimate(f, estimate{value: v}) }

func (s *sample) addEstimate(f figure, e estimate) {
	if s.values == nil {
		s.values = map[string]estimate{}
	}
	s.values[f.name], s.text = e, append(s.text, f.name+" "+f.format(e.value))
}

// samples has the runs of a trial, by target and round.
type samples map[string][]sample

// estimate returns the median of a target's runs, and whether any of them has the figure.
func (s samples) estimate(target string, f figure) (result estimate, ok bool) {
	var values []float64
	for _, run := range s[target] {
		if e, has := run.values[f.name]; has {
			result, values = e, append(values, e.value)
		}
	}
	if len(values) > 1 {
		result = medianOf(values)
	}
	return result, len(values) > 0
}
