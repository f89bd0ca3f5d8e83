package restore

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// A new cluster gets the versions, IDs, senders, timers and unordered topics of the backup.
func TestAgreementIsRestored(t *testing.T) {
	t.Parallel()
	old := operator{cluster.Start(t, 1), t}
	old.Nodes[0].Await("the level for conditions", func() bool {
		s, _ := old.Status(0)
		return s.Node.Level.Level >= level.Shares
	})
	write := []string{
		"pub", "-i", "writer", "-q", "1", "--order", "-r", "--if", "absent", "--once", "a", "task", "first",
	}
	version := strings.Fields(old.client(0, write...))[0]
	old.client(0, "pub", "-i", "writer", "-q", "1", "--delay", "1h", "--timer", "watchdog", "silent", "old")
	old.client(0, "pub", "-i", "writer", "-q", "1", "-r", "--delay", "3s", "due", "fired")
	old.run(0, "unordered", "set", "poses/#")
	file, _ := old.backup()
	old.Kill(0)

	o := unstarted(t, 1)
	o.restore(0, file, "--new-cluster")
	o.startAll()
	o.awaitAll()
	expectSaid(t, o.run(0, "unordered", "list"), "poses/#")
	if again := strings.Fields(o.client(0, write...))[0]; again != version {
		t.Errorf("the repetition has the version %s, want %s", again, version)
	}
	o.client(0, "pub", "-i", "other", "-q", "1", "-r", "--if", version, "task", "second")
	expectSaid(t, o.client(0, "sub", "due", "--sender", "-C", "1"), "writer", "fired")
	expectSaid(t, o.run(0, "timers"), "watchdog")
	o.client(0, "pub", "-i", "writer", "-q", "1", "--delay", "0s", "--timer", "watchdog", "-r", "silent", "replaced")
	expectSaid(t, o.client(0, "sub", "silent", "-C", "1"), "replaced")
	if out := o.run(0, "timers"); strings.Contains(out, "watchdog") {
		t.Errorf("the restored timer was not replaced:\n%s", out)
	}
}
