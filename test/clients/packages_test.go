package clients

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestPackages runs each package's own tests, and then installs it as a user does, without a network.
func TestPackages(t *testing.T) {
	t.Parallel()
	needPrograms(t)
	env := []string{"FOXMQ_BIN=" + cluster.Binary(t)}

	t.Run("python tests", func(t *testing.T) {
		files, err := filepath.Glob(root + "/clients/python/tests/test_*.py")
		if len(files) == 0 {
			t.Fatalf("there are no tests: %v", err)
		}

		// Each file has a time limit of its own, since a busy machine may need more for all.
		sh := shell{t, root + "/clients/python", env}
		for _, file := range files {
			out := sh.run(python, "-m", "unittest", "discover", "-s", "tests", "-p", filepath.Base(file))
			if strings.Contains(out, "Ran 0 tests") {
				t.Error(out)
			}
		}
	})
	t.Run("javascript tests", func(t *testing.T) {
		out := shell{t, root + "/clients/javascript", env}.run("npm", "test")
		if strings.Contains(out, " pass 0\n") {
			t.Error(out)
		}
	})
	t.Run("python from a wheel", testWheel)
	t.Run("python from git", testGitURL)
	t.Run("javascript from a tarball", testTarball)
}

func testWheel(t *testing.T) {
	user := newPythonUser(t)
	user.run(venvPython, "-m", "pip", "wheel", "--no-build-isolation", "--no-deps", copyClients(t)+"/clients/python")
	user.run(venvPython, "-m", "pip", "install", user.find("foxmq-*.whl"))

	user.find("venv/lib/*/site-packages/foxmq/py.typed")
	user.runExample("clients/python/README.md", "python", venvPython, "agent.py")
	user.runExample("docs/coordinating.md", "python", venvPython, "agent.py")
}

func testGitURL(t *testing.T) {
	repository := shell{t: t, dir: copyClients(t)}
	repository.run("git", "init")
	repository.run("git", "add", ".")
	repository.run("git", "-c", "user.name=test", "-c", "user.email=", "commit", "-m", "the clients")

	user := newPythonUser(t)
	url := "git+file://" + repository.dir + "#subdirectory=clients/python"
	user.run(venvPython, "-m", "pip", "install", "--no-build-isolation", url)
	user.runExample("clients/python/README.md", "python", venvPython, "agent.py")
}

func testTarball(t *testing.T) {
	user := installTarball(t)
	user.runExample("clients/javascript/README.md", "js", "node", "agent.mjs")
	user.run("node", "-e", "assert(require('foxmq').connect)")
}

// installTarball returns a project that has installed the package for JavaScript.
func installTarball(t *testing.T) shell {
	user := shell{t, t.TempDir(), []string{"npm_config_cache=" + t.TempDir()}}
	user.write("package.json", "{}")
	user.run("npm", "pack", copyClients(t)+"/clients/javascript")
	user.run("npm", "install", user.find("foxmq-*.tgz"))
	return user
}

// copyClients returns a checkout that has only the packages, because a build leaves files behind.
func copyClients(t *testing.T) string {
	checkout := t.TempDir()
	kit.Must(t, os.CopyFS(checkout+"/clients", os.DirFS(root+"/clients")))
	return checkout
}

const venvPython = "venv/bin/python"

// newPythonUser makes a virtual environment, which takes pip and Paho from the system.
func newPythonUser(t *testing.T) shell {
	user := shell{t: t, dir: t.TempDir()}
	user.run(python, "-m", "venv", "--system-site-packages", "--without-pip", "venv")
	return user
}

// find returns the one file that matches a pattern.
func (sh shell) find(pattern string) string {
	sh.t.Helper()
	paths, err := filepath.Glob(filepath.Join(sh.dir, pattern))
	if len(paths) != 1 {
		sh.t.Fatalf("%s matches %q: %v", pattern, paths, err)
	}
	return paths[0]
}

func (sh shell) write(name, text string) {
	kit.Must(sh.t, os.WriteFile(filepath.Join(sh.dir, name), []byte(text), 0o600))
}

// runExample runs a page's first block in a language, on a new node with the examples' permissions.
// The page's next block of text has what it must print.
func (sh shell) runExample(page, language, program, file string) {
	sh.t.Helper()
	sh.runExampleOn(1, filepath.Join(root, page), language, program, file)
}

// runExampleOn does the same on a number of nodes, with the path of a page.
func (sh shell) runExampleOn(nodes int, page, language, program, file string) {
	sh.t.Helper()
	pattern := "(?s)```" + language + "\n(.*?)```.*?```(?:output|text)\n(.*?)```"
	blocks := regexp.MustCompile(pattern).FindStringSubmatch(read(sh.t, page))
	if blocks == nil {
		sh.t.Fatalf("%s has no example in %s with its output", page, language)
	}
	sh.write(file, blocks[1])

	config := withUsers(sh.t, root+"/examples/permissions.toml", "alice")
	config.Nodes = nodes
	sh.env = aliceOn(cluster.New(sh.t, config))
	if got := sh.run(program, file); got != blocks[2] {
		sh.t.Errorf("the example of %s prints\n%swant\n%s", page, got, blocks[2])
	}
}

// aliceOn returns the variables with which the programs of the pages log in to a cluster.
func aliceOn(c *cluster.Cluster) []string {
	servers := container.Map(c.Nodes, func(n *cluster.Node) string { return n.MQTT })
	return []string{"FOXMQ_SERVERS=" + strings.Join(servers, ","), "FOXMQ_USER=alice", "FOXMQ_PASSWORD=" + password}
}
