package codec

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"runtime"
	"testing"
)

const limit = 1 << 30

func read(b []byte, limit int) ([]byte, error) {
	return ReadBlock(bufio.NewReader(bytes.NewReader(b)), limit)
}

// TestClaimedLength: no memory is allocated for a length that is only claimed, and a block beyond
// the limit is not read.
func TestClaimedLength(t *testing.T) {
	claim := binary.AppendUvarint(nil, limit)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if _, err := read(claim, limit); !errors.Is(err, io.EOF) {
		t.Errorf("nothing comes, and the error is %v", err)
	}
	runtime.ReadMemStats(&after)
	if taken := after.TotalAlloc - before.TotalAlloc; taken > 2*firstAlloc {
		t.Errorf("%d bytes were allocated for a claim", taken)
	}
	if _, err := read(claim, limit-1); !errors.Is(err, ErrMalformed) {
		t.Errorf("a block that is too long: %v", err)
	}
}

func TestLongBlock(t *testing.T) {
	long := bytes.Repeat([]byte("0123456789"), 5*firstAlloc/10+1)
	got, err := read(AppendBlock(nil, long), limit)
	if err != nil || !bytes.Equal(got, long) {
		t.Errorf("%d bytes come back as %d, %v", len(long), len(got), err)
	}
}
