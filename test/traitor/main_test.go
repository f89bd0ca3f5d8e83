// Package traitor sets a member that has its key and breaks every rule against three real nodes,
// which go on. A liar is such a member that deceives a real follower, and a rogue is a follower
// that breaks the rules. A thief has the whole directory of either, and tries to get past
// trust.toml. A rigger tries to win a draw. FOXMQ_LONG lets the tests go on for longer.
package traitor

import (
	"os"
	"testing"

	"github.com/foxmq/foxmq/test/kit/cluster"
)

func TestMain(m *testing.M) {
	m.Run()
	cluster.Cleanup()
}

// messages is how many of the messages of the long form the short one publishes: a flood leaves
// each of them a tenth of a second of a busy machine.
func messages(long int) int {
	if os.Getenv("FOXMQ_LONG") != "" {
		return long
	}
	return long / 5
}
