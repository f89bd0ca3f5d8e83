package txpool

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// lingering runs a test with a pool that lets messages linger for a second. Message 1 has just been
// sent and applied, and message 2 lingers.
func lingering(t *testing.T, test func(t *testing.T, p *Pool, wakes *atomic.Int32)) {
	synctest.Test(t, func(t *testing.T) {
		var wakes atomic.Int32
		p := New(1<<20, func() { wakes.Add(1) })
		p.Linger(time.Second)

		mustSubmit(t, p, 1)
		if got := pull(t, p, 1<<20); got != "0:1" {
			t.Fatalf("the first event has %q", got)
		}
		complete(p, 0)
		p.News()

		mustSubmit(t, p, 2)
		wakes.Store(0)
		test(t, p, &wakes)
	})
}

func TestMessagesLingerTogether(t *testing.T) {
	lingering(t, func(t *testing.T, p *Pool, wakes *atomic.Int32) {
		time.Sleep(time.Second - time.Nanosecond)
		mustSubmit(t, p, 3)
		if _, pending := p.Oldest(); pending || p.Flight().Pending || p.Waiting() || wakes.Load() > 0 {
			t.Fatal("messages are due before their time")
		}

		synctest.Sleep(time.Nanosecond)
		if wakes.Load() != 1 || !p.News() {
			t.Error("the end of the wait is not announced")
		}
		if got := pull(t, p, 1<<20); got != "1:2 2:3" || p.Flight().Age != 0 {
			t.Errorf("the event has %q, which count as %v old", got, p.Flight().Age)
		}

		// After a quiet time, a message need not wait.
		time.Sleep(time.Second)
		mustSubmit(t, p, 4)
		if got := pull(t, p, 1<<20); got != "3:4" {
			t.Errorf("the event has %q", got)
		}
	})
}

func TestWhatMustBePromptDoesNotLinger(t *testing.T) {
	instructed := func(in command.Instructions) command.Command {
		return &command.Publish{Connection: 1, Message: command.Message{Topic: "t"}, Instructions: &in}
	}
	expiring := func(seconds uint32) command.Command {
		return &command.Publish{Arrived: 1, Message: command.Message{Topic: "t", HasExpiry: true, Expiry: seconds}}
	}
	large := publish(1)
	large.Message.Topic = strings.Repeat("x", lingerBytes-1)

	for name, test := range map[string]struct {
		cmd    command.Command
		prompt bool
	}{
		"tick":            {&command.Tick{}, true},
		"connect":         {&command.Connect{}, true},
		"end":             {&command.End{}, true},
		"claim":           {&command.Subscribe{Lease: &command.Lease{}}, true},
		"watchdog":        {instructed(command.Instructions{Timer: &command.Timer{}}), true},
		"renewal":         {instructed(command.Instructions{Until: command.Until{Term: command.UntilTime}}), true},
		"many bytes":      {large, true},
		"short expiry":    {expiring(2), true},
		"longer expiry":   {expiring(3), false},
		"once":            {instructed(command.Instructions{Once: "x"}), false},
		"full session":    {&command.Ack{Prompt: true}, true},
		"acknowledgement": {&command.Ack{}, false},
	} {
		lingering(t, func(t *testing.T, p *Pool, wakes *atomic.Int32) {
			if err := p.TrySubmit(fair.Key{}, test.cmd, mark(9)); err != nil {
				t.Fatal(err)
			}
			if p.News() != test.prompt || (wakes.Load() > 0) != test.prompt {
				t.Errorf("%s: want prompt to be %t", name, test.prompt)
			}
		})
	}
}

func TestLingeringMessagesJoinOtherRoundsAfterHalfTheirTime(t *testing.T) {
	lingering(t, func(t *testing.T, p *Pool, _ *atomic.Int32) {
		time.Sleep(time.Second/2 - time.Nanosecond)
		p.ShareRounds()
		if p.Waiting() {
			t.Fatal("a busy peer keeps this node busy")
		}

		time.Sleep(time.Nanosecond)
		p.ShareRounds()
		if got := pull(t, p, 1<<20); got != "1:2" {
			t.Errorf("the event has %q", got)
		}
	})
}

func TestHurryEndsTheWait(t *testing.T) {
	lingering(t, func(t *testing.T, p *Pool, wakes *atomic.Int32) {
		p.Hurry()
		if got := pull(t, p, 1<<20); got != "1:2" || wakes.Load() != 1 {
			t.Errorf("the event has %q", got)
		}
	})
}

func TestAStaleEventIsReplacedWhileOthersLinger(t *testing.T) {
	lingering(t, func(t *testing.T, p *Pool, _ *atomic.Int32) {
		synctest.Sleep(time.Second)
		pull(t, p, 1<<20)
		mustSubmit(t, p, 3)

		p.Resubmit()
		if got := pull(t, p, 1<<20); got != "1:2" {
			t.Errorf("the event has %q", got)
		}
	})
}
