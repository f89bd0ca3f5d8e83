package bench

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
)

// Reference is the name of the target that the others are compared with.
const Reference = "mosquitto"

// Report has the results of a benchmark.
type Report struct {
	Idle *Idleness // printed below the table; may be nil
	rows []*row
}

// row is a line of the table: the runs of one workload against one target, by round.
type row struct {
	workload Workload
	target   string
	results  []Result
}

func (r *Report) add(w Workload, target string, round int, result Result) {
	if round == 0 {
		r.rows = append(r.rows, &row{workload: w, target: target})
	}
	row := r.find(w.Name, target)
	row.results = append(row.results, result)
}

func (r *Report) find(workload, target string) *row {
	return container.Find(r.rows, func(row *row) bool { return row.workload.Name == workload && row.target == target })
}

// Results returns the runs of a workload against a target, by round.
func (r *Report) Results(workload, target string) []Result {
	if row := r.find(workload, target); row != nil {
		return row.results
	}
	return nil
}

var columns = []string{
	"workload", "broker", "delivered/s", "× Mosquitto", "p50", "p99", "p999", "CPU s per 100,000", "remarks",
}

// Write writes the table with the medians of the rounds, for a terminal or as Markdown.
func (r *Report) Write(w io.Writer, markdown bool) error {
	table := [][]string{columns}
	last := ""
	for _, row := range r.rows {
		line := r.cells(row)
		if row.workload.Name == last {
			line[0] = ""
		}
		last = row.workload.Name
		table = append(table, line)
	}
	write := writePlain
	if markdown {
		write = writeMarkdown
	}
	if err := write(w, table); err != nil || r.Idle == nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%s\n", r.Idle)
	return err
}

func (r *Report) cells(row *row) []string {
	middle := func(f func(*Result) float64) float64 {
		return median(container.Map(row.results, func(r Result) float64 { return f(&r) }))
	}
	duration := func(f func(*Result) time.Duration) string {
		return ShortTime(time.Duration(middle(func(r *Result) float64 { return float64(f(r)) })))
	}
	return []string{
		row.workload.Title,
		row.target,
		Thousands(int(middle((*Result).Rate))),
		r.ratio(row),
		duration(func(r *Result) time.Duration { return r.P50 }),
		duration(func(r *Result) time.Duration { return r.P99 }),
		duration(func(r *Result) time.Duration { return r.P999 }),
		orDash(middle((*Result).Cost)),
		row.remarks(),
	}
}

// ratio divides the row's rate by that of the Reference broker in each round, and returns
// the median.
func (r *Report) ratio(row *row) string {
	reference := r.Results(row.workload.Name, Reference)
	if row.workload.Rate > 0 {
		return "-"
	}
	var ratios []float64
	for i := range min(len(row.results), len(reference)) {
		if rate := reference[i].Rate(); rate > 0 {
			ratios = append(ratios, row.results[i].Rate()/rate)
		}
	}
	return orDash(median(ratios))
}

// remarks joins the notes of the rounds.
func (r *row) remarks() string {
	var notes []string
	for i := range r.results {
		if note := r.results[i].Note; note != "" && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	return strings.Join(notes, "; ")
}

func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[len(values)/2]
}

// orDash formats a number, or returns "-" for 0, which means unknown.
func orDash(v float64) string {
	if v == 0 {
		return "-"
	}
	return strconv.FormatFloat(v, 'f', 2, 64)
}

// Thousands formats n with a comma every three digits.
func Thousands(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// ShortTime formats a latency with three digits.
func ShortTime(d time.Duration) string {
	switch {
	case d == 0:
		return "-"
	case d < time.Millisecond:
		return fmt.Sprintf("%d µs", d.Microseconds())
	case d >= 100*time.Second:
		return Thousands(int(d.Round(time.Second).Seconds())) + " s"
	case d.Round(time.Millisecond) < time.Second:
		return strconv.FormatFloat(d.Seconds()*1e3, 'g', 3, 64) + " ms"
	}
	return strconv.FormatFloat(d.Seconds(), 'g', 3, 64) + " s"
}

func writePlain(w io.Writer, table [][]string) error {
	aligned := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, line := range table {
		fmt.Fprintln(aligned, strings.Join(line, "\t"))
	}
	return aligned.Flush()
}

func writeMarkdown(w io.Writer, table [][]string) error {
	rule := slices.Repeat([]string{"---"}, len(columns))
	for _, line := range slices.Insert(table, 1, rule) {
		if _, err := fmt.Fprintf(w, "| %s |\n", strings.Join(line, " | ")); err != nil {
			return err
		}
	}
	return nil
}
