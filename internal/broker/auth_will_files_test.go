package broker_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
)

// closedFiles deny everything. Member 2 is present until it is marked as away.
type closedFiles struct {
	checksum atomic.Uint32
	away     atomic.Bool
	former   []uint32
}

func (f *closedFiles) Checksum() uint32                { return f.checksum.Load() }
func (f *closedFiles) Remember(uint32) []uint32        { return f.former }
func (*closedFiles) Rules(_, _, _ string) *users.Rules { return &users.Rules{} }
func (*closedFiles) Users() []string                   { return nil }

func (f *closedFiles) Present(context.Context) (map[int]bool, bool) {
	if f.away.Load() {
		return nil, true
	}
	return map[int]bool{2: true}, true
}

func TestAMemberJudgesOnlyWillsOfAbsentNodesThatHadItsFiles(t *testing.T) {
	const shared, foreign, changed = 1, 2, 3
	files := &closedFiles{}
	files.checksum.Store(shared)
	config := broker.Config{Logins: &fakeLogins{ruleFiles: files}}

	playAgreement(t, config, func(k *kit) {
		expectWills := func(want string) {
			time.Sleep(3 * time.Second)
			kept := map[string]string{}
			_ = k.stream.Do(func(m *replica.Machine) {
				for w := range m.CheckedWills {
					kept[w.ClientID] = w.ClientID
				}
			})
			if kept["a"]+kept["b"] != want {
				t.Errorf("the wills of %v are kept, want those of %s", kept, want)
			}
		}
		for i, checksum := range []uint32{shared, foreign} {
			k.stream.from(2, uint64(i), &command.Connect{
				Connection: uint64(i + 1), ClientID: "ab"[i : i+1], Will: &command.Message{Topic: "t"},
				WillCheck: &command.WillCheck{ByFile: true, Files: checksum},
			})
		}

		files.checksum.Store(changed)
		k.broker.FilesChanged()
		expectWills("ab")

		files.away.Store(true)
		expectWills("b")
	})
}

func TestARestartedMemberWaitsForTheOthersBeforeItJudgesTheirWills(t *testing.T) {
	t.Run("away at the start", func(t *testing.T) { restartWithNewFiles(t, true) })
	t.Run("runs on with the old files", func(t *testing.T) { restartWithNewFiles(t, false) })
}

func restartWithNewFiles(t *testing.T, away bool) {
	files := &closedFiles{former: []uint32{1}}
	files.away.Store(away)
	caughtUp := make(chan struct{})
	close(caughtUp)
	config := broker.Config{
		Logins: &fakeLogins{
			ruleFiles: files,
		},
		CaughtUp: func() <-chan struct{} { return caughtUp },
	}

	playAgreement(t, config, func(k *kit) {
		keptAfter := func(wait time.Duration) (kept bool) {
			time.Sleep(wait)
			_ = k.stream.Do(func(m *replica.Machine) {
				for range m.CheckedWills {
					kept = true
				}
			})
			return kept
		}
		k.stream.from(2, 0, &command.Connect{
			Connection: 1, ClientID: "a", Will: &command.Message{Topic: "t"},
			WillCheck: &command.WillCheck{ByFile: true, Files: 1},
		})

		if !keptAfter(3 * time.Second) {
			t.Error("the will is dropped before its node could connect")
		}

		time.Sleep(10 * time.Second)
		files.away.Store(true)
		if kept := keptAfter(3 * time.Second); kept == away {
			t.Errorf("the will is kept: %t", kept)
		}
	})
}
