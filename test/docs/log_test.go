package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var firstCell = regexp.MustCompile("(?m)^\\| (`.*?) \\|")

func TestLogLinesExist(t *testing.T) {
	var source strings.Builder
	walk(t, []string{".go"}, func(path, text string) {
		isTest := strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "test/")
		if !isTest {
			source.WriteString(text)
		}
	})

	page := read(t, "docs/reference/log.md")
	if !firstCell.MatchString(page) {
		t.Fatal("docs/reference/log.md has no table of lines")
	}
	for _, line := range missingLogLines(page, source.String()) {
		t.Errorf("docs/reference/log.md: the program has no line %q", line)
	}
}

func TestWrongLogLinesAreFound(t *testing.T) {
	const source = `log.Warn("quorum lost"); log.Warn("disk is full; waiting") // peer lies`
	const page = "| `quorum lost`, `quorum` | a |\n" +
		"| `disk is full; …`, `… waiting` | `b` |\n| `peer lies`, `full…` | c |"
	if got, want := missingLogLines(page, source), []string{"quorum", "peer lies", "full…"}; !slices.Equal(got, want) {
		t.Errorf("%q are missing, want %q", got, want)
	}
}

// missingLogLines returns the lines in the first column of the page's tables that are not strings in
// the source. An ellipsis stands for any text, which the program may append with a semicolon.
func missingLogLines(page, source string) (missing []string) {
	for _, cell := range captures(firstCell, page) {
		for _, line := range captures(codeSpan, cell) {
			isAbsent := func(part string) bool { return !strings.Contains(source, strings.Trim(part, " ;")) }
			if slices.ContainsFunc(strings.Split(`"`+line+`"`, "…"), isAbsent) {
				missing = append(missing, line)
			}
		}
	}
	return missing
}
