package docs

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// patience is how long a page may wait for a command to succeed or for output to appear.
const patience = 30 * time.Second

func pages(t *testing.T) []string {
	return glob(t, "README.md", "docs/*.md")
}

func blocksOf(t *testing.T, path string) []*block {
	t.Helper()
	blocks, err := parse(read(t, path))
	if err != nil {
		t.Errorf("%s:%v", path, err)
	}
	return blocks
}

// TestPages runs the commands of each page from top to bottom, and compares their output with what
// the page shows.
func TestPages(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster for each page")
	}
	var running sync.WaitGroup
	slots := make(chan struct{}, 3) // pages wait more than they work, so more of them than -parallel run at once
	for _, path := range pages(t) {
		blocks := blocksOf(t, path)
		if !slices.ContainsFunc(blocks, func(b *block) bool { return b.language == "sh" }) {
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			name := strings.TrimSuffix(filepath.Base(path), ".md")
			t.Run(name, func(t *testing.T) {
				if err := newSandbox(t, name).play(blocks); err != nil {
					t.Errorf("%s:%v", path, err)
				}
			})
		})
	}
	running.Wait()
}

// TestSetupVariants runs foxmq setup with --public-key and --existing, on hosts of their own.
func TestSetupVariants(t *testing.T) {
	if testing.Short() {
		t.Skip("starts clusters")
	}
	newSandbox(t, "setup-variants") // its set-up is the whole test
}

// TestSetupWithTrust begins a cluster with a trust.toml, and changes its hosts under the rules.
func TestSetupWithTrust(t *testing.T) {
	if testing.Short() {
		t.Skip("starts clusters")
	}
	newSandbox(t, "setup-trust")
}

// TestRestoreOfASite restores on the same and on empty hosts, after changes of members, and with a new site.
func TestRestoreOfASite(t *testing.T) {
	if testing.Short() {
		t.Skip("starts clusters")
	}
	for _, script := range []string{"restore-own", "restore-members", "restore-new"} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			newSandbox(t, script)
		})
	}
}

// TestBrokenPagesFail makes sure that TestPages notices each way in which a page can be wrong.
func TestBrokenPagesFail(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the program")
	}
	for _, c := range []struct{ page, want string }{
		{"```sh\nfoxmq verson\ntrue\n```", "failed: foxmq verson"},
		{"```sh\nfoxmq verson | cat\ntrue\n```", "a command has failed"},
		{"```sh fails\nfoxmq version\n```", "should fail"},
		{"```sh\nfoxmq version\n```\n```output\nmosquitto …\n```", "lacks the line"},
		{"```sh background\nfalse\n```\n```sh\nwait\n```", "ended with status 1"},
		{"```sh\ntrue && systemctl start foxmq\n```", "cannot run here"},
	} {
		blocks, err := parse(c.page)
		if err == nil {
			err = newSandbox(t, "broken").play(blocks)
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\ngives %v, want %q", c.page, err, c.want)
		}
	}
}

// play does what a reader of the blocks would do, and returns the first thing that goes wrong.
func (s *sandbox) play(blocks []*block) error {
	for _, b := range blocks {
		if err := s.playBlock(b); err != nil {
			return fmt.Errorf("%d: %w\n\nThe page so far:\n%s", b.line, err, s.transcript())
		}
	}
	for _, b := range blocks {
		status, ended := s.backgroundStatus(b)
		stopped := status > 128 // by a signal that the page has sent
		if ended && status != 0 && !stopped && (!b.has("fails") || status == notFound) {
			return fmt.Errorf("%d: the block ended with status %d:\n%s", b.line, status, s.read(b, "out"))
		}
	}
	return nil
}

func (s *sandbox) playBlock(b *block) error {
	switch {
	case b.has("file") || b.has("append"):
		path, redirect := cmp.Or(b.options["file"], b.options["append"]), ">"
		if b.has("append") {
			redirect = ">>"
		}
		return s.run(b,
			fmt.Sprintf(`mkdir -p "$(dirname %s)"; cat %s %s%[1]s`, path, s.write(b, "txt", b.text), redirect))
	case b.language == "output":
		return retry(func() error { return compare(b, s.transcript()) })
	case b.language != "sh":
		return nil
	}
	if err := s.run(b, b.options["before"]); err != nil {
		return err
	}
	if err := s.playCommands(b); err != nil {
		return err
	}
	return s.run(b, b.options["after"])
}

func (s *sandbox) playCommands(b *block) error {
	script, _ := b.commands()
	path := s.write(b, "sh", script)
	commands := []string{"source " + path}
	if b.has("on") {
		commands = nil
		for host := range strings.SplitSeq(b.options["on"], ",") {
			commands = append(commands, fmt.Sprintf("ssh %s bash -e -o pipefail %s", host, path))
		}
	}
	for _, command := range commands {
		if b.has("stdin") {
			command += fmt.Sprintf(" < <(yes %q)", b.options["stdin"])
		}
		if err := s.playCommand(b, command); err != nil {
			return err
		}
	}
	return nil
}

func (s *sandbox) playCommand(b *block, command string) error {
	checkOutput := func(skip int) error { return compare(b.output, s.read(b, "out")[skip:]) }
	start := len(s.read(b, "out"))
	switch {
	case b.has("background"):
		if err := s.runInBackground(b, command); err != nil {
			return err
		}
		if b.output == nil {
			time.Sleep(time.Second) // as a reader would, who turns to another terminal
		}
		return retry(func() error { return checkOutput(start) })
	case b.has("retry") || b.has("fails"):
		attempt := func() error {
			start := len(s.read(b, "out"))
			return cmp.Or(s.runInSubshell(b, command, b.has("fails")), checkOutput(start))
		}
		if b.has("retry") {
			return retry(attempt)
		}
		return attempt()
	}
	return cmp.Or(s.run(b, command), checkOutput(start))
}

// compare checks the real output against an output block, which may be nil.
func compare(shown *block, output string) error {
	if shown != nil {
		if line := shown.missingFrom(output); line != "" {
			return fmt.Errorf("the output lacks the line %q", line)
		}
	}
	return nil
}

func retry(attempt func() error) error {
	for end := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		if err := attempt(); err == nil || time.Now().After(end) {
			return err
		}
	}
}
