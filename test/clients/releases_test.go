package clients

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// releases are those with packages for Python and JavaScript.
var releases = cluster.ReleasesSince("0.5.0")

// TestReleasedExamples runs the agents of the releases' pages on four of today's nodes.
func TestReleasedExamples(t *testing.T) {
	t.Parallel()
	withEachVersion(t, func(t *testing.T, clients string) {
		// In a package's folder, both languages find the package by its name.
		t.Run("python", func(t *testing.T) {
			sh := shell{t: t, dir: clients + "/python"}
			sh.runExampleOn(4, sh.dir+"/README.md", "python", python, "agent.py")
		})
		t.Run("javascript", func(t *testing.T) {
			sh := shell{t: t, dir: clients + "/javascript"}
			sh.runExampleOn(4, sh.dir+"/README.md", "js", "node", "agent.mjs")
		})
	})
}

// TestReleasedWebService does the same with the web service of Python's page, where that has one.
func TestReleasedWebService(t *testing.T) {
	if os.Getenv("FOXMQ_LONG") == "" || exec.Command(python, "-c", "import aiohttp").Run() != nil {
		t.Skip("needs FOXMQ_LONG, and python3-aiohttp")
	}
	t.Parallel()
	withEachVersion(t, func(t *testing.T, clients string) {
		sh := shell{t: t, dir: clients + "/python"}
		block := webService.FindStringSubmatch(read(t, sh.dir+"/README.md"))
		if block == nil {
			t.Skip("the page has no web service")
		}
		sh.write("service.py", block[1])

		config := withUsers(t, "behaviour/permissions.toml", "alice")
		config.Nodes = 4
		sh.env = aliceOn(cluster.New(t, config))

		for _, url := range []string{sh.startWebService(), sh.startWebService()} {
			awaitPage(t, url+"/square/7", "49")
			awaitPage(t, url+"/status", " leads")
		}
	})
}

var webService = regexp.MustCompile("(?s)### A web service\n.*?```python\n(.*?)```")

func (sh shell) startWebService() (url string) {
	addr := kit.FreeAddr(sh.t, "tcp")
	_, port, _ := strings.Cut(addr, ":")

	cmd := exec.CommandContext(sh.t.Context(), python, "service.py")
	cmd.Dir = sh.dir
	cmd.Env = append(environment(sh.env...), "PORT="+port)
	cmd.Stderr = sh.t.Output()
	kit.Must(sh.t, cmd.Start())
	sh.t.Cleanup(func() { _ = cmd.Wait() })
	return "http://" + addr
}

func awaitPage(t *testing.T, url, text string) {
	kit.Await(t, url+" to have "+text, func() bool {
		answer, err := http.Get(url)
		if err != nil {
			return false
		}
		defer answer.Body.Close()

		page, _ := io.ReadAll(answer.Body) // on an error, the text is missing
		return answer.StatusCode == http.StatusOK && strings.Contains(string(page), text)
	})
}

// TestReleasedTests runs the tests that the releases' packages had, on today's node.
func TestReleasedTests(t *testing.T) {
	if os.Getenv("FOXMQ_LONG") == "" {
		t.Skip("needs FOXMQ_LONG: the packages' present tests have grown from these")
	}
	t.Parallel()
	withEachVersion(t, func(t *testing.T, clients string) {
		// TestPackages has the long versions of these tests.
		env := []string{"FOXMQ_BIN=" + cluster.Binary(t), "FOXMQ_LONG="}
		t.Run("python", func(t *testing.T) {
			out := shell{t, clients + "/python", env}.run(python, "-m", "unittest", "discover", "-s", "tests")
			if strings.Contains(out, "Ran 0 tests") {
				t.Error(out)
			}
		})
		t.Run("javascript", func(t *testing.T) {
			out := shell{t, clients + "/javascript", env}.run("npm", "test")
			if strings.Contains(out, " pass 0\n") {
				t.Error(out)
			}
		})
	})
}

// withEachVersion calls a test with each release's folder clients: as it was, and with today's packages in it.
func withEachVersion(t *testing.T, test func(t *testing.T, clients string)) {
	needPrograms(t)
	for _, release := range releases {
		t.Run(release+" with its packages", func(t *testing.T) {
			test(t, cluster.ReleasedFiles(t, release, "clients")+"/clients")
		})
		t.Run(release+" with today's packages", func(t *testing.T) {
			clients := cluster.ReleasedFiles(t, release, "clients") + "/clients"
			replacePackages(t, clients)
			test(t, clients)
		})
	}
}

// replacePackages puts today's packages into a release's folder clients.
func replacePackages(t *testing.T, clients string) {
	for _, source := range []string{"/python/foxmq", "/javascript/src"} {
		kit.Must(t, os.RemoveAll(clients+source))
		kit.Must(t, os.CopyFS(clients+source, os.DirFS(root+"/clients"+source)))
	}

	for _, edit := range editsOfTests {
		edited := strings.ReplaceAll(read(t, clients+edit.file), edit.old, edit.new)
		shell{t: t, dir: clients}.write(edit.file, edited)
	}
}

// editsOfTests are all that the releases' tests need for today's packages.
var editsOfTests = []struct{ file, old, new string }{
	// Two tests of 0.5.0 use a private attribute, which has moved.
	{"/python/tests/test_write.py", "client._outbox", "client._async._outbox"},

	// These of 0.6.0 assert a fault: a watch skipped changes beyond 1 MiB before its first read.
	{"/python/tests/test_read.py", "def test_a_watch_that_nobody_reads_keeps_little", "def skipped"},
	{"/javascript/test/reading.js", "it('forgets the topics that came and went, if nobody", "it.skip('"},
}
