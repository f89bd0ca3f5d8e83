package store

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/store/faultfs"
)

// TestPowerCutLeavesTheBeginning: after any power loss, a log without replicas opens with a prefix
// of what was appended, which includes everything synced.
func TestPowerCutLeavesTheBeginning(t *testing.T) {
	holes := map[bool]int{}
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		files := faultfs.New(seed)
		cfg := LogConfig{
			FS: files, Dir: testDir, Sync: seed%2 == 0, Unsure: seed%2 == 1, SegmentBytes: 3000, Boot: "before",
		}
		l := opened(t, cfg, 0)
		l.recordSynced()
		files.CutAt(files.Points() + 1 + rng.IntN(60))
		appended, synced := 0, 0
		for !files.Lost() {
			var batch [][]byte
			for range 1 + rng.IntN(4) {
				appended++
				batch = append(batch, fmt.Appendf(nil, "%0*d", 1+rng.IntN(1500), appended))
			}
			if l.Append(Records(batch...)) == nil && (cfg.Sync || rng.IntN(3) == 0 && l.flush() == nil) {
				synced = appended
			}
			if rng.IntN(3) == 0 {
				l.recordSynced()
			}
		}
		files.Restart(true)
		cfg.Boot = "after"
		l, found, err := OpenLog(cfg, 0)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if found.PowerCut {
			holes[cfg.Sync]++
		}
		got := 0
		err = l.Replay(0, func(record []byte) error {
			got++
			if n, err := strconv.Atoi(string(record)); err != nil || n != got {
				return fmt.Errorf("record %d is %.20q", got, record)
			}
			return nil
		})
		if err != nil || got < synced || got > appended {
			t.Fatalf("seed %d: %d records of %d, of which %d were synced: %v", seed, got, appended, synced, err)
		}
	}
	if holes[false] == 0 || holes[true] == 0 {
		t.Errorf("none had a gap: %v", holes)
	}
}

// TestDamagedSyncedRecordNeedsARepair: a log without replicas in which a synced record is damaged
// does not open until it is repaired on purpose.
func TestDamagedSyncedRecordNeedsARepair(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	put(t, s, "first", "second", "third")
	if err := s.log.flush(); err != nil {
		t.Fatal(err)
	}
	s.log.recordSynced()
	put(t, s, "fourth", "fifth", "sixth")
	s.Close()
	if err := writeFile(OS(), filepath.Join(dir, nameUnsynced), []byte("another boot")); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, nameLog, segmentName(1))
	flip(t, path, "second")
	var corrupt *CorruptError
	if _, err := Open(Config{Dir: dir}); !errors.As(err, &corrupt) {
		t.Fatalf("it opens with %v", err)
	}
	damage, bytes, err := Repair(dir)
	if damage == nil || bytes == 0 || err != nil {
		t.Fatalf("%v, %d bytes, %v", damage, bytes, err)
	}
	if got := look(t, dir).Log; fmt.Sprint(got) != "[first]" {
		t.Errorf("left are %q", got)
	}
	if damage, bytes, err = Repair(dir); damage != nil || bytes != 0 || err != nil {
		t.Errorf("a second time: %v, %d bytes, %v", damage, bytes, err)
	}
}

// TestMissingEndIsReported: a log without its last segment opens, since a copied directory may lack
// it, but that is reported.
func TestMissingEndIsReported(t *testing.T) {
	files := faultfs.New(1)
	cfg := LogConfig{FS: files, Dir: testDir}
	l := opened(t, cfg, 0)
	appendAll(t, l, batch(1, 2))
	rotated(t, l)
	appendAll(t, l, batch(2, 2))
	if err := errors.Join(l.Close(), files.Remove(cfg.path(2))); err != nil {
		t.Fatal(err)
	}
	expectFindings(t, files, map[string]string{segmentName(2): "missing"})
	for _, short := range []bool{true, false} {
		l, found, err := OpenLog(cfg, 0)
		if err != nil || found.Short != short || found.Synced.IsZero() == short {
			t.Fatalf("%+v, %v, want short %t", found, err, short)
		}
		expect(t, read(t, 0, l.Replay), batch(1, 2))
	}
	expectFindings(t, files, map[string]string{})
}

// TestSyncedIsNoted: the end of the synced log is recorded soon, and at the end.
func TestSyncedIsNoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := faultfs.New(1)
		l := opened(t, LogConfig{FS: files, Dir: testDir}, 0)
		ctx, cancel := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer cancel()
		go func() { _ = l.run(ctx) }()
		for n := range 100 {
			appendAll(t, l, batch(1, 1))
			time.Sleep(50 * time.Millisecond)

			// Timers that are due at once fire in any order.
			if m := readSynced(files, testDir); n > 60 && time.Since(m.at) > 3*recordEvery {
				t.Fatalf("the last note is %v old", time.Since(m.at))
			}
		}
		time.Sleep(2 * recordEvery)
		if m, end := readSynced(files, testDir), l.synced(); m.offset != end.offset || end.offset < 100 {
			t.Errorf("noted are %d bytes of %d", m.offset, end.offset)
		}
	})
}
