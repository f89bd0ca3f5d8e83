package speed

import (
	"cmp"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
)

// table is a Markdown table, headings first.
type table [][]string

func (lines table) String() string {
	var b strings.Builder
	for i, cells := range lines {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | "))
		if i == 0 {
			fmt.Fprintf(&b, "|%s\n", strings.Repeat(" --- |", len(cells)))
		}
	}
	return b.String()
}

type cell struct{ row, text string }

// withColumn adds a column. The first one also adds the rows.
func (lines table) withColumn(title string, cells []cell) table {
	for i, c := range append([]cell{{text: title}}, cells...) {
		if i == len(lines) {
			lines = append(lines, []string{c.row})
		}
		lines[i] = append(lines[i], c.text)
	}
	return lines
}

// report prints the tables of a measurement, below a line that says how they were measured.
func report(setup, tables string) {
	commit, _ := exec.Command("git", "rev-parse", "--short", "HEAD").Output()
	fmt.Printf("\nCommit %s, %s, %s/%s, %d processors; %s.\n\n%s\n",
		cmp.Or(strings.TrimSpace(string(commit)), "unknown"),
		runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), setup, strings.TrimSpace(tables))
}
