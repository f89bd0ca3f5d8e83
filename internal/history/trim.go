package history

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

const (
	// floorMargin is how much more than Config.Headroom stays free of history that no bridge needs.
	// So that history gives way before a bridge's backlog does.
	floorMargin = 32 << 20
	// The floors of a large disk.
	maxFloor     = 1<<30 + floorMargin
	maxHeldFloor = 256 << 20

	// With fewer free bytes than lastFloor, the node is about to fail to write its log. Only then is a
	// promised backlog cut. Its publishers are refused from refusalFloor on at the latest.
	lastFloor    = 2 << 20
	refusalFloor = 8 << 20

	// holdTicks is the number of ticks (seconds) for which entries are kept after the bridges have
	// sent them. The entries may be needed again, because after a power loss the bridges may resume
	// at an earlier position. Config.SyncInterval is added to it.
	holdTicks = 5
)

// floors are the free bytes of the disk below which the oldest history is removed.
type floors struct {
	held  int64 // for the backlog that bridges still have to send
	other int64
}

// floors returns the present floors. The caller does not hold mu.
func (s *Store) floors() floors {
	headroom := s.cfg.Headroom(s.savedBytes())
	return floors{held: min(headroom, maxHeldFloor), other: min(headroom+floorMargin, maxFloor)}
}

// savedBytes returns the size of the sealed segments on the disk. The caller does not hold mu.
func (s *Store) savedBytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sealed - s.unsavedBytes()
}

// BacklogCapacity returns the size up to which the disk safely holds a bridge's backlog, as last
// measured. It does not block.
func (s *Store) BacklogCapacity() int64 {
	if capacity := s.capacity.Load(); capacity != nil {
		return *capacity
	}
	return math.MaxInt64
}

// noteCapacity sets the BacklogCapacity. All older history gives way to a backlog. Half the floor
// again stays free, since the log and other traffic go on growing while a bridge refuses publishers.
func (s *Store) noteCapacity(free int64, keep floors) {
	s.capacity.Store(new(s.savedBytes() + free - keep.held - keep.held/2))
}

// promisedBacklog is the backlog of the bridges that refuse publishers rather than drop messages.
type promisedBacklog struct {
	from   atomic.Uint64 // its first index; 0 if there is none
	atRisk atomic.Bool
}

// Promise makes a full disk spare the backlog from an index on, while the node can go on without its
// space. The index 0 ends that. Promise does not block.
func (s *Store) Promise(from uint64) { s.promised.from.Store(from) }

// PromiseAtRisk reports whether the disk is so full that the promised backlog will soon be cut. It
// does not block.
func (s *Store) PromiseAtRisk() bool { return s.promised.atRisk.Load() }

// lastResort returns how many bytes must become free even at the cost of a promised backlog, or 0. The
// caller does not hold mu.
func (s *Store) lastResort(free int64, keep floors) int64 {
	reachable := free + s.savedBytes()
	if free >= lastFloor || reachable < 2*lastFloor {
		return 0
	}

	// Leave room for a checkpoint. Without one the log would go on growing, and take the whole backlog.
	return min(max(keep.held/4, 2*lastFloor), reachable)
}

// onTick adds the first index that the bridges still need to s.holds, which has that index for each
// of the last few ticks. It also seals (closes for appending) the open segment once that is
// older than Config.Age/segmentsPerLimit, and frees what readers no longer use.
func (s *Store) onTick() {
	s.disk.Lock()
	defer s.disk.Unlock()
	copy(s.holds[1:], s.holds)
	s.holds[0] = s.held.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.open; g != nil && !g.empty() && s.cfg.Age > 0 && s.age(g.first-1, g.after) > s.cfg.Age/segmentsPerLimit {
		s.rotate()
	}
	s.sealIfPassing()

	s.catalogs.trim(s.cfg.Unsaved / catalogFraction)
	s.borrowed = slices.DeleteFunc(s.borrowed, func(b borrowed) bool { return time.Since(b.at) > cacheLife })
}

// firstHeld returns the first index that is kept for bridges, or for an export of their backlog.
// The caller holds s.disk.
func (s *Store) firstHeld() uint64 {
	first := uint64(math.MaxUint64)
	for _, held := range append([]uint64{s.held.Load(), s.exported.Load()}, s.holds...) {
		if held > 0 {
			first = min(first, held)
		}
	}
	return first
}

// trim removes the oldest segments while a limit is exceeded. The caller holds s.disk.
func (s *Store) trim() {
	s.mu.Lock()
	idle := !s.resumed || len(s.segments) == 0
	s.mu.Unlock()
	if idle {
		return
	}
	free := s.cfg.Free()
	if free < 0 {
		free = math.MaxInt64 / 2
	}
	keep := s.floors()
	s.noteCapacity(free, keep)
	room := s.room(free, keep)
	if s.noteRoom(free-keep.other, room) {
		s.cfg.Log.Warn("disk is nearly full; giving up the oldest history", zap.Int64("free", free))
	}

	s.promised.atRisk.Store(free < min(refusalFloor, keep.held))
	promised := cmp.Or(s.promised.from.Load(), math.MaxUint64)
	needed := s.lastResort(free, keep)

	for warned := false; ; {
		var cutBefore uint64
		if free < needed {
			cutBefore = math.MaxUint64
		} else if free < keep.held {
			cutBefore = promised
		}

		g := s.nextToRemove(cutBefore, room)
		if g == nil || !s.drop(g) {
			return
		}
		if g.last >= promised && !warned {
			s.cfg.Log.Warn("disk is full; deleting a bridge's backlog so that the node can go on",
				zap.Uint64("first", g.first), zap.Int64("free", free))
			warned = true
		}

		if g.file != "" {
			free += g.size
		}
		room += g.size
	}
}

// noteRoom records whether the history can grow, and reports whether the disk has just become
// too full. Spare is the free space above the floor.
func (s *Store) noteRoom(spare, room int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Trimming always makes a little room. A history near its own size needs no more than that.
	enough := int64(segmentsPerLimit * MaxSegment)
	if s.cfg.Size > 0 {
		enough = min(enough, s.cfg.Size-s.size())
	}

	was := s.endsEarly()
	s.diskLow = room < 0 || s.diskLow && room < enough
	s.capped = s.cfg.MaxDisk > 0 && spare+s.size() > s.cfg.MaxDisk
	return s.endsEarly() && !was
}

// endsEarly reports whether history is deleted for lack of space. Config.MaxDisk is a limit like
// Config.Size, unless it leaves nothing. The caller holds mu.
func (s *Store) endsEarly() bool { return s.diskLow && (!s.capped || s.sealed == 0) }

// room returns by how much the disk lets the history grow, given its free bytes.
func (s *Store) room(free int64, keep floors) int64 {
	room := int64(math.MaxInt64 / 2)
	if free >= 0 {
		room = free - keep.other
	}
	if s.cfg.Room != nil {
		room = min(room, s.cfg.Room(s.Removable()))
	}
	return room
}

// Removable returns the bytes of the history that no bridge needs.
func (s *Store) Removable() int64 {
	held := s.held.Load()
	s.mu.Lock()
	defer s.mu.Unlock()

	bytes := s.size()
	for _, g := range slices.Backward(s.segments) {
		if held == 0 || g.last < held {
			break
		}
		bytes -= g.size
	}
	return bytes
}

// nextToRemove returns the oldest segment if a limit requires its removal, or else nil. Before the
// index cutBefore, that includes a bridge's backlog. The caller holds s.disk.
func (s *Store) nextToRemove(cutBefore uint64, room int64) *segment {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.segments) == 0 || s.segments[0] == s.open {
		return nil
	}
	g := s.segments[0]
	old := s.cfg.Age > 0 && s.age(g.last, g.until) > s.cfg.Age

	// Leave room for the two versions of a rewritten segment.
	large := s.cfg.Size > 0 && s.size()+2*s.segmentSize() > s.cfg.Size
	if g.last < cutBefore || g.last < s.firstHeld() && (old || large || room < 0 || !s.Keeps()) {
		s.floor = max(s.floor, g.last)
		return g
	}
	return nil
}

// Cramped reports whether the disk would end the history before Config.Size does, or is nearly full.
func (s *Store) Cramped() bool {
	if !s.Keeps() {
		return false
	}
	room := s.room(s.cfg.Free(), s.floors())

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cfg.Size > 0 && room < s.cfg.Size-s.size() {
		return true
	}
	return s.endsEarly() || room < 0 && !s.capped
}
