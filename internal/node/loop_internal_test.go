package node

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// TestLevel1Engine: rounds are decided with the same settings as the recordings in package driver.
func TestLevel1Engine(t *testing.T) {
	l := loop{node: &Node{shared: &shared{}, list: &membership.List{}}}
	l.node.cfg.Memory = memory.NewGauge(memory.Limit{})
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

func TestPokeFindsAForgottenWakeUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pokes := make(chan func(string))
		n := newTestNode(t, 1, func(cfg *Config) { cfg.Pokes = pokes })
		go func() {
			if err := newLoop(n, &said{}).run(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		time.Sleep(time.Minute) // until nothing is due
		pokes <- func(work string) { t.Errorf("a settled loop has %s", work) }
		synctest.Wait()

		found := false
		n.peers[0].mail <- mail{inspect: func(*driver.Driver) {}}
		pokes <- func(string) { found = true }
		synctest.Wait()
		if !found {
			t.Error("the unread mail is not reported")
		}
	})
}

// TestMailIsReadOnceTheDiskWorksAgain: mail that came while the log could not be written is read
// without a further cause. A follower of one member has none, since its feed waits for that mail.
func TestMailIsReadOnceTheDiskWorksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, 1, nil)
		l := newLoop(n, &said{})
		l.writer.logged = maxLogWithoutCheckpoint
		go func() {
			if err := l.run(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		time.Sleep(time.Minute) // until nothing is due

		full := errors.New("no space left")
		n.checkpointer.failure.Store(&full)
		n.wake()
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		read := make(chan bool, 1)
		go func() { read <- n.inspectDriver(ctx, 0, func(*driver.Driver) {}) }()
		synctest.Wait()
		if len(read) > 0 {
			t.Fatal("mail was read while the log could not be written")
		}

		n.checkpointer.failure.Store(nil)
		if !<-read {
			t.Error("the mail stays unread")
		}
	})
}
