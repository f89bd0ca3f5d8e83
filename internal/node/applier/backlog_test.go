package applier

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// TestStagesOfManySnapshots: only the last snapshot gets the new segment.
func TestStagesOfManySnapshots(t *testing.T) {
	r := &driver.Ready{}
	for round := uint64(30); round <= 70; round++ {
		r.Ordered = append(r.Ordered, consensus.Round{Number: round})
		if round%32 == 0 {
			r.Snapshots = append(r.Snapshots, driver.Snapshot{Snapshot: consensus.Snapshot{Round: round}})
		}
	}
	for _, s := range Stages(r, 9) {
		if (s.Snapshot != nil) != (s.Number%32 == 0) || (s.Segment == 9) != (s.Number == 64) {
			t.Errorf("round %d: snapshot %v, segment %d", s.Number, s.Snapshot != nil, s.Segment)
		}
	}
}
