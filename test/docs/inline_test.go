package docs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// notRun lists the commands in the text of the pages that no test can run as written, each with
// the reason.
var notRun = map[string]string{
	"kubectl create secret generic foxmq --from-file=foxmq.d": noKubernetes,
	"helm install foxmq packaging/helm --set image=IMAGE":     noKubernetes,
	"kubectl delete -f kubernetes.yaml":                       noKubernetes,
	"kubectl apply -f kubernetes.yaml":                        noKubernetes,

	"kubectl create secret generic foxmq --from-file=foxmq.d --dry-run=client " +
		"-o yaml | kubectl apply -f -": noKubernetes,

	"go get github.com/foxmq/foxmq":                      noNetwork,
	"go install github.com/foxmq/foxmq/cmd/foxmq@COMMIT": noNetwork,

	"make bench OF=hosts ARGS='-warmup 1500ms'": measurement,
	"make bench OF=agreement":                   measurement,
	"make bench OF=memory":                      measurement,
	"make bench OF=fleet ARGS='-rows secrets'":  measurement,

	"--cluster-cert":                  hiddenFlag,
	"--cluster-root-cert":             hiddenFlag,
	"--cluster-accept-peer-with-cert": hiddenFlag,

	"dnf install": "the tests have no system that uses RPM packages",
	"ulimit -n":   "only the machine's real root user can raise the limit",
}

const (
	noKubernetes = "needs a Kubernetes API server; the tests of packaging run the manifest's pods in Docker"
	noNetwork    = "needs the network; test/outside runs it for the current commit of a local clone"
	hiddenFlag   = "no help lists it; cmd/foxmq/testdata/original-flags.txt runs it"
	measurement  = "needs an idle machine for minutes"
)

var (
	codeSpan     = regexp.MustCompile("`([^`]+)`")
	foxmqCommand = regexp.MustCompile(`(?m)(?:^|[ (/])foxmq ([a-z][^|;&)>\n]*)`)
	foxmqSpan    = regexp.MustCompile(`^(bin/|\./|/)?foxmq `)
	otherProgram = regexp.MustCompile(
		`^(sudo|ssh|scp|curl|openssl|mosquitto\w*|docker-compose|helm|useradd|ulimit|sysctl|kill|cp|mv|rm|mkdir|chmod|chown|export) `,
	)
	placeholder = regexp.MustCompile(`^[A-Z_]+$`)
	scriptStep  = regexp.MustCompile(`(?m)^\$ (.*)\n((?:[^$\n].*\n|\n)*)`)
)

// TestInlineCommands checks the commands and flags that the pages name in their text,
// outside blocks.
func TestInlineCommands(t *testing.T) {
	c := newInlineChecker(t)
	excused := map[string]bool{}
	for _, path := range pages(t) {
		for _, m := range codeSpan.FindAllStringSubmatch(codeBlock.ReplaceAllString(read(t, path), ""), -1) {
			span := oneSpace(m[1])
			if err := c.check(span); err != nil && notRun[span] != "" {
				excused[span] = true
			} else if err != nil {
				t.Errorf("%s: `%s`: %v", path, span, err)
			}
		}
	}
	for command := range notRun {
		if !excused[command] {
			t.Errorf("remove %q from notRun: a test runs it, or no page has it", command)
		}
	}
}

func TestWrongInlineCommandsAreRefused(t *testing.T) {
	c := newInlineChecker(t)
	c.run = "foxmq ban list\nfoxmq drain --rate 5\nfoxmq queue remove jobs.dead\ndocker compose up -d --wait\necho 'make image'\n"
	for span, want := range map[string]string{
		"foxmq bans":                "no command foxmq bans",
		"foxmq drain --redo":        "no flag --redo",
		"foxmq drain --mqtts":       "no flag --mqtts",
		"--keep-streams 1h":         "no command has the flag",
		"foxmq level":               "no page or script runs",
		"/foxmq drain --undo":       "no page or script runs",
		"foxmq ban lists":           "no command foxmq ban lists",
		"foxmq queue remove jobs":   "as written",
		"docker compose up -d":      "as written",
		"make image":                "as written",
		"sudo foxmq ban list --all": "as written",
	} {
		if err := c.check(span); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("`%s` gives %v, want %q", span, err, want)
		}
	}
}

// inlineChecker knows which commands and flags exist, and which commands the tests run.
type inlineChecker struct {
	commandFlags
	run string // the commands that tests run, one on each line
}

func newInlineChecker(t *testing.T) *inlineChecker {
	t.Helper()
	c := &inlineChecker{commandFlags: readCommandFlags(t), run: scriptCommands(t)}
	for _, path := range pages(t) {
		for _, b := range blocksOf(t, path) {
			if b.language == "sh" {
				c.run += shellLines(b.text)
			}
		}
	}
	c.run += shellLines(read(t, "test/docs/testdata/lib/shell.sh"))
	for _, path := range glob(t, "cmd/foxmq/testdata/*.txt") {
		for _, step := range scriptStep.FindAllStringSubmatch(read(t, path), -1) {
			if !strings.Contains(step[2], "[exit ") { // a command that is refused shows nothing about the real one
				c.run += shellLines(step[1] + "\n")
			}
		}
	}
	return c
}

// check returns what is wrong with a piece of code in the text of a page. It accepts anything that
// is neither a command nor a flag.
func (c *inlineChecker) check(span string) error {
	words := strings.Fields(span)
	switch {
	case foxmqSpan.MatchString(span):
		return c.checkFoxMQ(words[1:])
	case externalCommand.MatchString(span) || otherProgram.MatchString(span):
		if len(words) == 2 && startsCommand(c.run, span) { // only a name, such as "apt install"
			return nil
		}
		return c.checkAsWritten(span)
	}
	for _, flag := range flagsOf(words) {
		if strings.HasPrefix(flag, "--") && !c.hasFlag(flag) {
			return fmt.Errorf("no command has the flag %s", flag)
		}
	}
	return nil
}

// checkFoxMQ checks the words after "foxmq". A command with arguments must be run as written. One
// that has only flags and placeholders must be run with these flags.
func (c *inlineChecker) checkFoxMQ(words []string) error {
	if err := c.checkCall(words); err != nil {
		return err
	}

	name, rest := c.splitCommand(words)
	flags := flagsOf(rest)
	if slices.ContainsFunc(rest,
		func(word string) bool { return !slices.Contains(flags, word) && !placeholder.MatchString(word) }) {
		return c.checkAsWritten("foxmq " + strings.Join(words, " "))
	}
	for _, m := range foxmqCommand.FindAllStringSubmatch(c.run, -1) {
		runName, runRest := c.splitCommand(strings.Fields(m[1]))
		runFlags := flagsOf(runRest)
		if runName == name &&
			!slices.ContainsFunc(flags, func(flag string) bool { return !slices.Contains(runFlags, flag) }) {
			return nil
		}
	}
	return fmt.Errorf("no page or script runs foxmq %s with the flags %v; add it to a block", name, flags)
}

func (c *inlineChecker) checkAsWritten(command string) error {
	if !hasCommand(c.run, command) {
		return fmt.Errorf("no test runs it as written; move it into a block, or add it to one of %v", scripts)
	}
	return nil
}
