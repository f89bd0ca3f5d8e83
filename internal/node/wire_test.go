package node

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

func FuzzFetchRequest(f *testing.F) {
	f.Add((&fetchRequest{round: 5}).append(nil))
	f.Add((&fetchRequest{digest: [sha256.Size]byte{1}, after: []byte("key")}).append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decodeFetchRequest(b)
		if err == nil && !bytes.Equal(r.append(nil), b) {
			t.Errorf("%x is read as %+v", b, r)
		}
	})
}

func FuzzLogRequest(f *testing.F) {
	f.Add((&logRequest{birth: 5}).append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decodeLogRequest(b)
		if err == nil && !bytes.Equal(r.append(nil), b) {
			t.Errorf("%x is read as %+v", b, r)
		}
	})
}

func FuzzPiece(f *testing.F) {
	n := newTestNode(f, 1, nil)
	f.Add(codec.AppendBlock(codec.AppendBlock(nil, wireEvent(f, n, 6)), nil))
	f.Add(codec.AppendBlock(nil, wireEvent(f, n, 7)))
	f.Add(binary.AppendUvarint(nil, maxEvent+1))
	f.Fuzz(func(t *testing.T, b []byte) {
		in := bufio.NewReader(bytes.NewReader(b))
		for more := true; more; {
			events, goesOn, err := readPiece(in, event.Domain{})
			if err != nil {
				return
			}
			if len(events) > pieceEvents || goesOn && len(events) == 0 {
				t.Fatalf("a piece of %d events", len(events))
			}
			more = goesOn
		}
	})
}

// TestLevel1Engine: the rounds are decided with the settings that the recorded ones of package driver have.
func TestLevel1Engine(t *testing.T) {
	l := loop{node: &Node{}}
	if got, want := l.config().Engine, (consensus.Config{SnapshotEvery: 32, Alone: true}); got != want {
		t.Errorf("the engine's settings are %+v, want %+v", got, want)
	}
}
