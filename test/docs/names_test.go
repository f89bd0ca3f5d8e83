package docs

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/config"
)

// foreignFlags are those of other programs that the manual names without their program.
var foreignFlags = []string{
	"--psk", "--proxy", "--capath", "--remove-retained", "--random-filter", // Mosquitto's clients
	"--set", "--set-file", // helm
	"--delete",                                                                 // rsync
	"--key-type",                                                               // certbot
	"--cluster-cert", "--cluster-root-cert", "--cluster-accept-peer-with-cert", // the original FoxMQ
}

// notCommands are the verbs with which a sentence goes on after the program's name.
var notCommands = []string{"exits", "is", "tries"}

// formatPages name texts in files and signatures, which begin like commands.
var formatPages = []string{"docs/internals/disk.md", "docs/internals/wire.md"}

// notMetrics only look like the names of metrics.
var notMetrics = []string{"foxmq_light"}

// TestNamesExist checks the commands, flags, variables and metrics on every page. The page of commands
// has every help text.
func TestNamesExist(t *testing.T) {
	n := newNames(t)
	for _, path := range manual(t) {
		for _, err := range n.checkPage(read(t, path)) {
			if !errors.Is(err, errNoCommand) || !slices.Contains(formatPages, path) {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}

func TestWrongNamesAreFound(t *testing.T) {
	n := newNames(t)
	for page, want := range map[string]string{
		"`foxmq bans`":                                 "no command foxmq bans",
		"Then run foxmq ban lists.":                    "no command foxmq ban lists",
		"`foxmq drain --mqtts`":                        "no flag --mqtts",
		"`foxmq dev --join T`":                         "no flag --join",
		"`--max-incoming-bytes 1`":                     "no command has the flag",
		"Raise --max-incoming-bytes.":                  "no command has the flag",
		"```sh\nsudo foxmq stats\n```":                 "no command foxmq stats",
		"```sh\nssh a foxmq pub t \\\n  --qoss 1\n```": "no flag --qoss",
		"```text\nfoxmq sub --first prints it.\n```":   "no flag --first",
		"Set FOXMQ_MQTT_PORT.":                         "nothing reads",
		"`foxmq_node_leader`":                          "no metric",
		"`foxmq_leader_…`":                             "no metric",
	} {
		if errs := n.checkPage(page); !strings.Contains(fmt.Sprint(errs), want) {
			t.Errorf("%q gives %v, want %q", page, errs, want)
		}
	}
}

// names knows what the program has. It learns most of that from the generated pages, which other
// tests keep up to date.
type names struct {
	commandFlags
	variables map[string]bool
	metrics   []string
}

var (
	variableName = regexp.MustCompile(`\bFOXMQ_[A-Z0-9_]*[A-Z0-9]\b`)
	variableRead = regexp.MustCompile(`(?:[gG]etenv\(|environ\.get\(|environ\[|env\.|\$[{(]?)["']?(FOXMQ_\w+)`)
	metricName   = regexp.MustCompile(`\bfoxmq_[a-z][a-z0-9_]*`)
	metricRow    = regexp.MustCompile("(?m)^\\| `(foxmq_\\w+)")
	metricSeries = regexp.MustCompile(`_(bucket|sum|count)$`)
	quotedName   = regexp.MustCompile(`"([a-z-]+)"`)
)

func newNames(t *testing.T) *names {
	t.Helper()
	n := &names{commandFlags: readCommandFlags(t), variables: map[string]bool{}}
	n.metrics = captures(metricRow, read(t, "docs/reference/metrics.md"))

	// A node warns of a variable that is neither a setting nor in the list of UnusedVariables.
	_, others, _ := strings.Cut(read(t, "cmd/foxmq/internal/nodeconfig/nodeconfig.go"), "config.UnknownVariables(")
	others, _, _ = strings.Cut(others, "\n}")
	for _, flag := range slices.Concat(n.commandFlags["run"], captures(quotedName, others)) {
		n.variables[config.Variable(strings.TrimPrefix(flag, "--"))] = true
	}

	// Examples, scripts and tests read further ones.
	walk(t, []string{"", ".go", ".sh", ".py", ".js", ".yml", ".yaml"}, func(_, text string) {
		if strings.Contains(text, "FOXMQ_") {
			for _, name := range captures(variableRead, text) {
				n.variables[name] = true
			}
		}
	})
	return n
}

func (n *names) checkPage(page string) (errs []error) {
	for _, fenced := range codeBlock.FindAllString(page, -1) {
		info, text, _ := strings.Cut(strings.TrimSpace(fenced), "\n")
		switch language, _, _ := strings.Cut(strings.TrimPrefix(info, "```"), " "); language {
		case "sh":
			errs = append(errs, n.checkShell(shellLines(text+"\n"))...)
		case "text":
			errs = append(errs, n.checkProse(text)...)
		}
	}

	prose := codeBlock.ReplaceAllString(page, "")
	for _, span := range captures(codeSpan, prose) {
		if strings.HasPrefix(span, "--") {
			errs = append(errs, n.checkProse(span)...)
		} else {
			errs = append(errs, n.checkShell(oneSpace(span))...)
		}
	}
	errs = append(errs, n.checkProse(codeSpan.ReplaceAllString(prose, "`"))...)

	return slices.Concat(errs, n.checkVariables(page), n.checkMetrics(page))
}

var (
	quoted = regexp.MustCompile(`'[^'\n]*'|"[^"$\n]*"`)

	// startsLine matches what may precede the program's name in a command. Elsewhere the name may be
	// that of the user, the service or a container.
	startsLine = regexp.MustCompile(`(^|[\n|;&(] ?)(\w+=\S* |sudo |ssh \S+ )*(bin/|\./|/)?$`)
	shellCall  = regexp.MustCompile(`^foxmq ([a-z][^|;&)>\n]*)`)
	proseCall  = regexp.MustCompile(`(?:^|[ (])foxmq((?: [a-z][a-z-]*)+(?: --[\w-]+)*)`)
	proseFlag  = regexp.MustCompile(`(?:^|[ (])(--[a-z][\w-]*)`)
	ownName    = regexp.MustCompile(`\bfoxmq `)
)

// checkShell checks the calls of foxmq in lines for the shell.
func (n *names) checkShell(lines string) (errs []error) {
	lines = quoted.ReplaceAllString(lines, "TEXT")
	for _, at := range ownName.FindAllStringIndex(lines, -1) {
		call := shellCall.FindStringSubmatch(lines[at[0]:])
		if call == nil {
			continue
		}

		own, _, _ := strings.Cut(call[1], " -- ")
		words := strings.Fields(own)
		before := lines[strings.LastIndex(lines[:at[0]], "\n")+1 : at[0]]
		if n.commandFlags[words[0]] == nil && !startsLine.MatchString(before) {
			continue
		}
		if err := n.checkCall(words); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

// checkProse checks the commands and flags in sentences. A flag belongs to a command only if it
// follows that directly.
func (n *names) checkProse(text string) (errs []error) {
	text = helpFlag.ReplaceAllString(text, "\n$0") // each row of flags is a paragraph
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		if strings.HasPrefix(paragraph, "Usage:\n") || strings.HasPrefix(paragraph, "Examples:\n") {
			continue // cmd/foxmq parses these
		}

		paragraph = oneSpace(paragraph)
		for _, call := range captures(proseCall, paragraph) {
			words := strings.Fields(call)
			if _, rest := n.splitCommand(words); len(rest) > 0 && !strings.HasPrefix(rest[0], "--") {
				words = words[:len(words)-len(rest)+1] // the sentence goes on, so later flags are not the command's
			}
			if err := n.checkCall(words); err != nil && !slices.Contains(notCommands, words[0]) {
				errs = append(errs, err)
			}
		}

		for _, flag := range captures(proseFlag, paragraph) {
			if !n.hasFlag(flag) && !slices.Contains(foreignFlags, flag) {
				errs = append(errs, fmt.Errorf("no command has the flag %s", flag))
			}
		}
	}
	return errs
}

func (n *names) checkVariables(page string) (errs []error) {
	own := captures(variableRead, strings.Join(codeBlock.FindAllString(page, -1), "\n")) // of a program on the page
	for _, name := range variableName.FindAllString(page, -1) {
		if !n.variables[name] && !slices.Contains(own, name) {
			errs = append(errs, fmt.Errorf("nothing reads the variable %s", name))
		}
	}
	return errs
}

// checkMetrics takes a name that ends with an underscore for the beginning of several.
func (n *names) checkMetrics(page string) (errs []error) {
	for _, name := range metricName.FindAllString(page, -1) {
		isMeant := func(metric string) bool {
			return metric == name || metric == metricSeries.ReplaceAllString(name, "") ||
				strings.HasSuffix(name, "_") && strings.HasPrefix(metric, name)
		}
		if !slices.Contains(notMetrics, name) && !slices.Contains(n.metrics, name) &&
			!slices.ContainsFunc(n.metrics, isMeant) {
			errs = append(errs, fmt.Errorf("there is no metric %s", name))
		}
	}
	return errs
}
