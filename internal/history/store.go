// Package history keeps the ordered stream on a node's disk, for bridges, receipts and subscribers
// that read it back (docs/history.md). It has one leaf.Entry for each index, in segments of
// consecutive indexes.
//
// The history is derived from the node's log, and is synced before each checkpoint. At startup,
// entries after the checkpoint are removed and then appended again by replaying the log. So the
// history is never ahead of the state. Missing entries are fetched from other members.
//
// # Concurrency
//
// Resume and Append run on the goroutine that applies transactions. Append waits for the disk only
// if sessions keep their backlogs here. All else is safe for concurrent use.
package history

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/corrections"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Config configures a Store. Only Dir must be set.
type Config struct {
	Dir string // created when there is something to write

	// Age and Size limit the history that is kept for subscribers. Zero means no limit, but if both
	// are zero, none is kept for subscribers.
	Age    time.Duration
	Size   int64
	Except []string // topic filters; the payloads of matching messages are not kept for subscribers

	// Held returns the first index that a bridge still needs, or 0. The history from that index on
	// is kept regardless of Age and Size. Held is called after every transaction.
	Held func(*replica.Machine) uint64
	// Bridged reports whether a bridge needs the payloads of a topic. If it is nil, all payloads
	// are needed whenever Held does not return 0.
	Bridged func(m *replica.Machine, topic string) bool

	// SyncInterval is how much of the event log a power loss can undo, if that is a second or more.
	SyncInterval time.Duration

	Unsaved int64 // how many bytes of sealed segments may wait to be written to the disk

	// Room returns by how much a history with so many removable bytes may grow. If that is negative,
	// the oldest part is removed, unless a bridge needs it. If Room is nil, only Free counts.
	Room func(removable int64) int64
	// Headroom returns how many free bytes the rest of the node needs beside a history of that size.
	// If it is nil, the history leaves as much free as on a large disk.
	Headroom func(size int64) int64
	// MaxDisk is the operator's limit on the node's disk space, which Room heeds; 0 if there is none.
	MaxDisk int64

	Now  func() int64 // a steady time that the cluster has reached, ns since 1970; see package corrections
	Free func() int64 // free bytes on the disk; negative: unknown
	Log  *zap.Logger
}

func (c *Config) defaults() {
	if c.Unsaved == 0 {
		c.Unsaved = DefaultUnsaved
	}
	if c.Held == nil {
		c.Held = func(*replica.Machine) uint64 { return 0 }
	}
	if c.Bridged == nil {
		c.Bridged = func(m *replica.Machine, _ string) bool { return c.Held(m) > 0 }
	}
	if c.Headroom == nil {
		c.Headroom = func(int64) int64 { return maxFloor }
	}
	if c.Now == nil {
		c.Now = func() int64 { return time.Now().UnixNano() }
	}
	if c.Free == nil {
		c.Free = func() int64 { return -1 }
	}
	c.Log = cmp.Or(c.Log, zap.NewNop())
}

// Store is a node's history.
type Store struct {
	cfg   Config
	work  pace.Signal        // raised when Run has something to write
	syncs chan chan struct{} // requests from Sync; Run closes each channel after writing
	last  atomic.Uint64      // the last index that was applied
	held  atomic.Uint64      // the result of Config.Held after the last applied transaction

	corrections atomic.Pointer[corrections.List]
	shift       int64 // of the latest of them; only Resume and Append use it
	steady      int64 // the steady time of the last entry; only Append uses it

	erasures  atomic.Bool                     // true if the map erased is not empty
	sealedOne atomic.Bool                     // a segment was sealed since the last awaitDisk
	leaving   atomic.Bool                     // HandOver was called
	needsLink atomic.Pointer[func(bool) bool] // see YieldTo
	filler    atomic.Pointer[Filler]          // for Reader.Borrow

	gapReaders atomic.Int64 // how many readers wait for entries that must be fetched

	oldestBacklog atomic.Uint64 // of any session, as the Filler last saw it; 0: none

	exported atomic.Uint64 // the first index of the backlog that an Export needs; 0: none

	capacity atomic.Pointer[int64] // see BacklogCapacity; nil until trim has measured it
	promised promisedBacklog

	// These fields are used only by the goroutine that applies transactions.
	recording bool
	gaveUp    bool // see awaitDisk
	entry     leaf.Entry
	hasher    leaf.Hasher

	disk   sync.Mutex // held while files change; must be locked before mu
	holds  []uint64
	failed bool // the last write failed

	mu       sync.Mutex // guards the fields below, and the contents of the segments
	resumed  bool
	segments []*segment // ascending; only the open one may be empty
	open     *segment   // the last segment, to which Append adds; nil while nothing is recorded
	unsaved  []*segment // sealed (closed for appending) segments that are not on the disk yet
	cached   *segment   // the segment that was saved last; its data stays in memory for readers of recent entries
	sealed   int64      // total size of all segments except the open one
	floor    uint64     // the highest index that was removed because of a limit
	diskLow  bool       // the history has no room to grow
	capped   bool       // Config.MaxDisk ends the history before the disk does
	erased   map[MessageID]bool
	erasing  []uint64      // indexes whose segments may still have erased payloads
	changed  chan struct{} // closed at the next change, to wake readers; nil if none waits
	counts   Stats
	catalogs catalogs
	borrowed []borrowed // the latest last

	leavers func() []int // see NewFiller; nil if no Filler fetches missing segments
	offers  []int        // the removed members that have offered their history
	tried   []int        // the result of sources when the Filler last looked for a gap
}

// Open opens a history. Files that cannot be used are logged and treated as missing, since a
// damaged history must not stop a node.
func Open(cfg Config) *Store {
	cfg.defaults()
	s := &Store{cfg: cfg, work: pace.NewSignal(), syncs: make(chan chan struct{}), erased: map[MessageID]bool{}}
	s.holds = make([]uint64, holdTicks+cfg.SyncInterval/tick)
	s.scan()
	return s
}

// Keeps reports whether the stream is kept for subscribers.
func (s *Store) Keeps() bool { return s.cfg.Age > 0 || s.cfg.Size > 0 }

// LeavesOut reports whether a topic is excluded from the history that subscribers can read.
func (s *Store) LeavesOut(name string) bool {
	return !s.Keeps() ||
		slices.ContainsFunc(s.cfg.Except, func(filter string) bool { return topic.Match(filter, name) })
}

// needs reports whether the payloads of a topic are stored.
func (s *Store) needs(m *replica.Machine, name string) bool {
	return !s.LeavesOut(name) || s.cfg.Bridged(m, name)
}

// Last returns the last index that was applied.
func (s *Store) Last() uint64 { return s.last.Load() }

// ErrNotYet means that this node has not applied an index yet.
var ErrNotYet = errors.New("this node has not reached that index yet")

// search returns the slice index of the first segment that ends at the stream index or later. The
// caller holds mu.
func (s *Store) search(index uint64) int {
	i, _ := slices.BinarySearchFunc(s.segments, index, func(g *segment, index uint64) int {
		return cmp.Compare(g.last, index)
	})
	return i
}

// insert adds a sealed segment. The caller holds mu.
func (s *Store) insert(g *segment) {
	s.segments = slices.Insert(s.segments, s.search(g.last), g)
	s.sealed += g.size
	s.notify()
}

// remove removes a sealed segment, but not its file, and reports whether it was there. The caller
// holds mu.
func (s *Store) remove(g *segment) bool {
	i := s.search(g.last)
	if i == len(s.segments) || s.segments[i] != g {
		return false
	}
	s.segments = slices.Delete(s.segments, i, i+1)
	s.unsaved = slices.DeleteFunc(s.unsaved, func(u *segment) bool { return u == g })
	s.sealed -= g.size
	s.catalogs.remove(g)
	s.notify()
	return true
}

// notify wakes the readers that wait. The caller holds mu.
func (s *Store) notify() {
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}
