package netio

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/test/kit"
)

// idleOwner has nothing to write.
type idleOwner struct{ Owner }

func (idleOwner) WakeAcked()   {}
func (idleOwner) WakeReplied() {}

func TestEndOfInputCostsATurn(t *testing.T) {
	ours, theirs := net.Pipe()
	theirs.Close()
	turns := fair.NewTurns(1, readWork)
	var s Source
	s.Init(ours, idleOwner{}, 100, turns, fair.Key{Client: 1})
	if _, err := s.Next(); !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	defer s.Turn.End()
	other := turns.Turn(fair.Key{Client: 2})
	go other.Take()
	kit.Await(t, "the other client to wait", func() bool { return turns.Waits() == 1 })
	if !s.Turn.Due() {
		t.Error("no work was counted")
	}
}
