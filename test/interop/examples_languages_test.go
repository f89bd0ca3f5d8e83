package interop

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// thisCheckout is the root of today's examples and packages.
const thisCheckout = "../.."

// language says how to run the examples that are written in it.
type language struct {
	name    string
	program string
	example string // the format of the first argument, which names the example
	root    string // has the folders examples and clients
}

func pythonExamples(t *testing.T, root string) language {
	t.Helper()
	needPaho(t)

	// Go's test cache knows only the files that the test itself has looked at.
	for _, sources := range []string{"../../examples/*/*", "../../clients/*/*/*"} {
		_, err := filepath.Glob(sources)
		kit.Must(t, err)
	}

	return language{"python", debianPython, root + "/examples/python/%s.py", root}
}

// languages returns the languages of the examples below a root. It builds the one in Go, with the
// packages of a release, or with today's if that is empty.
func languages(t *testing.T, root, release string) []language {
	t.Helper()
	inPython := pythonExamples(t, root)
	if _, err := os.Stat("/usr/share/nodejs/mqtt"); err != nil {
		missing(t, "node-mqtt")
	}

	return []language{
		inPython,
		{"javascript", need(t, "node"), root + "/examples/javascript/%s.js", root},
		{"go", cluster.BuildProgram(t, root+"/examples/swarm", release), "%s", root},
	}
}

// launch runs an example without a login.
func (l language) launch(t *testing.T, example string, args ...string) *running {
	t.Helper()
	return launchWith(t, exampleEnv(l.root), l.program, append([]string{fmt.Sprintf(l.example, example)}, args...)...)
}

// exampleEnv lets the examples find the packages below a root, and Debian's libraries, unless
// NODE_PATH or PYTHONPATH has others.
func exampleEnv(root string) []string {
	return append(os.Environ(),
		"FOXMQ_PASSWORD=", "PYTHONDONTWRITEBYTECODE=1",
		"PYTHONUNBUFFERED=", // Python writes whole lines only if it buffers them
		"PYTHONPATH="+os.Getenv("PYTHONPATH")+":"+root+"/clients/python",
		"NODE_PATH="+os.Getenv("NODE_PATH")+":"+nodeModules)
}
