package restore

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// TestMixedBackups: nodes that were not all restored from the same backup name the cause, and foxmq
// found starts them or says why not.
func TestMixedBackups(t *testing.T) {
	t.Parallel()
	// Backups a and b are of one cluster, and x is of another one.
	files := map[rune]string{}
	for _, names := range []string{"ab", "x"} {
		o := operator{cluster.Start(t, 1), t}
		for _, name := range names {
			o.client(0, "pub", "-q", "1", "-r", "state", string(name))
			files[name], _ = o.backup()
		}
		o.Kill(0)
	}
	const different, tooFew = "restored from different backups", "too few nodes were restored"
	// Each letter is a node's backup; - has none.
	for backups, cause := range map[string]string{
		"aaab": different, "aaxx": different, "ab-": different, "ax": different, "aa--": tooFew,
	} {
		t.Run(backups, func(t *testing.T) {
			t.Parallel()
			o := unstarted(t, len(backups))
			for i, name := range backups {
				if name != '-' {
					o.restore(i, files[name], "--new-cluster")
				}
			}
			o.startAll()
			for i, n := range o.Nodes {
				o.WaitReason(i, cause)
				n.Await("the cause in the log", func() bool { return strings.Contains(n.Said(), cause) })
			}
			if backups == "aaab" {
				o.foundOnMajority()
			} else {
				o.restoreTheRest(backups, files['a'])
			}
			o.awaitAll()
			kit.ExpectRetained(t, o.Nodes[len(backups)-1].MQTT, "state", "a")
		})
	}
}

// foundOnMajority has nodes 0 to 2 go on without the backup of node 3.
func (o operator) foundOnMajority() {
	for i := range 3 {
		o.WaitReason(i, "restored from different backups: the data of members 0, 1, 2 and of member 3 differ")
	}
	o.expectNotFounded(3)
	expectSaid(o.t, o.run(0, "found"), "without these members: 3", "run foxmq found on members 1, 2 too")
	o.run(1, "found")
	o.run(2, "found")
}

// restoreTheRest sees that foxmq found is of no use, and follows the advice.
func (o operator) restoreTheRest(backups, file string) {
	for i := range backups {
		o.expectNotFounded(i)
	}
	for i, name := range backups {
		if name != 'a' {
			o.Kill(i)
			o.restore(i, file, "--new-cluster")
			o.Restart(i)
		}
	}
}

func (o operator) expectNotFounded(node int) {
	o.t.Helper()
	if out, err := o.try(node, "found"); err == nil || !strings.Contains(out, "restore the same backup on all nodes") {
		o.t.Errorf("foxmq found on node %d: %v, %s", node, err, out)
	}
}
