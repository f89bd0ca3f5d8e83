package docs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// block is a fenced code block of a page.
type block struct {
	line     int // of the opening fence
	language string
	options  map[string]string // the words after the language: NAME or NAME=VALUE
	text     string
	output   *block // for a block of commands: the output that the page shows for it, or nil
}

func (b *block) has(option string) bool {
	_, ok := b.options[option]
	return ok
}

// languageOptions lists the options that a language has in addition to file and append.
var languageOptions = map[string][]string{
	"sh":     {"background", "retry", "fails", "before", "after", "stdin", "on"},
	"output": {"varies", "later"},
}

// indentedCommand matches a command in a code block that is marked by indentation.
var indentedCommand = regexp.MustCompile(`^( {4,}|\t)(\$|(bin/)?foxmq|make|sudo|curl|docker|kubectl|mosquitto_\w+) `)

// parse returns the code blocks of a page. It refuses any block that might hide a command from
// the tests.
func parse(page string) (blocks []*block, err error) {
	var open *block
	var indent string
	for i, line := range strings.Split(page, "\n") {
		before, info, fence := strings.Cut(line, "```")
		fence = fence && strings.Trim(before, " >") == ""
		switch {
		case !fence && open != nil:
			open.text += strings.TrimPrefix(line, indent) + "\n"
		case indentedCommand.MatchString(line):
			return nil, fmt.Errorf("%d: put the command into a fenced block marked sh", i+1)
		case !fence:
		case open == nil:
			if open, err = newBlock(i+1, info); err != nil {
				return nil, err
			}
			indent = before
		case open.language == "output" && !open.has("later"):
			if blocks == nil || blocks[len(blocks)-1].language != "sh" || blocks[len(blocks)-1].output != nil {
				return nil, fmt.Errorf("%d: the output does not follow a block of commands", open.line)
			}
			blocks[len(blocks)-1].output, open = open, nil
		default:
			blocks, open = append(blocks, open), nil
		}
	}
	if open != nil {
		return nil, fmt.Errorf("%d: the block is not closed", open.line)
	}
	return blocks, nil
}

func newBlock(line int, info string) (*block, error) {
	words := strings.Fields(info)
	if len(words) == 0 || slices.Contains([]string{"bash", "console", "shell", "zsh"}, words[0]) {
		return nil, fmt.Errorf(
			"%d: mark commands with sh, their output with output, and other text with its language or with text",
			line,
		)
	}
	b := &block{line: line, language: words[0], options: map[string]string{}}
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		if name != "file" && name != "append" && !slices.Contains(languageOptions[b.language], name) {
			return nil, fmt.Errorf("%d: a block of %s has no option %s", line, b.language, name)
		}
		b.options[name] = value
	}
	return b, nil
}

var (
	// externalCommand matches a command that needs more than the sandbox has: a network, systemd,
	// containers or the Go toolchain.
	externalCommand = regexp.MustCompile(`^(apt|apt-get|dnf|dpkg|rpm|systemctl|journalctl|docker|kubectl|git|go|make) `)
	sandboxMake     = regexp.MustCompile(`^make (build|dev)\b`)
	comment         = regexp.MustCompile(`(?m)(^|\s)#.*`)
	logicalLine     = regexp.MustCompile(`(.*\\\n)*.*\n`)
)

// commands splits a block into a script for the sandbox, and the commands that cannot run there.
func (b *block) commands() (script string, external []string) {
	for _, line := range logicalLine.FindAllString(b.text, -1) {
		command := strings.TrimPrefix(shellWords(line), "sudo ")
		if externalCommand.MatchString(command) && !sandboxMake.MatchString(command) {
			external, line = append(external, command), ":\n"
		}
		script += line
	}
	return script, external
}

// shellWords returns shell text without its comments, on one line.
func shellWords(text string) string {
	return oneSpace(strings.ReplaceAll(comment.ReplaceAllString(text, ""), "\\\n", " "))
}

func oneSpace(text string) string { return strings.Join(strings.Fields(text), " ") }

// missingFrom returns the first line of an output block that is missing from the real output, or ""
// if all lines occur in order.
func (b *block) missingFrom(output string) string {
	rest := strings.Split(output, "\n")
	for line := range strings.Lines(b.text) {
		if line = oneSpace(line); strings.Trim(line, ".…") == "" {
			continue
		}
		pattern := linePattern(line, b.has("varies"))
		i := slices.IndexFunc(rest, func(got string) bool { return pattern.MatchString(oneSpace(got)) })
		if i < 0 {
			return line
		}
		rest = rest[i+1:]
	}
	return ""
}

var (
	ellipsis     = regexp.MustCompile(` ?(…|\.\.\.) ?`)
	wordOfDigits = regexp.MustCompile(`\S*\d\S*`)
)

func linePattern(line string, varies bool) *regexp.Regexp {
	parts := ellipsis.Split(line, -1)
	for i, part := range parts {
		if parts[i] = regexp.QuoteMeta(part); varies {
			parts[i] = wordOfDigits.ReplaceAllLiteralString(parts[i], `\S+`)
		}
	}
	return regexp.MustCompile("^" + strings.Join(parts, ".*") + "$")
}

func TestMalformedBlocksAreRefused(t *testing.T) {
	for _, page := range []string{
		"    foxmq run", "```\nls\n```", "```bash\nls\n```", "```sh skip\nls\n```", "```sh\nls", "```output\nok\n```",
	} {
		if _, err := parse(page); err == nil {
			t.Errorf("accepted:\n%s", page)
		}
	}
}

func TestOutputIsCompared(t *testing.T) {
	const output = "node  0   ready\nnode  1   behind\nposition 17\n"
	for _, c := range []struct{ option, shown, missing string }{
		{"", "node 0 ready\n…\nposition …", ""},
		{"", "node 1 behind\nnode 0 ready", "node 0 ready"},
		{"", "position 1", "position 1"},
		{"varies", "position 1", ""},
		{"varies", "node 7 down", "node 7 down"},
	} {
		b := block{text: c.shown, options: map[string]string{c.option: ""}}
		if got := b.missingFrom(output); got != c.missing {
			t.Errorf("%q with %q: %q is missing, want %q", c.shown, c.option, got, c.missing)
		}
	}
}
