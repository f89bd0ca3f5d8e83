package docs

import (
	"regexp"
	"strings"
	"testing"
)

// scripts are the files that run the commands which a page's sandbox cannot run.
var scripts = []string{"test/install/*.sh", "test/docker/*.sh", "test/outside/*_test.go", ".ci/run", "Makefile"}

// TestCommandsAreRunSomewhere checks that each command which the sandbox cannot run occurs, as
// written, in a script that tests run.
func TestCommandsAreRunSomewhere(t *testing.T) {
	run := scriptCommands(t)
	for _, path := range pages(t) {
		for _, b := range blocksOf(t, path) {
			if b.language != "sh" {
				continue
			}
			_, external := b.commands()
			for _, command := range external {
				if !hasCommand(run, command) {
					t.Errorf("%s:%d: no test runs %q; add it to one of %v", path, b.line, command, scripts)
				}
			}
		}
	}
}

// scriptCommands returns the lines of all scripts, and a line for each target of make that
// tests run.
func scriptCommands(t *testing.T) (lines string) {
	t.Helper()
	for _, path := range glob(t, scripts...) {
		lines += shellLines(read(t, path))
	}
	for _, rule := range regexp.MustCompile(`(?m)^(test[\w-]*):([\w ]*)`).FindAllStringSubmatch(read(t, "Makefile"),
		-1) {
		for target := range strings.FieldsSeq(rule[1] + " " + rule[2]) {
			lines += "make " + target + "\n" // a test target, or one that it runs first
		}
	}
	return lines
}

// shellLines returns shell text without its comments, and with continued lines joined.
func shellLines(text string) string {
	var lines strings.Builder
	for _, line := range logicalLine.FindAllString(text, -1) {
		lines.WriteString(shellWords(line) + "\n")
	}
	return lines.String()
}

// commandStart matches the text before a command. A quote counts only where a Go test passes the
// command to a shell.
const commandStart = `(?m)(^|[ (]|"sh", "-c", ")`

// hasCommand reports whether the lines contain the command with no further arguments.
func hasCommand(lines, command string) bool {
	return regexp.MustCompile(commandStart + regexp.QuoteMeta(command) + `($|"\)| ?[;)|&>])`).MatchString(lines)
}

// startsCommand reports whether the lines contain a command that begins with the words.
func startsCommand(lines, words string) bool {
	return regexp.MustCompile(commandStart + regexp.QuoteMeta(words) + `($| )`).MatchString(lines)
}
