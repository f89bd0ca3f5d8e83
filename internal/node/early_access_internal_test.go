package node

import (
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/liveness"
)

// EarlyAccess is Host.EarlyAccess for the tests that run a node without a Host.
func (n *Node) EarlyAccess() EarlyAccess { return n.abilities().earlyAccess }

func TestWhenAStartingNodeServesClients(t *testing.T) {
	restarted := func(f *facts) {
		f.start = startFacts{patienceOver: true, hasState: true}
		f.driver.Founding = false
		f.driver.Absent = nil
	}
	meetsPeer := func(f *facts) {
		f.connected++
		f.driver.Peers[f.connected].Connected = true
	}
	meetsCluster := func(f *facts) {
		meetsPeer(f)
		f.driver.Founding = false
		f.driver.Absent = nil
	}

	// Each case changes the facts of a new member of four, which has met no peer.
	for name, c := range map[string]struct {
		change func(*facts)
		want   EarlyAccess
	}{
		"new":            {func(*facts) {}, AccessByFiles},
		"just started":   {func(f *facts) { f.start.patienceOver = false }, NoEarlyAccess},
		"history file":   {func(f *facts) { f.start.isNew = false }, NoEarlyAccess},
		"silent peer":    {meetsPeer, NoEarlyAccess},
		"peer with data": {meetsCluster, NoEarlyAccess},
		"only that peer": {func(f *facts) { meetsCluster(f); f.start.staysCutOff = true }, AccessRevoked},
		"late quorum":    {func(f *facts) { meetsCluster(f); f.start.staysCutOff = true; meetsPeer(f) }, NoEarlyAccess},
		"wiped peer":     {func(f *facts) { f.start.peerLostData = true }, AccessRevoked},
		"own events":     {func(f *facts) { f.connected = 3; f.driver.Memory = driver.Forgotten }, AccessRevoked},
		"three are new":  {func(f *facts) { f.connected = 2; f.driver.Absent = []int{3} }, AccessByFiles},
		"just founded":   {func(f *facts) { f.connected = 3; f.driver = &driver.Status{} }, NoEarlyAccess},

		"restarted": {restarted, AccessByState},
		"quorum":    {func(f *facts) { restarted(f); f.connected = 2 }, NoEarlyAccess},
		"recovers":  {func(f *facts) { restarted(f); f.connected = 2; f.start.recovers = true }, AccessByState},
		"outvoted":  {func(f *facts) { restarted(f); f.refusal = "outvoted" }, NoEarlyAccess},
	} {
		f := facts{basicFacts: basicFacts{
			driver:  &driver.Status{Founding: true, Absent: []int{1, 2, 3}, Peers: make([]driver.PeerStatus, 4)},
			verdict: &liveness.Verdict{}, members: 4, needed: 3,
			start: startFacts{patienceOver: true, isNew: true, mayFound: true},
		}}
		c.change(&f)

		a := f.abilities()
		serves := c.want == AccessByFiles || c.want == AccessByState
		if a.earlyAccess != c.want || a.stalled != serves {
			t.Errorf("%s: the access is %d, want %d; stalled: %v", name, a.earlyAccess, c.want, a.stalled)
		}
	}
}

func TestAQuorumEndsTheTimeOfBeingCutOff(t *testing.T) {
	n := newTestNode(t, 4, nil)
	for _, step := range []struct {
		name                string
		connected           int32
		founding, hasQuorum bool
		isCutOff            bool
	}{
		{name: "no cluster yet", connected: 1, founding: true},
		{name: "only the founder", connected: 1, isCutOff: true},
		{name: "enough members", connected: 2},
		{name: "one is gone", connected: 1, isCutOff: true},
		{name: "quorum through a peer", connected: 1, hasQuorum: true},
	} {
		n.connected.Store(step.connected)
		n.noteCutOff(step.founding, step.hasQuorum)
		if got := n.cutOffAt.Load() != 0; got != step.isCutOff {
			t.Errorf("%s: cut off is %v", step.name, got)
		}
	}
}

func TestALoneNodeThatStartsWithAFullDiskDispatchesLocally(t *testing.T) {
	for _, dispatches := range []bool{false, true} {
		f := basicFacts{
			driver: &driver.Status{State: driver.Observing}, verdict: &liveness.Verdict{},
			members: 1, needed: 1, diskErr: new("no space left on device"), dispatches: dispatches,
		}
		if a := f.abilities(); a.stalled != dispatches || !a.admits {
			t.Errorf("with local dispatch %v: %+v", dispatches, a)
		}
	}
}

func TestAStartingNodeKnowsWhyItServesNobody(t *testing.T) {
	for start, want := range map[startFacts]Obstacle{
		{}:                                   NoObstacle,
		{patienceOver: true, isNew: true}:    NoObstacle,
		{patienceOver: true, hasState: true}: NoObstacle,
		{lostData: true}:                     LostData,
		{patienceOver: true}:                 UnprovenData,
		{isNew: true, peerLostData: true}:    EarlierCluster,
	} {
		f := basicFacts{driver: &driver.Status{Founding: true}, start: start}
		if got := f.obstacle(); got != want {
			t.Errorf("%+v: the obstacle is %d, want %d", start, got, want)
		}
	}
}
