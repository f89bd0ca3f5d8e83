package node

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// located is a Transport that tells whether its peers run on the same computer.
type located struct {
	deaf
	local bool
}

func (l located) Local(int) bool { return l.local }

func TestNotIdleBesideAnotherMember(t *testing.T) {
	for _, local := range []bool{false, true} {
		n := newTestNode(t, 2, nil)
		l := newLoop(n, located{local: local})
		n.driverStatus.Store(&driver.Status{})
		n.peers[1].connected = true
		if l.watchCrowding(crowdingEvery); n.Idle() == local {
			t.Errorf("with a peer on this machine: %v, idle: %v", local, n.Idle())
		}
	}
}
