package docs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

// pageTimeout ends a page that hangs.
const pageTimeout = 3 * time.Minute

// notFound is the exit status of a command that does not exist.
const notFound = 127

// namespaces are the arguments of unshare. The shell is the first process of its PID namespace, so
// all that a page has started ends with it.
var namespaces = []string{
	"--user", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child",
}

// sandbox is a shell with a network, processes and directories of its own, so that a page can use
// default ports and real paths. testdata/lib/shell.sh sets it up. The test sends it one line at a
// time, and each line answers with an exit status.
type sandbox struct {
	t        *testing.T
	dir      string // holds the script and the output of each block; the shell sees it as /run/page
	commands io.Writer
	statuses *bufio.Scanner
}

// newSandbox starts a shell, and runs the page's set-up in it if there is one.
func newSandbox(t *testing.T, page string) *sandbox {
	t.Helper()
	for _, program := range []string{"unshare", "nsenter", "ip", "curl", "jq", "openssl", "rsync", "mosquitto_pub"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
	if out, err := exec.Command("unshare", append(namespaces, "true")...).CombinedOutput(); err != nil {
		t.Skipf("this system allows no user namespaces: %v: %s", err, out)
	}
	binary := os.Getenv("FOXMQ_DOCS_BINARY")
	if binary == "" {
		binary = cluster.Binary(t)
	}
	// Go's test cache only notices changes to files that the test itself has looked at.
	for _, path := range glob(t, "test/docs/testdata/*", "test/docs/testdata/lib/*",
		"examples/*", "packaging/*", "foxmq.d.example/*") {
		_, _ = os.Stat(filepath.Join(root, path))
	}

	s := &sandbox{t: t, dir: t.TempDir()}
	ctx, cancel := context.WithTimeout(context.Background(), pageTimeout)
	shell := exec.CommandContext(ctx, "unshare", append(namespaces, "bash")...)
	shell.Dir, shell.Env = root, []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8"}
	shell.Env = append(shell.Env, "FOXMQ_LONG="+os.Getenv("FOXMQ_LONG"))
	commands, inErr := shell.StdinPipe()
	statuses, outErr := shell.StdoutPipe()
	if err := errors.Join(inErr, outErr, shell.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		_ = shell.Wait() // reports the kill
	})
	s.commands, s.statuses = commands, bufio.NewScanner(statuses)

	setup := &block{}
	_, err := s.send(fmt.Sprintf("source test/docs/testdata/lib/shell.sh %q %q >%q 2>&1",
		s.dir, binary, s.path(setup, "out")))
	if err == nil {
		err = s.run(setup, fmt.Sprintf("if [ -f %s ]; then source %[1]s; fi", "/run/testdata/"+page+".sh"))
	}
	if err != nil {
		t.Fatalf("set-up: %v\n%s", err, s.transcript())
	}
	return s
}

// send runs a line in the shell, and returns its exit status.
func (s *sandbox) send(line string) (int, error) {
	if _, err := fmt.Fprintf(s.commands, "%s\necho $?\n", line); err != nil || !s.statuses.Scan() {
		return 0, fmt.Errorf("a command has failed, or the page has taken more than %v", pageTimeout)
	}
	return strconv.Atoi(s.statuses.Text())
}

// strict returns a compound command that ends its shell at the first failure, and that adds its
// output to the block's.
func strict(b *block, command string) string {
	return fmt.Sprintf("{ set -e; %s\nset +e; } </dev/null >>%s 2>&1", command, inside(b, "out"))
}

// run runs a command in the shell itself, so that later blocks see its variables, directory
// and jobs.
func (s *sandbox) run(b *block, command string) error {
	_, err := s.send(strict(b, command))
	return err
}

func (s *sandbox) runInSubshell(b *block, command string, wantFailure bool) error {
	status, err := s.send("(" + strict(b, command) + ")")
	switch {
	case err != nil:
		return err
	case wantFailure && (status == 0 || status == notFound):
		return fmt.Errorf("the block should fail, but ended with status %d", status)
	case !wantFailure && status != 0:
		return fmt.Errorf("the block ended with status %d", status)
	}
	return nil
}

func (s *sandbox) runInBackground(b *block, command string) error {
	_, err := s.send(fmt.Sprintf("{ (%s); echo $? >%s; } >/dev/null &", strict(b, command), inside(b, "status")))
	return err
}

func (s *sandbox) backgroundStatus(b *block) (status int, ended bool) {
	status, err := strconv.Atoi(strings.TrimSpace(s.read(b, "status")))
	return status, err == nil
}

// The files of a block are named after its line, so that they sort in the order of the page.
func fileName(b *block, extension string) string { return fmt.Sprintf("%04d.%s", b.line, extension) }

// inside returns the path at which the shell sees a file of a block.
func inside(b *block, extension string) string { return "/run/page/" + fileName(b, extension) }

func (s *sandbox) path(b *block, extension string) string {
	return filepath.Join(s.dir, fileName(b, extension))
}

// write writes a file of a block, and returns the path at which the shell sees it.
func (s *sandbox) write(b *block, extension, text string) string {
	if err := os.WriteFile(s.path(b, extension), []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
	return inside(b, extension)
}

// read returns a file of a block, or "" if it does not exist yet.
func (s *sandbox) read(b *block, extension string) string {
	text, _ := os.ReadFile(s.path(b, extension))
	return string(text)
}

// transcript returns the output of all blocks so far.
func (s *sandbox) transcript() string {
	var all strings.Builder
	paths, _ := filepath.Glob(filepath.Join(s.dir, "*.out"))
	for _, path := range paths {
		if text, _ := os.ReadFile(path); len(text) > 0 {
			fmt.Fprintf(&all, "--- line %s\n%s\n", strings.TrimSuffix(filepath.Base(path), ".out"), text)
		}
	}
	return all.String()
}
