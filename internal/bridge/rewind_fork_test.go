package bridge

import (
	"testing"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

func TestAnAbandonedPositionIsTracedToItsFork(t *testing.T) {
	type step struct {
		confirmed, shown uint64
		target           uint64 // confirmed by one target alone
		restored         int64
		settled          bool

		want  uint64
		doubt bool
	}
	restore := step{confirmed: 10, shown: 1000, restored: 1, want: 1000}
	second := step{confirmed: 50, shown: 2000, restored: 2, want: 2000}

	for name, steps := range map[string][]step{
		"a new connection before the first commit": {
			restore,
			{confirmed: 10, shown: 1000, restored: 1, want: 10},
			{confirmed: 10, shown: 900, restored: 1, want: 10},
		},
		"its last position, after a restart": {restore, {confirmed: 50, shown: 1000, restored: 1, want: 10}},
		"a new store":                        {{confirmed: 15, shown: 15, restored: 1, settled: true, want: 15}},
		"one backup restored twice, and a snapshot from the first end": {
			{confirmed: 10, shown: 40, restored: 2, want: 40},
			{confirmed: 50, shown: 900, restored: 2, want: 900, doubt: true},
		},
		"the same, while a target waits": {
			{confirmed: 10, shown: 40, restored: 2, want: 40},
			{confirmed: 10, target: 50, shown: 900, restored: 2, want: 900, doubt: true},
		},
		"a second restore before any commit": {
			restore,
			{confirmed: 10, shown: 1000, restored: 2, want: 10},
			{confirmed: 50, shown: 900, restored: 2, want: 900, doubt: true},
		},
		"two power losses": {{confirmed: 10, shown: 12, want: 12}, {confirmed: 50, shown: 52, want: 52}},
		"a restore of a newer backup": {
			restore,
			{confirmed: 500, shown: 50, restored: 2, want: 500, doubt: true},
			{confirmed: 500, shown: 50, restored: 2, want: 500},
		},
		"a snapshot that is ahead of the stream": {
			restore,
			{confirmed: 50, shown: 900, restored: 1, settled: true, want: 10},
			{confirmed: 50, shown: 900, restored: 1, settled: true, want: 10},
		},
		"a snapshot that the stream has passed": {
			restore,
			{confirmed: 5000, shown: 900, restored: 1, want: 10},
		},
		"a snapshot or a power loss": {
			restore,
			{confirmed: 50, shown: 60, restored: 1, want: 60, doubt: true},
			{confirmed: 50, shown: 60, restored: 1, want: 50},
			{confirmed: 70, shown: 900, restored: 1, want: 900, doubt: true},
		},
		"a second restore": {restore, {confirmed: 50, shown: 80, restored: 2, want: 80}},
		"a snapshot from the second end": {
			restore, second,
			{confirmed: 70, shown: 1500, restored: 2, settled: true, want: 50},
		},
		"a snapshot from either end": {
			restore, second,
			{confirmed: 70, shown: 900, restored: 2, settled: true, want: 50, doubt: true},
		},
		"a snapshot from before the second fork": {
			restore, second,
			{confirmed: 70, shown: 30, restored: 2, settled: true, want: 30, doubt: true},
		},
		"a fork that nobody has recorded": {{confirmed: 70, shown: 30, settled: true, want: 30, doubt: true}},
	} {
		c := confirmed{Store: "s"}
		for i, s := range steps {
			c, _ = splitNote(joinNote(c, "")) // each step may have another owner
			c.Position = connector.RecordID{Index: s.confirmed}
			c.Last = connector.RecordID{Index: max(s.confirmed, s.target)}
			got, doubt := c.trace(sighting{connector.RecordID{Index: s.shown}, s.restored, s.settled})
			if got.Index != s.want || doubt != s.doubt {
				t.Errorf("%s, step %d: index %d and doubt %t, want %+v", name, i, got.Index, doubt, s)
			}
		}
	}
}

func TestATargetThatWasAheadInTheBackupLacksNothing(t *testing.T) {
	c := confirmed{Position: connector.RecordID{Index: 10}}
	for restored := range int64(2) {
		c.Last = connector.RecordID{Index: 20}
		s := sighting{position: connector.RecordID{Index: 1000}, restored: restored + 1}

		for range 2 {
			if position, doubt := c.trace(s); doubt || before(position, c.Last) {
				t.Errorf("restore %d: %v with doubt %t, but %v is confirmed", s.restored, position, doubt, c.Last)
			}
		}
	}
}
