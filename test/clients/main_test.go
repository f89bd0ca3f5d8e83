// Package clients tests FoxMQ's own clients for Go, Python and JavaScript: one list of scenarios for
// their behaviour, agents that meet faults, each package's own tests and installation, and the
// packages and nodes of earlier releases.
//
// Set PYTHONPATH or NODE_PATH to try other versions of the libraries below them.
package clients

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

const (
	root = "../.."

	// python finds Debian's packages; another python3 may stand before it in PATH.
	python      = "/usr/bin/python3"
	nodeModules = "/usr/share/nodejs"
)

// All users have this password.
var password, passwordHash = users.NewSecret()

func TestMain(m *testing.M) {
	// The tests mostly wait, so more of them can run than a small machine has processors.
	if err := flag.Set("test.parallel", "4"); err != nil {
		panic(err)
	}
	m.Run()
	cluster.Cleanup()
}

// needPrograms skips the test if a program or library is missing. CI must have them all.
func needPrograms(t *testing.T) {
	t.Helper()

	// Go's test cache knows only the files that the test itself has looked at.
	for _, sources := range []string{root + "/clients/*/*/*", "../guard/*", "*/*"} {
		_, err := filepath.Glob(sources)
		kit.Must(t, err)
	}

	out, err := exec.Command("sh", root+"/test/guard/missing.sh", "clients").Output()
	kit.Must(t, err)
	if missing := strings.TrimSpace(string(out)); missing != "" {
		skipWithout(t, missing)
	}
}

func skipWithout(t *testing.T, missing string) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatalf("not installed: %s", missing)
	}
	t.Skipf("not installed: %s", missing)
}

// environment returns the variables for a program in any language, with some more.
func environment(more ...string) []string {
	env := append(os.Environ(),
		"PYTHONDONTWRITEBYTECODE=1",
		"NODE_PATH="+os.Getenv("NODE_PATH")+":"+nodeModules,
		"PIP_NO_INDEX=1", "PIP_NO_CACHE_DIR=1", "PIP_DISABLE_PIP_VERSION_CHECK=1",
		"npm_config_offline=true", "npm_config_update_notifier=false", "npm_config_audit=false")
	return append(env, more...)
}

// shell runs programs in a directory, with further variables.
type shell struct {
	t   *testing.T
	dir string
	env []string
}

// run returns the output of a program, which must end by itself and without an error.
func (sh shell) run(program string, args ...string) string {
	sh.t.Helper()

	// JavaScript's tests are one program, and name the one that hangs after ten minutes.
	limit := 11 * kit.Patience
	if os.Getenv("FOXMQ_LONG") != "" {
		limit = time.Hour
	}
	ctx, cancel := context.WithTimeout(sh.t.Context(), limit)
	defer cancel()

	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = sh.dir
	cmd.Env = environment(sh.env...)
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		sh.t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	kit.Must(t, err)
	return string(text)
}

// withUsers returns a cluster's configuration with a file of permissions, and no anonymous clients.
func withUsers(t *testing.T, permissions string, names ...string) cluster.Config {
	var records []byte
	for _, name := range names {
		records = append(records, users.Record(name, passwordHash)...)
	}
	return cluster.Config{
		Nodes: 1,
		Flags: []string{"--allow-anonymous-login=false"},
		Files: map[string]string{"users.toml": string(records), "permissions.toml": read(t, permissions)},
	}
}
