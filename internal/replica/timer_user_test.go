package replica_test

import (
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// delayedWill connects the client c with a will that is due after 5 s, and has the timer.
func delayedWill(user string, timer *replica.Timer) *replica.Connect {
	return &replica.Connect{
		Connection: 3, ClientID: "c", User: user, Expiry: 60,
		Will: &replica.Message{Topic: "will"}, WillDelay: 5, WillInstructions: &replica.Instructions{Timer: timer},
	}
}

// passWillDelay lets the will of delayedWill become due, and then its timer.
func (x *timed) passWillDelay() {
	x.idle(6 * time.Second)
	x.do(&replica.Tick{})
	x.idle(5 * time.Second)
}

func TestABanOfTheNormalNameStopsTimers(t *testing.T) {
	const normal, sent = "ren\u00e9-of-the-night-shift", "rene\u0301-of-the-night-shift"
	for banned, fired := range map[string][]string{
		normal:                nil,
		sent:                  nil,
		logging.Alias(normal): nil,
		"another":             {"t", "will"},
	} {
		x := newTimed(t, replica.DefaultLimits)
		timer := replica.Timer{Delay: time.Second, NormalUser: normal}
		x.do(delayedWill(sent, &timer))
		x.do(later(3, "t", timer))
		x.do(&replica.End{Connection: 3, PublishWill: true})

		x.do(&replica.Ban{Target: target(replica.BanUser, banned)})
		x.passWillDelay()
		x.hasFired(fired...)
	}
}

func TestOnlyAWaitingWillThatSetsATimerCanBeCancelled(t *testing.T) {
	for _, test := range []struct {
		timer *replica.Timer
		want  replica.Outcome
		fired []string
	}{
		{&replica.Timer{}, replica.Applied, nil},
		{&replica.Timer{Name: "n", Cancel: true}, replica.Unknown, nil},
		{nil, replica.Unknown, []string{"will"}},
	} {
		x := newTimed(t, replica.DefaultLimits)
		x.do(delayedWill("cy", test.timer))
		cancel := &replica.CancelTimer{ID: x.Index(), WillOf: "c"}
		x.expect(cancel, replica.Unknown)

		x.do(&replica.End{Connection: 3, PublishWill: true})
		x.expect(&replica.CancelTimer{ID: cancel.ID - 1, WillOf: "c"}, replica.Unknown)
		x.expect(&replica.CancelTimer{ID: cancel.ID, WillOf: "nobody"}, replica.Unknown)
		x.expect(cancel, test.want)
		x.expect(cancel, replica.Unknown)

		x.passWillDelay()
		x.hasFired(test.fired...)
		if !x.Stored("c") {
			t.Error("the session has ended")
		}
	}
}

func TestNormalNamesAndCancelledWillsAreChecked(t *testing.T) {
	x := newReloaded(t, level.Timers, replica.DefaultLimits)
	x.apply(0, &replica.Connect{Connection: 1, ClientID: "a"})
	x.expect(later(1, "t", replica.Timer{NormalUser: "u"}), replica.Invalid)
	x.expect(&replica.CancelTimer{ID: 1, WillOf: "a"}, replica.Invalid)

	long := later(1, "t", replica.Timer{NormalUser: strings.Repeat("u", replica.MaxBanValue+1)})
	if _, err := replica.DecodeCommand(long.Append(nil)); err == nil {
		t.Error("a name that is too long is decoded")
	}
}
