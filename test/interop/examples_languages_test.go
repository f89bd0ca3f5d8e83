package interop

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

// language says how to run the examples that are written in it.
type language struct {
	name    string
	program string
	example string // the format of the first argument, which names the example
}

func pythonExamples(t *testing.T) language {
	t.Helper()
	needPaho(t)

	// Go's test cache knows only the files that the test itself has looked at.
	for _, sources := range []string{"../../examples/*/*", "../../clients/*/*/*"} {
		_, err := filepath.Glob(sources)
		kit.Must(t, err)
	}

	return language{"python", debianPython, "../../examples/python/%s.py"}
}

// languages returns the languages of the examples, and builds the one in Go.
func languages(t *testing.T) []language {
	t.Helper()
	inPython := pythonExamples(t)
	if _, err := os.Stat("/usr/share/nodejs/mqtt"); err != nil {
		missing(t, "node-mqtt")
	}

	binary := filepath.Join(t.TempDir(), "swarm")
	if out, err := exec.Command("go", "build", "-o", binary, "../../examples/swarm").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return []language{
		inPython,
		{"javascript", need(t, "node"), "../../examples/javascript/%s.js"},
		{"go", binary, "%s"},
	}
}

// launch runs an example without a login.
func (l language) launch(t *testing.T, example string, args ...string) *running {
	t.Helper()
	return launch(t, l.program, append([]string{fmt.Sprintf(l.example, example)}, args...)...)
}

// exampleEnv lets the examples find this checkout's packages and Debian's libraries, unless
// NODE_PATH or PYTHONPATH has others.
func exampleEnv() []string {
	return append(os.Environ(),
		"FOXMQ_PASSWORD=", "PYTHONDONTWRITEBYTECODE=1",
		"PYTHONUNBUFFERED=", // Python writes whole lines only if it buffers them
		"PYTHONPATH="+os.Getenv("PYTHONPATH")+":../../clients/python",
		"NODE_PATH="+os.Getenv("NODE_PATH")+":"+nodeModules)
}
