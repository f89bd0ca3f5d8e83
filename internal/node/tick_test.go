package node

import (
	"crypto/ecdsa"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/util/clock"
)

// TestNextTick: shows which node submits a tick when, by its own clock.
func TestNextTick(t *testing.T) {
	const at = 100 * tickInterval
	for _, test := range []struct {
		name    string
		self    int
		wait    *deadline
		ticked  int64
		ticking bool
		state   driver.State
		want    int64
	}{
		{"nothing to wait for", 0, nil, 0, false, driver.Active, 0},
		{"the node itself", 2, &deadline{at, 2, 0}, 0, false, driver.Active, at},
		{"the next one", 3, &deadline{at, 2, 0}, 0, false, driver.Active, at + tickInterval},
		{"around the book", 1, &deadline{at, 2, 0}, 0, false, driver.Active, at + 3*tickInterval},
		{"again", 2, &deadline{at, 2, 0}, at + 5, false, driver.Active, at + 5 + tickInterval},
		{"on its way", 2, &deadline{at, 2, 0}, at + 5, true, driver.Active, 0},
		{"a beat, the next one", 3, &deadline{at, 2, 1}, 0, false, driver.Active, at + beatStagger},
		{"a short beat again", 2, &deadline{at, 2, 1}, at + 5, false, driver.Active, at + 5 + beatInterval},
		{
			"a long beat again", 2, &deadline{at, 2, 10 * tickInterval}, at + 5,
			false, driver.Active, at + 5 + tickInterval,
		},
		{"behind", 2, &deadline{at, 2, 0}, 0, false, driver.Behind, 0},
	} {
		n := &Node{
			shared: newShared(&Config{PoolBytes: 1}),
			list:   membership.Founding(make([]*ecdsa.PublicKey, 4)),
			cfg:    Config{Self: test.self, Clock: clock.New(clock.Config{})},
			peers:  make([]*mailbox, 4),
		}
		n.driverStatus.Store(&driver.Status{State: test.state})
		n.deadline.Store(test.wait)
		n.ticking.Store(test.ticking)
		if got := (&loop{node: n, ticked: test.ticked}).nextTick(); got != test.want {
			t.Errorf("%s: %d, want %d", test.name, got, test.want)
		}
	}
}

// TestSuspicionDelaysNoTick: a faulty member can suspect this node again after each of its ticks.
// If that postponed the ticks of the running clock, every pause would count as a stall, and delayed
// messages and claims would be late.
func TestSuspicionDelaysNoTick(t *testing.T) {
	const ticked = 100 * tickInterval
	for _, test := range []struct {
		name string
		wait *deadline
		want int64
	}{
		{"nothing to wait for", nil, ticked + tickInterval},
		{"a distant deadline", &deadline{2 * ticked, 0, 0}, ticked + tickInterval},
		{"a deadline that has passed", &deadline{ticked, 0, 0}, ticked + tickInterval},
		{"a long beat", &deadline{ticked + 10*tickInterval, 0, 10 * tickInterval}, ticked + tickInterval},
		{"a short beat", &deadline{ticked + beatInterval, 3, beatInterval}, ticked + beatInterval + beatStagger},
	} {
		n := &Node{
			shared: newShared(&Config{PoolBytes: 1}),
			list:   membership.Founding(make([]*ecdsa.PublicKey, 4)),
			cfg:    Config{Clock: clock.New(clock.Config{})},
			peers:  make([]*mailbox, 4),
		}
		n.driverStatus.Store(&driver.Status{State: driver.Active})
		n.memberStates.Store(&[]memberState{{suspected: true}})
		n.deadline.Store(test.wait)
		if got := (&loop{node: n, ticked: ticked}).nextTick(); got != test.want {
			t.Errorf("%s: %d, want %d", test.name, got, test.want)
		}
	}
}
