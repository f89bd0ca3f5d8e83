package store

import (
	"testing"

	"github.com/foxmq/foxmq/internal/store/faultfs"
	"github.com/foxmq/foxmq/test/kit"
)

// TestRotateLeavesTheBase opens a log that has nothing after its checkpoint, as after a power loss
// or an install. The next checkpoint must use another segment, so that its base does not replace
// the valid one before it is committed.
func TestRotateLeavesTheBase(t *testing.T) {
	for _, sync := range []bool{false, true} {
		cfg := LogConfig{FS: faultfs.New(1), Dir: testDir, Sync: sync}
		l := opened(t, cfg, 0)
		appendAll(t, l, batch(1, 2))
		checkpoint := rotated(t, l)
		if err := l.WriteBase(checkpoint, []byte("first")); err != nil {
			t.Fatal(err)
		}
		for range 2 { // the second time the segment is there, without a record
			l, found, err := OpenLog(cfg, checkpoint)
			if err != nil || string(found.Base) != "first" {
				t.Fatalf("%q, %v", found.Base, err)
			}
			next := rotated(t, l)
			if next == checkpoint {
				t.Fatal("the next checkpoint is of the same segment")
			}
			if err := l.WriteBase(next, []byte("second")); err != nil {
				t.Fatal(err)
			}
			appendAll(t, l, batch(2, 1))
			expect(t, read(t, 0, opened(t, cfg, checkpoint).Replay), batch(1, 2), batch(2, 1))
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			if err := cfg.FS.Remove(cfg.path(next)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// unsigned is a record whose signed form is another one.
type unsigned struct {
	Record
	signed Record
}

func (u unsigned) Signed() Record { return u.signed }

// A start sets a segment aside unless its first record is signed, whatever has begun that segment.
func TestOnlyTheFirstRecordOfASegmentIsSigned(t *testing.T) {
	cfg := LogConfig{FS: faultfs.New(1), Dir: testDir}
	plain, signed := batch(1, 2), batch(2, 2)
	var pair []Record
	for i, r := range Records(plain...) {
		pair = append(pair, unsigned{r, Records(signed...)[i]})
	}

	l := opened(t, cfg, 0)
	kit.Must(t, l.Append(pair))
	kit.Must(t, l.Append(pair))
	rotated(t, l)
	kit.Must(t, l.Append(pair))
	l.segmentBytes.Store(1) // the segment is full
	kit.Must(t, l.Append(pair))

	beginning := [][]byte{signed[0], plain[1]}
	expect(t, read(t, 0, opened(t, cfg, 0).Replay), beginning, plain, beginning, beginning)
}
