package status

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// lossDisk runs one LossKeeper after another with the same file and log.
type lossDisk struct {
	file []byte
	room time.Time // it is full until then
	log  *zap.Logger
}

// run lets a node drop messages at the beginning of each second, and kills it after the last one.
func (d *lossDisk) run(t *testing.T, counts ...uint64) *loss.Ledger {
	k := &LossKeeper{Ledger: &loss.Ledger{}, Log: d.log, Write: func(data []byte) error {
		if time.Now().Before(d.room) {
			return syscall.ENOSPC
		}
		d.file = data
		return nil
	}}
	if d.file != nil {
		if err := k.Ledger.Load(d.file); err != nil {
			t.Fatal(err)
		}
	}

	ctx, kill := context.WithCancel(t.Context())
	defer synctest.Wait()
	defer kill()
	go k.Run(ctx)
	for _, count := range counts {
		k.Ledger.Add(loss.Drop{Reason: loss.TooLarge, Count: count}, time.Now())
		synctest.Sleep(time.Second)
	}
	return k.Ledger
}

func TestLoggedLossesAddUpAcrossKills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		d := &lossDisk{log: zap.New(core)}
		d.run(t, 37, 500, 0)
		d.run(t, 0, 3, 0)
		ledger := d.run(t, 0, 0)

		sum := uint64(0)
		for _, line := range logs.All() {
			sum += line.ContextMap()["count"].(uint64)
		}
		if total := ledger.Snapshot()[loss.TooLarge].Count; sum != 540 || total != 540 {
			t.Errorf("540 were dropped, but the log has %d and the ledger %d", sum, total)
		}
	})
}

func TestLossesAreSavedWhenTheDiskHasRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		d := &lossDisk{log: zap.New(core), room: time.Now().Add(4 * time.Second)}
		d.run(t, 5, 0, 0, 0, 0, 0)

		if total := d.run(t).Snapshot()[loss.TooLarge].Count; total != 5 {
			t.Errorf("the next run knows of %d losses, want 5", total)
		}
		if warnings := logs.FilterMessageSnippet("cannot save").Len(); warnings != 1 {
			t.Errorf("got %d warnings of the full disk, want 1", warnings)
		}
	})
}

func TestJournalLogsTheFinalCountAtAStop(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	j, now := newJournal(zap.New(core)), time.Now()
	lost := func(count uint64) []inspect.Problem {
		return []inspect.Problem{{Kind: "dropped_session_full", Text: fmt.Sprint(count), Lost: count}}
	}

	j.update(lost(37), now)
	j.update(lost(537), now)
	j.finish(lost(537), now)
	if lines := logs.All(); len(lines) != 2 || lines[1].ContextMap()["detail"] != "537" {
		t.Errorf("got %v", lines)
	}
}
