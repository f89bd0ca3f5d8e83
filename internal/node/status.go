package node

import (
	"encoding/hex"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/histogram"
)

// Status describes the node. Its parts are read one after the other, not atomically. Counters start
// at 0 with the node.
type Status struct {
	Members   int  `json:"members"`   // size of the current list
	Connected int  `json:"connected"` // peers that messages can be sent to
	Quorum    bool `json:"quorum"`    // submitted commands can be ordered soon; see Node.Quorum

	// One of starting, observing, lost, behind, waiting, active, doubled (key used twice), learning,
	// leaving and following.
	State string `json:"state"`

	Round     uint64 `json:"round"`     // the round that is being decided
	Epoch     uint64 `json:"epoch"`     // how often the cluster has gone through recovery
	Index     uint64 `json:"index"`     // index of the last applied transaction
	Stream    Mark   `json:"stream"`    // the stream so far, to be compared with another node's
	Own       uint64 `json:"own"`       // sequence number of the last own event
	Unordered int    `json:"unordered"` // payload bytes in events that are known and not yet ordered
	Waiting   int    `json:"waiting"`   // events that wait for a parent or a round
	Missing   int    `json:"missing"`   // events that peers are asked for

	Gap        Gap           `json:"gap"`
	Unread     int           `json:"unread"`      // messages of peers that wait for the consensus loop
	SlowDisk   bool          `json:"slow_disk"`   // the consensus loop waits for the disk
	WindowFull time.Duration `json:"window_full"` // total time that transactions waited for peers to receive others
	Pause      time.Duration `json:"pause"`       // time kept between own events, so that a slow peer keeps up
	RoundRobin bool          `json:"round_robin"` // it makes events in round robin, to save processor time

	List membership.Status `json:"list"` // the members, and proposals for the next list

	PoolCount    int `json:"pool_count"`    // transactions submitted here and not applied yet
	PoolBytes    int `json:"pool_bytes"`    // their size, with overhead
	BacklogBytes int `json:"backlog_bytes"` // size of what is ordered and not applied yet

	OrderLatency histogram.Histogram `json:"order_latency"` // time from submitting a transaction here to applying it

	StaleEvents   uint64 `json:"stale_events"`   // own events that will never be ordered
	OverBudget    uint64 `json:"over_budget"`    // own events that were skipped, wholly or in part, for too much work
	BadSignatures uint64 `json:"bad_signatures"` // events and votes refused for their signature
	Dropped       uint64 `json:"dropped"`        // events that the driver refused or dropped
	Disputes      uint64 `json:"disputes"`       // how often a vote showed that members' states differ

	// The members on each side, while more of them contradict this node's state than may be faulty.
	Split string `json:"split,omitempty"`

	// Number of an event that another process signed with this node's key; 0: none.
	Double uint64 `json:"double"`

	Disk string `json:"disk"` // why nothing can be written; empty: no problem

	// Why the node has closed its clients and admits none; empty: it serves them.
	Withdrawn string `json:"withdrawn"`

	Deaths uint64 `json:"deaths"` // how often this node was declared dead

	// Percentage fetched of a checkpoint or log; 100 if none is being fetched.
	Catchup int `json:"catchup"`

	Level LevelStatus `json:"level"` // the state machine's level, and the progress towards the next

	// How far the system clock is ahead of the members' median, in ns; nil: unknown.
	ClockAhead *time.Duration `json:"clock_ahead,omitempty"`

	// How far consensus time is ahead of that median, in ns; nil: unknown.
	TimeAhead *time.Duration `json:"time_ahead,omitempty"`

	Machine limit.Counts `json:"machine"`

	Batches   BatchCounts `json:"batches,omitzero"`
	Following *Following  `json:"following,omitempty"` // nil unless this node is a follower

	Peers []PeerStatus `json:"peers"` // all other members, in list order; empty until consensus has started
}

// Mark identifies a stream up to an index. If two nodes have the same index but different hashes,
// they have applied different transactions, or got different results.
type Mark struct {
	Index uint64 `json:"index"` // index of the last transaction that Hash covers; 0: there is none
	Hash  string `json:"hash"`  // hash, in hex, of the events with transactions, their times and their effects
}

func markOf(c *checkpoint.Chain) Mark {
	return Mark{Index: c.Index, Hash: hex.EncodeToString(c.Hash[:])}
}

// PeerStatus describes another member as this node sees it.
type PeerStatus struct {
	Member    int  `json:"member"`
	Connected bool `json:"connected"` // messages can be sent to it

	// How many events this node has made since the last one that the peer's events refer to.
	Lag uint64 `json:"lag"`

	Delay  time.Duration `json:"delay"`  // estimated time that a message takes to it
	Late   time.Duration `json:"late"`   // how much later it confirms events than Delay explains
	Deaths uint64        `json:"deaths"` // how often it was declared dead

	Unresponsive bool `json:"unresponsive"` // it is connected, but has not kept up for the node timeout

	Speaks uint64 `json:"speaks"` // the highest machine level that its program supports; 0: unknown

	// How far the peer's system clock is ahead of this node's, in ns; nil: unknown.
	ClockAhead *time.Duration `json:"clock_ahead,omitempty"`

	// How often the peer has signed two events with one sequence number; 0 for a correct member.
	Forks uint64 `json:"forks"`

	BadSignatures uint64 `json:"bad_signatures"` // events and votes from it that were refused for their signature

	// How long the peer was throttled for sending useless messages or too many requests.
	Slowed time.Duration `json:"slowed"`

	OverBudget uint64 `json:"over_budget"` // its events that were skipped, wholly or in part, for too much work
	Handed     uint64 `json:"handed"`      // approximate number of bytes that were sent to it at its request
	Again      uint64 `json:"again"`       // how many of those bytes had been sent to it before
}

// Status returns the current status.
func (n *Node) Status() Status {
	s := Status{
		Members:       len(n.cfg.Keys),
		Connected:     int(n.connected.Load()),
		Quorum:        n.Quorum(),
		State:         "starting",
		List:          n.switcher.status(),
		Epoch:         n.epoch - (n.list.Number - 1),
		Index:         n.applied.Index.Load(),
		Stream:        markOf(n.applied.Chain.Load()),
		BacklogBytes:  n.backlog.Bytes(),
		SlowDisk:      n.slowDisk(),
		OrderLatency:  n.pool.Latency(),
		StaleEvents:   n.stale.Load(),
		BadSignatures: n.verifier.Refused.Load(),
		Withdrawn:     n.verdict.Load().Withdrawn(),
		Level:         n.levels.status(),
		ClockAhead:    n.levels.skew.ahead.Load(),
		TimeAhead:     n.timeAhead(),
		Batches:       n.batchCounts(),
		Machine:       *n.applied.Counts.Load(),
	}
	s.PoolCount, s.PoolBytes = n.pool.Load()
	if reason := n.diskErr.Load(); reason != nil {
		s.Disk = *reason
	}
	s.Disputes = n.disputes.Load()
	s.Split = n.split.sides()
	s.Deaths = n.deaths(n.cfg.Self)
	s.Catchup = 100
	if p := n.fetcher.progress.Load(); p != nil {
		s.Catchup = p.Percent()
	}
	if p := n.driverStatus.Load(); p != nil {
		s.State = stateNames[p.State]
		s.Round = p.Pending
		s.Dropped = p.Dropped
		s.Own = p.Own
		s.Unordered = p.Unordered
		s.Waiting = p.Waiting
		s.Missing = p.Missing
		s.Double, s.Peers = p.Double.Seq, n.peerStatus(p)
		s.Gap = n.gap(p)
		s.WindowFull = time.Duration(p.WindowFull)
		s.Pause = time.Duration(p.Pause)
		s.RoundRobin = n.roundRobin.Load()
	}
	for _, box := range n.peers {
		s.Unread += len(box.mail)
	}
	n.role.describe(&s)
	return s
}

func (n *Node) peerStatus(of *driver.Status) (peers []PeerStatus) {
	offsets := n.levels.clockOffsets()
	for i, p := range of.Peers {
		if i != n.cfg.Self {
			peers = append(peers, PeerStatus{
				Member:        n.list.Members[i].Number,
				Connected:     p.Connected,
				Lag:           p.Lag,
				Delay:         time.Duration(p.Delay),
				Deaths:        n.deaths(i),
				Forks:         p.Forks,
				BadSignatures: n.peers[i].bad.Load(),
				Slowed:        time.Duration(n.peers[i].throttle.slowed.Load()),
				Handed:        p.Handed,
				Again:         p.Again,
				Speaks:        n.levels.supported(i),
				ClockAhead:    offsets[i],
				Late:          time.Duration(p.Late),
				Unresponsive:  p.Connected && n.unresponsive(i),
				OverBudget:    n.applied.Skipped[n.list.Members[i].Number].Load(),
			})
		}
	}
	return peers
}

// Index returns the index of the last transaction that the Consumer has seen.
func (s *shared) Index() uint64 { return s.applied.Index.Load() }

// Restored reports whether the data on disk has been read. Before that, nothing is served and
// submissions have no effect yet.
func (s *shared) Restored() bool { return s.restored.Load() }

// Idle reports whether the node has applied all transactions that it knows of.
func (n *Node) Idle() bool {
	p := n.driverStatus.Load()
	own, _ := n.pool.Load()
	return p != nil && p.Unordered == 0 && own == 0 && n.backlog.Bytes() == 0
}

// takesPart reports whether a node in this state creates events, or will when it has caught up with
// its peers.
func takesPart(s driver.State) bool { return s == driver.Active || s == driver.Behind }

var stateNames = [...]string{
	driver.Observing: "observing",
	driver.Lost:      "lost",
	driver.Behind:    "behind",
	driver.Active:    "active",
	driver.Doubled:   "doubled",
	driver.Waiting:   "waiting",
}

// SystemTime converts a time of the state machine (effect.Result.Time) to a time of the
// system clock.
func (h *Host) SystemTime(at int64) time.Time {
	return h.Node().systemTime(at + h.applied.Gaps.Load())
}

// BanEnd converts the end of a ban (effect.BanEntry.Until) to a time of the system clock.
func (h *Host) BanEnd(at int64) time.Time {
	return h.Node().systemTime(at + h.applied.BanGaps.Load())
}

// systemTime converts a steady time to a time of the system clock.
func (n *Node) systemTime(at int64) time.Time { return time.Unix(0, n.cfg.Clock.System(at)).UTC() }
