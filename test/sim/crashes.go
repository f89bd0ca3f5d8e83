package sim

import "math/rand/v2"

// Crashes has the parameters of crashes and disk faults. The affected members are otherwise
// correct. Members that never return count as faulty: together with the Byzantine members they are
// at most f.
type Crashes struct {
	Stopped int  // this many members stop and never return; they follow the Byzantine ones in the address book
	Dead    int  // this many members, the last in the address book, never start
	Late    bool // nodes start at different times
	Found   bool // the cluster is founded: nodes with empty disks start one by one, many seconds apart

	Kill          float64 // probability of a crash at each point between writing, sending and applying
	KillAt        int     // a node crashes at the KillAt-th such point, counted over all nodes; 0: never
	Down          int     // maximum number of nodes that are down at the same time because of Kill
	Fate          Fate    // what happens to the disk of a node that crashes
	Away          int64   // maximum time that a node is down
	Rolling       bool    // nodes are restarted one after the other
	Blackouts     bool    // all nodes crash at the same time, now and then
	Outage        int64   // duration of a single outage of more than f nodes
	Full          bool    // disks fill up, one at a time
	Sync          bool    // events are synced before anything is sent
	SnapshotEvery uint64  // checkpoints are taken of rounds that are multiples of it; 0: none
	CheckpointGap int64   // minimum time between two checkpoints
	Apply         int64   // maximum time that applying a round takes
	Kept          int     // number of events too old to be ordered that are kept for nodes that lag; 0: the default
	DiskBug       DiskBug // a known bug to plant in every node
}

// Fate is what happens to the disk of a node that crashes.
type Fate int

// Fates of a disk.
const (
	Spared     Fate = iota // nothing: only the process crashes
	PowerLost              // power failure: some data that was not synced is lost
	Wiped                  // all data is lost
	RolledBack             // it is replaced by an earlier copy
	Rotten                 // a byte is corrupted
)

// DiskBug injects a known bug into how nodes use their disks, for tests of the simulator.
type DiskBug int

// Available bugs.
const (
	NoDiskBug       DiskBug = iota
	WritesLate              // events are only written together with the next ones
	CommitsUnsynced         // a checkpoint is committed before the log up to it is synced

	// The new segment starts after the events of the driver.Ready that has the
	// checkpoint's snapshot.
	RotatesLate

	TrimsTooFar // committing a checkpoint also removes the segment that follows the checkpoint
)

// forgets reports whether a disk may lose events that its node has sent to others.
func (c *Crashes) forgets() bool {
	return c.Fate == Wiped || c.Fate == RolledBack || c.Fate == Rotten || c.Fate == PowerLost && !c.Sync
}

// crashKinds generate scenarios with crashes and disk faults.
var crashKinds = []kind{
	{"kill", 4, func(s *Scenario, r *rand.Rand) { s.restarts(r, Spared) }},
	{"power", 2, func(s *Scenario, r *rand.Rand) { s.restarts(r, PowerLost) }},
	{"power cuts", 2, powerCuts},
	{"rotten", 1, func(s *Scenario, r *rand.Rand) { s.restarts(r, Rotten) }},
	{"wiped", 1, func(s *Scenario, r *rand.Rand) { s.restarts(r, Wiped) }},
	{"rolled back", 1, func(s *Scenario, r *rand.Rand) { s.restarts(r, RolledBack) }},
	{"blackout", 2, blackout},
	{"rolling restarts", 1, rolling},
	{"outage", 1, outage},
	{"left behind", 1, leftBehind},
	{"full disk", 1, fullDisk},
	{"slow apply", 1, slowApply},
	{"founding", 0, founding}, // weight 0: Random never draws it, so that existing seeds keep their scenarios
}

// cluster randomly chooses the number of members and how they write to their disks.
func (s *Scenario) cluster(r *rand.Rand) {
	s.Members = pick(r, 4, 4, 4, 4, 5, 6, 7)
	s.Jitter = pick(r, 0.1, 1)
	s.SnapshotEvery = pick[uint64](r, 0, 1, 2, 8, 8, 32)
	s.CheckpointGap = pick[int64](r, 0, 200e6)
	s.Sync = r.IntN(2) == 0
}

// restarts generates crashes at any moment. Disks are damaged one at a time, and a node with a
// damaged disk stays down until everything that it has sent has reached the others. Otherwise it
// could fork, and would count as one of the f faulty members for a while.
func (s *Scenario) restarts(r *rand.Rand, fate Fate) {
	s.cluster(r)
	s.Fate = fate
	s.Kill, s.Down, s.Away = pick(r, 0.0005, 0.002, 0.01), 1+r.IntN(s.Members), pick(r, s.Delay, 50*s.Delay)
	if fate != Spared {
		s.Kill = pick(r, 0.003, 0.03)
		s.Down = 1
		s.Sync = false
		s.Gap = pick[int64](r, 30e6, 300e6, 2e9)
		return
	}
	s.Members = pick(r, s.Members, 1, 2, 3)
	s.Loss = pick(r, 0, 0, 0.05)
	s.Episodes = r.IntN(4) == 0
}

// powerCuts generates power failures of any number of machines at any time. Each write is synced.
func powerCuts(s *Scenario, r *rand.Rand) {
	s.restarts(r, Spared)
	s.Fate, s.Sync = PowerLost, true
}

// fullDisk generates failing disks, together with crashes.
func fullDisk(s *Scenario, r *rand.Rand) {
	s.cluster(r)
	s.Full = true
	if r.IntN(2) == 0 {
		return
	}
	s.Kill, s.Down, s.Away = 0.002, 1+r.IntN(s.Members), 50*s.Delay
	if s.Sync {
		s.Fate = PowerLost
	}
}

// blackout generates crashes of the whole cluster. A power failure loses no data if every write
// was synced.
func blackout(s *Scenario, r *rand.Rand) {
	s.cluster(r)
	s.Members = pick(r, s.Members, 1)
	s.Blackouts, s.Away = true, 50*s.Delay
	if s.Sync {
		s.Fate = PowerLost
	}
}

// rolling restarts one node after the other, whether the earlier ones have caught up or not.
func rolling(s *Scenario, r *rand.Rand) {
	s.cluster(r)
	s.Rolling, s.Away = true, pick(r, 5*s.Delay, 100*s.Delay)
}

// outage stops more than f nodes for half an hour or an hour.
func outage(s *Scenario, r *rand.Rand) {
	s.cluster(r)
	s.Gap = 1e9
	s.Outage = pick[int64](r, 1800e9, 3600e9)
	s.Span = outageBefore + s.Outage
}

// leftBehind keeps a node down until the others no longer have the events that it missed.
func leftBehind(s *Scenario, r *rand.Rand) {
	s.cluster(r)
	s.Gap = 2e9
	s.SnapshotEvery, s.CheckpointGap = pick[uint64](r, 1, 2, 8), 0
	s.Fate = pick(r, Spared, Wiped, RolledBack)
	s.Kill = 0.01
	s.Down = 1
	s.Away = 20e9
	s.Kept = 16
}

// slowApply makes applying rounds slower than deciding them, and adds crashes. A node without a
// checkpoint applies all rounds again after each start, so crashes are then made rare enough for it
// to make progress.
func slowApply(s *Scenario, r *rand.Rand) {
	s.restarts(r, Spared)
	s.Apply = 20 * s.Delay
	if s.SnapshotEvery == 0 {
		s.Kill = min(s.Kill, 0.0005)
	}
}

// founding starts nodes with empty disks one by one. Some crash before all have started.
func founding(s *Scenario, r *rand.Rand) {
	s.restarts(r, Spared)
	s.Found = true
	s.Down = 1
}
