package node

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus"
)

// TestLevel1Engine: the rounds are decided with the settings that the recorded ones of package driver have.
func TestLevel1Engine(t *testing.T) {
	l := loop{node: &Node{}}
	if got, want := l.config().Engine, (consensus.Config{SnapshotEvery: 32, Alone: true}); got != want {
		t.Errorf("the engine's settings are %+v, want %+v", got, want)
	}
}
