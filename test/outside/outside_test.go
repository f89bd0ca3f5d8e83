// Package outside builds the examples as other people's programs: in modules of their own, which
// get this one from its repository at the commit that is checked out.
package outside

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

const module = "github.com/foxmq/foxmq"

// TestExamples gets the module as `go get` does, but from a clone of this repository, and builds
// and runs the examples with it, and `go install`s the command.
func TestExamples(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles everything anew")
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	head, err := exec.Command("git", "rev-parse", "HEAD").Output()
	if err != nil {
		t.Skipf("left out: go get of the module needs git and a clone of the repository: %v", err)
	}
	commit := strings.TrimSpace(string(head))
	work := t.TempDir()
	clone := filepath.Join(work, "clone")
	run(t, root, nil, "git", "clone", "-q", "--bare", root, clone)
	program := filepath.Join(work, "program")
	for _, example := range []string{"embedded", "hooks", "disputed_bid", "swarm", "paho"} {
		err := os.CopyFS(filepath.Join(program, example), os.DirFS(filepath.Join(root, "examples", example)))
		if err != nil {
			t.Fatal(err)
		}
	}
	cache := strings.TrimSpace(run(t, root, nil, "go", "env", "GOMODCACHE"))
	env := []string{
		"GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url.file://" + clone + ".insteadOf",
		"GIT_CONFIG_VALUE_0=https://" + module,
		"GOPRIVATE=" + module,
		"GOPROXY=file://" + filepath.Join(cache, "cache", "download"),
		"GOSUMDB=off",
		"GOMODCACHE=" + filepath.Join(work, "modules"),
		// Go doc needs it if it cannot list all modules.
		"GOROOT=" + strings.TrimSpace(run(t, root, nil, "go", "env", "GOROOT")),
		// As make build, which has compiled much of it.
		"GOFLAGS=-modcacherw -mod=mod -trimpath " + os.Getenv("GOFLAGS"),
		"CGO_ENABLED=0",
	}
	run(t, program, env, "go", "mod", "init", "example.com/program")
	run(t, program, env, "go", "get", module+"@"+commit)
	run(t, program, env, "go", "build", "-o", "bin/", "./...")
	api := run(t, program, env, "sh", "-c", "go doc -all github.com/foxmq/foxmq")
	if !strings.Contains(api, "func New(") {
		t.Errorf("go doc does not show the API:\n%s", api)
	}
	run(t, work, append(env, "GOBIN="+work), "go", "install", module+"/cmd/foxmq@"+commit)
	if version := run(t, work, nil, "./foxmq", "version"); !strings.Contains(version, commit[:12]) {
		t.Errorf("installed at %s, the command says it is %s", commit, version)
	}
	testEmbedding(t, func(_ *testing.T, example string) string { return filepath.Join(program, "bin", example) })
}

// TestReleasedExamples runs the releases' examples that embed nodes, with today's module.
func TestReleasedExamples(t *testing.T) {
	if testing.Short() {
		t.Skip("links several programs")
	}
	for _, release := range cluster.ReleasesSince("0.5.0") {
		t.Run(release, func(t *testing.T) {
			examples := cluster.ReleasedFiles(t, release, "examples") + "/examples/"
			testEmbedding(t, func(t *testing.T, example string) string {
				return cluster.BuildProgram(t, examples+example, "")
			})
		})
	}
}

// testEmbedding runs the examples that embed nodes. binary returns the path of each.
func testEmbedding(t *testing.T, binary func(t *testing.T, example string) string) {
	t.Run("embedded", func(t *testing.T) { testOrder(t, binary(t, "embedded")) })
	t.Run("hooks", func(t *testing.T) { testHook(t, binary(t, "hooks")) })
	t.Run("disputed_bid", func(t *testing.T) {
		out := run(t, t.TempDir(), nil, binary(t, "disputed_bid"))
		if strings.Count(out, "proven in") != 2 || strings.Count(out, "rejected:") != 1 ||
			!strings.Contains(out, "first:") {
			t.Error(out)
		}
	})
}

func run(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// testOrder: all nodes see the four bids in one order.
func testOrder(t *testing.T, binary string) {
	out := run(t, t.TempDir(), nil, binary)
	orders := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^node (\d): (message \d+ is .*)$`).FindAllStringSubmatch(out, -1) {
		orders[m[1]] += m[2] + "\n"
	}
	if len(orders) != 4 || strings.Count(orders["0"], "\n") != 4 {
		t.Fatalf("the program says\n%s", out)
	}
	for node, order := range orders {
		if order != orders["0"] {
			t.Errorf("node %s sees\n%sand node 0\n%s", node, order, orders["0"])
		}
	}
}

// testHook: the program's rule refuses a bid, and lets another one pass.
func testHook(t *testing.T, binary string) {
	addr := kit.FreeAddr(t, "tcp")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, addr)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	var c *client.Client
	for c == nil {
		time.Sleep(20 * time.Millisecond)
		if c, err = client.Dial(ctx, addr, client.Options{ClientID: "bidder"}); ctx.Err() != nil {
			t.Fatal(err)
		}
	}
	if err := c.Publish(ctx, "bid", []byte("12"), 1, false); err != nil {
		t.Errorf("a good bid: %v", err)
	}
	if err := c.Publish(ctx, "bid", []byte("9"), 1, false); err == nil {
		t.Error("a bid below 10 is taken")
	}
	if line, _ := bufio.NewReader(out).ReadString('\n'); line != "bidder bids \"9\", which is refused\n" {
		t.Errorf("the program says %q", line)
	}
}
