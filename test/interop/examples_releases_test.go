package interop

import (
	"os"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestReleasedExamples runs the examples of releases on four of today's nodes, with their own packages
// and with today's. 0.5.0 is the first release with packages for Python and JavaScript.
func TestReleasedExamples(t *testing.T) {
	if os.Getenv("FOXMQ_LONG") == "" {
		t.Skip("needs FOXMQ_LONG: today's examples have grown from these")
	}
	t.Parallel()

	for _, release := range cluster.ReleasesSince("0.5.0") {
		t.Run(release+" with its packages", func(t *testing.T) {
			root := cluster.ReleasedFiles(t, release, "examples")
			kit.Must(t, os.CopyFS(root, os.DirFS(cluster.ReleasedFiles(t, release, "clients"))))
			testAllExamples(t, root, release)
		})
		t.Run(release+" with today's packages", func(t *testing.T) {
			root := cluster.ReleasedFiles(t, release, "examples")
			kit.Must(t, os.CopyFS(root+"/clients", os.DirFS(thisCheckout+"/clients")))
			testAllExamples(t, root, "")
		})
	}
}

// testAllExamples takes the arguments of languages.
func testAllExamples(t *testing.T, root, release string) {
	for _, l := range languages(t, root, release) {
		t.Run(l.name, func(t *testing.T) { testExamples(t, startExampleCluster(t, root), l) })
	}

	t.Run("paho", func(t *testing.T) {
		program := cluster.BuildProgram(t, root+"/examples/paho", release)
		c := startExampleCluster(t, root)
		env := append(exampleEnv(root), "FOXMQ_PASSWORD="+c.password)

		// The example gives each node only a few seconds, so it gets many turns on a busy machine.
		servers := strings.Repeat(c.Addr(1)+","+c.Addr(2)+",", 5) + c.Addr(3)
		launchWith(t, env, program, "a", servers).until("won task 7")
		launchWith(t, env, program, "b", servers).until("lost task 7")
	})
}
