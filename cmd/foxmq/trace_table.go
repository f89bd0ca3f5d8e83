package main

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/trace"
)

// printWay prints a message's steps as a table, and below it where the time went.
func printWay(w io.Writer, m *trace.Message) error {
	head := fmt.Sprintf("%s  %q", m.At.Local().Format("15:04:05.000"), m.Topic)
	if m.ClientID != "" {
		head += fmt.Sprintf(" from %q", m.ClientID)
	}
	lines := []string{fmt.Sprintf("%s, QoS %d, %d B", head, m.QoS, m.Size)}
	if m.Payload != "" {
		lines = append(lines, fmt.Sprintf("payload: %q", m.Payload))
	}
	const row = "%10s %10s  %4v  %-12s  %s"
	lines = append(lines, fmt.Sprintf(row, "AT ms", "TOOK ms", "NODE", "STEP", "DETAIL"))
	for _, s := range m.Steps {
		detail := inOneLine(s.Detail)
		if s.ClientID != "" {
			detail = strconv.Quote(s.ClientID) + " " + detail
		}
		lines = append(lines, strings.TrimRight(fmt.Sprintf(row, millis(s.At), millis(s.Took), s.Node, inOneLine(string(s.Kind)), detail), " "))
	}
	if m.Omitted > 0 {
		lines = append(lines, fmt.Sprintf("further receivers, not shown: %d", m.Omitted))
	}
	lines = append(lines, timeSpent(m.Steps))
	if len(m.Clocks) > 1 {
		var others []string
		for _, c := range m.Clocks[1:] {
			others = append(others, fmt.Sprintf("node %d %+.3f ±%s", c.Node, c.Ahead.Seconds()*1e3, millis(c.Uncertainty)))
		}
		lines = append(lines, fmt.Sprintf("clocks against node %d, in ms: %s", m.Clocks[0].Node, strings.Join(others, ", ")))
	}
	_, err := fmt.Fprint(w, strings.Join(lines, "\n"), "\n\n")
	return err
}

// phases names the time that ends with a step.
var phases = map[trace.Kind]string{
	trace.Pooled: "checks", trace.Packed: "pool", trace.Sent: "log", trace.Stored: "log", trace.Arrived: "network",
	trace.Decided: "consensus", trace.Applied: "backlog", trace.Written: "delivery",
}

// timeSpent divides the time until a message was written to its last receiver, or says that it has reached none.
func timeSpent(steps []trace.Step) string {
	last := len(steps) - 1
	for last >= 0 && steps[last].Kind != trace.Written {
		last--
	}
	switch has := func(k trace.Kind) bool {
		return slices.ContainsFunc(steps, func(s trace.Step) bool { return s.Kind == k })
	}; {
	case last >= 0:
	case has(trace.Refused):
		return "refused: nobody gets it"
	case has(trace.Received) && !has(trace.Applied):
		return "not ordered so far"
	default:
		return "written to no client so far"
	}
	var spent []string
	var before time.Duration
	end := steps[last]
	for i, s := range steps[:last+1] {
		elsewhere := s.Node != end.Node && (s.Kind == trace.Arrived || s.Kind == trace.Decided || s.Kind == trace.Applied)
		if name := phases[s.Kind]; name != "" && !elsewhere && (s.Kind != trace.Written || i == last) {
			spent, before = append(spent, name+" "+millis(s.At-before)), s.At
		}
	}
	return fmt.Sprintf("%s ms to %q: %s", millis(end.At), end.ClientID, strings.Join(spent, ", "))
}

func millis(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()*1e3) }

// inOneLine escapes what a terminal would not show as text.
func inOneLine(text string) string {
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}
