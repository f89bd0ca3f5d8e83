package speed

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"
)

// socketDir is the variable that cmd/foxmq/profile.go reads.
const socketDir = "PPROF_DIR"

// allowProfiles has the nodes that start from now on serve their debug pages.
func allowProfiles(t *testing.T) {
	dir, err := os.MkdirTemp("", "pprof") // t.TempDir may be too long for a socket's path
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	t.Setenv(socketDir, dir)
}

// debugPage fetches a page below /debug/ from a node.
func debugPage(pid int, page string) ([]byte, error) {
	dial := func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", filepath.Join(os.Getenv(socketDir), strconv.Itoa(pid)))
	}
	c := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	answer, err := c.Get("http://localhost/debug/" + page)
	if err != nil {
		return nil, fmt.Errorf("%w; build foxmq with -tags profile", err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", page, answer.Status)
	}
	return io.ReadAll(answer.Body)
}

// fetchProfiles takes a profile of all nodes at the same time, and returns the files.
func fetchProfiles(t *testing.T, b broker, name string) (files []string) {
	var group errgroup.Group
	for _, pid := range b.PIDs {
		file := filepath.Join(t.TempDir(), "profile")
		files = append(files, file)
		group.Go(func() error {
			profile, err := debugPage(pid, "pprof/"+name)
			if err != nil {
				return err
			}
			return os.WriteFile(file, profile, 0o600)
		})
	}
	check(t, group.Wait())
	return files
}

func pprof(t *testing.T, args ...string) string {
	out, err := exec.Command("go", append([]string{"tool", "pprof", "-symbolize=none"}, args...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("go tool pprof: %v\n%s", err, out)
	}
	return string(out)
}

func merge(t *testing.T, into string, files []string) {
	pprof(t, append([]string{"-proto", "-output", into}, files...)...)
}

// stack is a call stack in a profile.
type stack struct {
	samples float64
	frames  []string // function and file, the innermost first
}

// printedStack matches a count and the indented lines from there on.
var printedStack = regexp.MustCompile(`(?m)^ +(\d+) ((?: +.+\n)+)`)

func readStacks(t *testing.T, file string) (stacks []stack) {
	for _, m := range printedStack.FindAllStringSubmatch(
		pprof(t, "-traces", "-filefunctions", "-sample_index=samples", file), -1,
	) {
		samples, err := strconv.ParseFloat(m[1], 64)
		check(t, err)
		stacks = append(stacks, stack{samples, strings.Split(m[2], "\n")})
	}
	if len(stacks) == 0 {
		t.Fatalf("%s has no samples", file)
	}
	return stacks
}
