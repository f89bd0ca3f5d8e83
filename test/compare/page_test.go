package compare

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

// page ends with the manual's list of differences.
const page = "docs/reference/import.md"

// pageRows returns the first cell of each row in the page's tables of differences.
func pageRows(t *testing.T) (rows []string) {
	text, err := os.ReadFile("../../" + page)
	kit.Must(t, err)

	_, tables, _ := strings.Cut(string(text), "\n## Differences from Mosquitto\n")
	for line := range strings.Lines(tables) {
		if !strings.HasPrefix(line, "|") || strings.HasPrefix(line, "|-") || strings.HasPrefix(line, "| Situation ") {
			continue
		}
		cells := strings.Split(strings.Trim(line, "| \r\n"), " | ")
		if len(cells) != 4 || slices.Contains(cells, "") {
			t.Errorf("%s: a row needs a situation, what each broker does, and a reason: %s", page, line)
		}
		rows = append(rows, cells[0])
	}
	return rows
}

func TestPageListsTheDifferences(t *testing.T) {
	rows := pageRows(t)
	for _, row := range rows {
		if !slices.ContainsFunc(mosquittoDifferences, func(d difference) bool { return d.row == row }) {
			t.Errorf("%s lists %q; add it with an example to the test's differences", page, row)
		}
	}
	for _, d := range mosquittoDifferences {
		if !slices.Contains(rows, d.row) {
			t.Errorf("%s lacks the row %q", page, d.row)
		}
	}
}
