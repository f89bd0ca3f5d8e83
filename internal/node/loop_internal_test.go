package node

import (
	"crypto/ecdsa"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// TestLevel1Engine: rounds are decided with the same settings as the recordings in package driver.
func TestLevel1Engine(t *testing.T) {
	l := loop{node: &Node{}}
	if got, want := l.config().Engine, (consensus.Config{SnapshotEvery: 32, Alone: true}); got != want {
		t.Errorf("the engine's settings are %+v, want %+v", got, want)
	}
}

// TestFewJudgesAreLogged: only rounds below a supermajority get a warning, and not each of them.
func TestFewJudgesAreLogged(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	cfg := Config{Logger: zap.New(core), Keys: make([]*ecdsa.PublicKey, 4)}
	l := loop{node: &Node{}}
	l.node.cfg = cfg

	for i, judges := range []int{4, 3, 2, 2} {
		l.logFewJudges([]consensus.Round{{Number: uint64(i + 1), Judges: make([]event.ID, judges)}})
	}

	if logs.Len() != 1 || logs.FilterField(zap.Uint64("round", 3)).Len() != 1 {
		t.Errorf("want one warning of round 3, got %v", logs.All())
	}
}
