package bench

import (
	"context"
	"fmt"
	"time"
)

// Result is the result of one run.
type Result struct {
	Delivered      uint64 // messages delivered within Elapsed
	Lost           uint64 // messages of the whole run that never arrived
	Elapsed        time.Duration
	P50, P99, P999 time.Duration // percentiles of the time from publish to delivery
	CPU            time.Duration // processor time of the brokers within Elapsed; 0 if unknown
	LoadCPU        time.Duration // processor time of this load generator within Elapsed; 0 if unknown
	Memory         uint64        // peak resident bytes of the broker's processes; 0 if unknown
	Note           string        // describes problems; "" if every message arrived once and in order
}

// Rate returns delivered messages per second.
func (r *Result) Rate() float64 {
	if r.Elapsed == 0 {
		return 0
	}
	return float64(r.Delivered) / r.Elapsed.Seconds()
}

// collect adds the subscribers' counts to the result. Call it after run.close.
func (r *run) collect(result *Result) {
	var latency histogram
	var repeated uint64
	var last int64
	for _, s := range r.subscribers {
		result.Delivered += s.counted
		repeated += s.repeated
		last = max(last, s.last)
		latency.merge(&s.latency)
	}

	// A burst ends at its last delivery, so time spent waiting for lost messages does not count.
	if r.workload.Burst > 0 {
		result.Elapsed = time.Duration(max(0, last-r.began))
	}
	result.P50 = latency.permille(500)
	result.P99 = latency.permille(990)
	result.P999 = latency.permille(999)
	result.Lost = r.expected() - r.received()
	result.Note = r.note(result.Lost, repeated)
}

// note returns the text for Result.Note: why the run failed, or else how many messages were lost
// or repeated.
func (r *run) note(lost, repeated uint64) string {
	switch {
	case r.failed.Err() != nil:
		return context.Cause(r.failed).Error()
	case lost > 0:
		return fmt.Sprintf("%d messages lost", lost)
	case repeated > 0:
		return fmt.Sprintf("%d messages came again or out of order", repeated)
	}
	return ""
}

// Cost returns the broker's CPU seconds per 100,000 delivered messages; 0 if unknown.
func (r *Result) Cost() float64 {
	if r.Delivered == 0 {
		return 0
	}
	return r.CPU.Seconds() * 1e5 / float64(r.Delivered)
}

// line formats the result for a progress line.
func (r *Result) line() string {
	s := fmt.Sprintf("%s msg/s, p50 %s, p99 %s", Thousands(int(r.Rate())), ShortTime(r.P50), ShortTime(r.P99))
	if r.Note != "" {
		s += ", " + r.Note
	}
	return s
}
