package speed

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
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

// report prints what a make target has measured. After a whole run it also replaces that target's part of the document.
func report(t *testing.T, command, setup, tables string) {
	commit, _ := exec.Command("git", "rev-parse", "--short", "HEAD").Output()
	text := fmt.Sprintf("Commit %s, %s, %s/%s, %d processors; %s.\n\n%s\n", cmp.Or(strings.TrimSpace(string(commit)), "unknown"),
		runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), setup, strings.TrimSpace(tables))
	fmt.Print("\n", text)
	if *document == "" || *onlyRows+*onlyTargets+*other != "" || t.Failed() {
		return
	}
	old, err := os.ReadFile(*document)
	check(t, err)
	updated, err := replacePart(string(old), command, text)
	check(t, err)
	check(t, os.WriteFile(*document, []byte(updated), 0o644))
}

// replacePart replaces what stands between the markers of a make target.
func replacePart(doc, command, text string) (string, error) {
	begin, end := "<!-- begin: make "+command+" -->", "<!-- end: make "+command+" -->"
	before, rest, _ := strings.Cut(doc, begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return "", fmt.Errorf("the document has no place for the tables: add the lines %s and %s", begin, end)
	}
	return before + begin + "\n\n" + text + "\n" + end + after, nil
}

func TestReplacePart(t *testing.T) {
	const doc = "above\n<!-- begin: make a -->\n\nold\n\n<!-- end: make a -->\nbelow\n<!-- begin: make b -->\n"
	if got, err := replacePart(doc, "a", "new\n"); err != nil || got != strings.Replace(doc, "old", "new", 1) {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := replacePart(doc, "b", "new\n"); err == nil {
		t.Errorf("got %q for a part without an end", got)
	}
}
