// Package stored checks that the program under test opens everything that the releases stored: data
// directories, backups and receipts. testdata/README.md lists the contents.
package stored

import (
	"path/filepath"
	"testing"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestMain(m *testing.M) {
	m.Run()
	cluster.Cleanup()
}

// release is a released program whose data is in testdata.
type release struct {
	number  string
	folder  string // in testdata
	level6  bool   // it has queues, users, bridges, a history and receipts
	level7  bool   // it has quotas, conditions, claims, timers, and backups with the history
	level8  bool   // it has followers, agreed limits, owned values and atomic publishes
	level9  bool   // it has backlogs, unordered topics, trust.toml and foxmq setup
	level10 bool   // it has backlogs of keyed groups, stopping workers and clean bridges

	// firstPort is the UDP port of the first member in the recorded address book; the others have
	// the next ones. These ports are privileged, so that no other test takes them.
	firstPort int
}

var releases = []release{
	{number: "0.1.0", folder: "2afcfe3", firstPort: 1011},
	{number: "0.2.0", folder: "0058777", level6: true, firstPort: 1015},
	{number: "0.3.0", folder: "f535a69e", level6: true, level7: true, firstPort: 1019},
	{number: "0.4.0", folder: "09855c91", level6: true, level7: true, level8: true, firstPort: 1007},
	{number: "0.5.0", folder: "a220b1eb", level6: true, level7: true, level8: true, level9: true, firstPort: 1003},
	{
		number: "0.6.0", folder: "c55dd9ee", firstPort: 999,
		level6: true, level7: true, level8: true, level9: true, level10: true,
	},
}

// archive returns the path of one of the release's archives: alone, cluster or site.
func (r release) archive(name string) string {
	return filepath.Join("testdata", r.folder, name+".tar.gz")
}

// eachRelease runs a test for all releases in parallel.
func eachRelease(t *testing.T, test func(*testing.T, release)) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.number, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}
