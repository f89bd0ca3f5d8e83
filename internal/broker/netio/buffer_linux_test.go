package netio

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/test/kit"
)

func (idleOwner) CountRead(int)  {}
func (idleOwner) ForgetMessage() {}

func sockets(t *testing.T) (ours, theirs net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	defer l.Close()
	theirs, err = net.Dial("tcp", l.Addr().String())
	kit.Must(t, err)
	ours, err = l.Accept()
	kit.Must(t, err)
	t.Cleanup(func() { ours.Close(); theirs.Close() })
	return ours, theirs
}

func TestAClosedSocketDoesNotJoinACrowdedLine(t *testing.T) {
	ours, theirs := sockets(t)
	theirs.Close()
	turns := fair.NewTurns(1, TurnWork)
	holder := turns.Turn(fair.Key{})
	holder.Take()
	defer holder.End()
	for range 1000 {
		go func() {
			waiter := turns.Turn(fair.Key{})
			waiter.Take()
			waiter.End()
		}()
	}
	kit.Await(t, "a crowd", new(turns.Turn(fair.Key{})).Crowded)

	var s Source
	s.Init(ours, idleOwner{}, 100, turns, fair.Key{Client: 1})
	s.SetIdleTimeout(0)
	ended := make(chan error, 1)
	go func() {
		_, err := s.Next()
		ended <- err
	}()
	kit.Await(t, "the end of input", func() bool { return len(ended) == 1 })
	if err := <-ended; !errors.Is(err, io.EOF) {
		t.Error(err)
	}
}
