// Package golden compares a test's output with a file of expected output. With -update it writes
// the file instead, for review.
package golden

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the files of expected output; review the changes afterwards")

// Compare fails the test unless the file at path contains exactly got. With -update it first writes
// got to the file.
func Compare(t testing.TB, path, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if want := string(text); got != want {
		gotLines, wantLines := strings.Split(got, "\n"), strings.Split(want, "\n")
		at := 0 // index of the first line that differs
		for at < min(len(gotLines), len(wantLines)) && gotLines[at] == wantLines[at] {
			at++
		}
		t.Errorf("%s:%d (write it anew with -update): got\n%s\nwant\n%s",
			path, at+1, excerpt(gotLines[at:]), excerpt(wantLines[at:]))
	}
}

// excerpt joins the first 20 lines.
func excerpt(lines []string) string { return strings.Join(lines[:min(20, len(lines))], "\n") }

// Files calls a test for each file that matches a pattern.
func Files(t *testing.T, pattern string, test func(t *testing.T, path, text string)) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			test(t, file, string(text))
		})
	}
}

// Play runs the scripts that match a pattern. In a script, a line that starts with > is a command,
// and the lines after it are its expected output. Empty lines and those that start with # are
// comments. begin is called for each script, and returns the function that runs a command.
func Play(t *testing.T, pattern string, begin func(t *testing.T) (run func(command string) string)) {
	t.Helper()
	Files(t, pattern, func(t *testing.T, path, text string) {
		run, got := begin(t), strings.Builder{}
		for line := range strings.Lines(text) {
			command, is := strings.CutPrefix(line, "> ")
			if is || line == "\n" || line[0] == '#' {
				got.WriteString(line)
			}
			if is {
				got.WriteString(run(strings.TrimSpace(command)))
			}
		}
		Compare(t, path, got.String())
	})
}
