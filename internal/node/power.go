package node

import (
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// LostPower reports whether the cluster may have lost acknowledged commands: this member has lost
// power with an unsynced log, and more members than may fail have started together with it. The answer
// is known once the node has caught up.
func (s *shared) LostPower() bool { return s.lostPower.Load() }

// checkPowerLoss sets the answer of LostPower, given what is known of the peers.
func (n *Node) checkPowerLoss(peers []driver.PeerStatus) {
	if !n.recovered.Unsure || !n.member() {
		return
	}

	starting := 1 + container.Count(peers, func(p driver.PeerStatus) bool { return p.Observing })
	if starting > event.Members(len(n.peers)).Faulty() {
		n.lostPower.Store(true)
	}
}
