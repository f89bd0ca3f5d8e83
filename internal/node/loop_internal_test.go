package node

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus"
)

// TestLevel1Engine: rounds are decided with the same settings as the recordings in package driver.
func TestLevel1Engine(t *testing.T) {
	l := loop{node: &Node{}}
	if got, want := l.config().Engine, (consensus.Config{SnapshotEvery: 32, Alone: true}); got != want {
		t.Errorf("the engine's settings are %+v, want %+v", got, want)
	}
}
