package netio

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/test/kit"
)

func TestAReaderSleepsUntilEarlierInputIsHandled(t *testing.T) {
	a, turns := NewArrivals(), fair.NewTurns(1, TurnWork)
	defer a.Close()
	var early, late Source
	ours, theirs := sockets(t)
	early.Init(ours, idleOwner{}, 100, turns, fair.Key{Client: 1})
	late.Init(theirs, idleOwner{}, 100, turns, fair.Key{Client: 2})
	a.Watch(&early)
	early.park()
	theirs.Write((&mqtt.Pingreq{}).Append(nil, mqtt.V5))
	kit.Await(t, "the input", func() bool { return !early.Silent() })

	synctest.Test(t, func(t *testing.T) {
		for name, release := range map[string]func(){
			"the packet": early.Handled, "the grace": func() { time.Sleep(arrivalGrace) },
		} {
			passed := make(chan bool, 1)
			go func() {
				a.LetOthersGo(&late)
				passed <- true
			}()
			if synctest.Wait(); len(passed) != 0 {
				t.Fatal("the earlier input is overtaken")
			}
			release()
			if synctest.Wait(); len(passed) != 1 {
				t.Fatalf("%s does not end the wait", name)
			}
		}
	})
}

// A reset stands for a time-out here: a socket reports either to one call only.
func TestASocketsErrorIsNotLost(t *testing.T) {
	for name, use := range map[string]func(*Source) error{
		"read":  func(s *Source) error { _, err := s.Next(); return err },
		"write": func(s *Source) error { _, err := s.WriteNow([]byte{0}); return err },
	} {
		ours, theirs := sockets(t)
		var s Source
		s.Init(ours, idleOwner{}, 100, fair.NewTurns(1, TurnWork), fair.Key{Client: 1})
		s.SetIdleTimeout(0)
		if s.park(); !s.Silent() {
			t.Fatal("a new socket is not silent")
		}
		kit.Must(t, theirs.(*net.TCPConn).SetLinger(0))
		theirs.Close()
		kit.Await(t, "the reset", func() bool { return !s.Silent() })
		if err := use(&s); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("a %s gives %v, want the reset", name, err)
		}
	}
}
