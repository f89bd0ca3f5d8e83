package netio

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"

	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/test/kit"
)

// idleOwner has nothing to write.
type idleOwner struct{ Owner }

func (idleOwner) WakeAcked() {}
func (idleOwner) Flush()     {}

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

func TestNewAndEstablishedConnectionsTakeTurns(t *testing.T) {
	for _, crowdIsNew := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			const crowd = 100
			turns, served := fair.NewTurns(1, TurnWork), 0
			holder := turns.Turn(fair.Key{})
			holder.Take()
			for i := range uint64(crowd + 1) {
				s := &Source{Turn: turns.Turn(fair.Key{Client: i})}
				if (i == crowd) == crowdIsNew {
					s.Handled()
				}
				go func() {
					s.Turn.Take()
					defer s.Turn.End()
					s.Turn.Spend(packetWork)
					if served++; i == crowd && served > 2 {
						t.Errorf("new crowd %v: the other client gets turn %d", crowdIsNew, served)
					}
				}()
				synctest.Wait()
			}
			holder.End()
			synctest.Wait()
		})
	}
}
