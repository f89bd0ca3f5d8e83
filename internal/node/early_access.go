package node

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// A member that starts without a quorum cannot catch up. With Config.DispatchesLocally it serves its
// own clients all the same, but provisionally: by what its disk says of users and bans. An empty disk
// says nothing, which is right only if the cluster is new.

// EarlyAccess says whether a node that has not caught up since its start may serve clients.
type EarlyAccess uint8

const (
	// NoEarlyAccess means that clients must wait until the node has caught up.
	NoEarlyAccess EarlyAccess = iota
	// AccessByState means that the node's state was up to date once, like that of a node that is
	// cut off.
	AccessByState
	// AccessByFiles means that the node has no state, and sees no sign that the cluster has any.
	AccessByFiles
	// AccessRevoked means that a peer has shown such a node an earlier cluster.
	AccessRevoked
)

// EarlyAccess returns whether the node may serve clients although it has not caught up.
func (h *Host) EarlyAccess() EarlyAccess { return h.Node().abilities().earlyAccess }

// Obstacle is what keeps a node with Config.DispatchesLocally from serving clients until it has caught
// up, however long they wait.
type Obstacle uint8

const (
	// NoObstacle also stands for a node that has caught up, or does not dispatch locally.
	NoObstacle Obstacle = iota
	// LostData means that the node's disk is empty, although it had data once.
	LostData
	// UnprovenData means that the node is not known to have caught up with the data that it has.
	UnprovenData
	// EarlierCluster goes with AccessRevoked.
	EarlierCluster
)

// Obstacle returns why the node serves no clients although it dispatches locally.
func (h *Host) Obstacle() Obstacle { return h.Node().abilities().obstacle }

func (f *basicFacts) obstacle() Obstacle {
	switch s := &f.start; {
	case s.isNew && f.showsEarlierCluster():
		return EarlierCluster
	case s.lostData:
		return LostData
	case s.patienceOver && !s.isNew && !s.hasState:
		return UnprovenData
	}
	return NoObstacle
}

// startFacts are what decides the EarlyAccess. They are zero where it does not apply.
type startFacts struct {
	patienceOver bool // the peers have had time to connect
	hasState     bool // the node has caught up before, and its disk has kept that state
	isNew        bool // it has started with an empty disk, and without a sign that it ever had data
	lostData     bool // it has started with an empty disk, and with such a sign

	recovers     bool // it waits until the members have agreed on a state
	mayFound     bool // no connected peer's recovery report keeps it from founding a cluster
	peerLostData bool // a peer has reported that it had data once
	staysCutOff  bool // for directPatience, it has known of the cluster and reached too few members
}

// noteCutOff records since when the node knows of the cluster, and reaches too few members. The loop
// calls it. A node that is starting has no quorum yet, even if enough members are connected.
func (n *Node) noteCutOff(founding, hasQuorum bool) {
	reachesEnough := hasQuorum || int(n.connected.Load())+1 >= n.quorum
	switch {
	case founding, reachesEnough:
		n.cutOffAt.Store(0)
	case n.cutOffAt.Load() == 0:
		n.cutOffAt.Store(n.cfg.Now())
	}
}

func (n *Node) readStartFacts(f *basicFacts) {
	if f.caughtUp || f.driver == nil || !n.cfg.DispatchesLocally || !n.member() {
		return
	}

	r, now, cutOffAt := &n.recovered, n.cfg.Now(), n.cutOffAt.Load()
	f.start = startFacts{
		patienceOver: now-n.restoredAt.Load() >= readyPatience,
		hasState:     n.cfg.CaughtUpBefore && !r.Empty && r.Corrupt == nil,
		isNew:        r.Empty && n.cfg.Past == "",
		lostData:     n.lostDataPath() != "",
		recovers:     n.recovery.Waits(),
		mayFound:     n.recovery.MayFound(),
		peerLostData: n.recovery.PeerLostData(),
		staysCutOff:  cutOffAt != 0 && now-cutOffAt >= int64(directPatience),
	}
}

func (f *basicFacts) earlyAccess() EarlyAccess {
	s := &f.start
	switch {
	case s.isNew && f.showsEarlierCluster():
		return AccessRevoked
	case !s.patienceOver, f.refusal != "", f.outdated, f.fetches:
		return NoEarlyAccess
	case s.hasState && (!f.reachesQuorum() || s.recovers):
		return AccessByState
	case s.isNew && s.mayFound && f.awaitsFounders():
		return AccessByFiles
	}
	return NoEarlyAccess
}

// showsEarlierCluster reports whether the cluster is older than this node's empty disk. Events alone
// count only if the node stays without a quorum for a while: a peer founds a new cluster as soon as it
// has met all members, which need not have met each other yet.
func (f *basicFacts) showsEarlierCluster() bool {
	hasLostData := f.start.peerLostData || f.driver.Memory == driver.Forgotten
	return hasLostData || f.start.staysCutOff && !f.reachesQuorum()
}

// awaitsFounders reports whether members are missing to found the cluster, and all the others have
// said that they know of none.
func (f *basicFacts) awaitsFounders() bool {
	isSilent := func(slot int) bool { return f.driver.Peers[slot].Connected }
	return len(f.driver.Absent) > 0 && !slices.ContainsFunc(f.driver.Absent, isSilent)
}
