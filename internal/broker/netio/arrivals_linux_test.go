package netio

import (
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
		for name, release := range map[string]func(){"the packet": early.Handled, "the grace": func() { time.Sleep(arrivalGrace) }} {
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
