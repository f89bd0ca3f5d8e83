package upgrade

import (
	"crypto/sha256"
	"io/fs"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/test/chaos/trial"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// levels returns what the nodes say of their machine levels. Release 0.1.0 says nothing.
func levels(s *trial.Trial) (all []cluster.Level) {
	for i := range s.Nodes {
		all = append(all, s.AwaitStatus(i).Node.Level)
	}
	return all
}

// assertNotRisen fails if a node is beyond the release's level.
func assertNotRisen(t *testing.T, s *trial.Trial, old uint64) {
	t.Helper()
	for i, l := range levels(s) {
		if l.Level > old {
			t.Errorf("node %d is at level %d, and the release runs on another one", i, l.Level)
		}
	}
}

// awaitRise waits until all nodes are at the highest level that they support. They go there from
// the old level in one step.
func awaitRise(t *testing.T, s *trial.Trial, old uint64) {
	t.Helper()
	s.Until("the machine has risen", func() bool {
		risen := 0
		for i, l := range levels(s) {
			if l.Level == level.Highest {
				risen++
			} else if l.Level > old {
				t.Errorf("node %d is at level %d on its way to %d", i, l.Level, level.Highest)
			}
		}
		return risen == len(s.Nodes)
	})
	s.Logf("all nodes are at level %d", levels(s)[0].Level)
}

// assertNoWayBack fails unless the release refuses to run on a node's data, says why, and leaves
// all as it is. Then today's program goes on.
func assertNoWayBack(t *testing.T, s *trial.Trial, node int, from release, today cluster.Program) {
	t.Helper()
	s.Stop(node)
	data := files(t, s.DataDir(node))
	s.Use(node, from.Program)
	s.Restart(node)
	if code := s.Nodes[node].WaitEnd(); code == 0 {
		t.Error("the release ends well on data of a higher level")
	}
	if log := s.Nodes[node].Said(); !strings.Contains(log, from.refusal) {
		t.Errorf("the release says %q, and not %q", log, from.refusal)
	}
	if !maps.Equal(files(t, s.DataDir(node)), data) {
		t.Error("the release has changed data that it refuses")
	}
	s.Use(node, today)
	s.Restart(node)
	s.AwaitReady()
	s.AwaitProgress()
}

// files returns the hashes of all files in a directory, by path.
func files(t *testing.T, dir string) map[string][sha256.Size]byte {
	t.Helper()
	hashes := map[string][sha256.Size]byte{}
	root := os.DirFS(dir)
	if err := fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(root, path)
		hashes[path] = sha256.Sum256(content)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return hashes
}
