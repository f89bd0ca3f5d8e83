package unordered

import (
	"slices"
	"sort"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Bounds on what one node announces.
const (
	maxFilters     = 4096
	maxFilterBytes = 256 << 10
	maxShared      = 128 << 10
	maxSharedBytes = 16 << 20

	// Followers are many and less trusted, so each may have only this part of the shared subscriptions.
	followerPart = 16
)

// keptChanges is how many of the latest changes a log always keeps.
const keptChanges = 256

// entry is a filter of a node's clients, or one shared subscription.
type entry struct {
	id           uint64 // chosen by its node, and not used again in that incarnation
	filter       string // with $share/GROUP/ if it is shared
	user, client string // only if it is shared
	full         bool   // likewise; see Mesh.SetFull

	node     *node         // nil for this node
	local    *Subscription // if it is a shared subscription on this node
	position uint64        // of its latest change in the log; 0 once it is removed

	group *group // nil unless it can be picked
	slot  int    // its index in group.members
	hash  uint64 // of client, for ranking
}

func isShared(filter string) bool { return strings.HasPrefix(filter, topic.SharePrefix) }

func (e *entry) size() int { return len(e.filter) + len(e.user) + len(e.client) }

// usage is the number and size of some entries.
type usage struct{ count, bytes int }

// change records that an entry was added, changed or removed.
type change struct {
	position uint64
	id       uint64
	added    *entry // nil for a removal
}

// isLatest reports whether an added entry has been neither changed nor removed since.
func (c change) isLatest() bool { return c.added.position == c.position }

// interest holds the entries of one node, and a log of their changes. Each watcher is only a
// position in that log, so a slow one takes no memory.
type interest struct {
	number        int // of the node
	entries       map[uint64]*entry
	plain, shared usage

	log       []change // has the addition of every present entry
	position  uint64   // of the latest change
	forgotten uint64   // removals up to this position are no longer in the log

	// The node counts its changes in versions. If complete is true, the entries are those of the
	// version, and cover the list with this digest.
	version  uint64
	list     uint64
	complete bool

	watchers map[*watcher]struct{}
	confirmation
}

func newInterest(number int) interest {
	return interest{number: number, entries: map[uint64]*entry{}, watchers: map[*watcher]struct{}{}}
}

func (in *interest) usageOf(e *entry) *usage {
	if isShared(e.filter) {
		return &in.shared
	}
	return &in.plain
}

// hasRoom reports whether another entry is within the bounds. They leave room for #, which stands
// beside the filters while it replaces them, and for the standIn.
func (in *interest) hasRoom(e *entry) bool {
	if isShared(e.filter) {
		part := 1
		if follower.Is(in.number) {
			part = followerPart
		}
		return in.shared.count < maxShared/part && in.shared.bytes+e.size() <= maxSharedBytes/part
	}

	spare := 1
	if e.id == standIn || in.entries[standIn] != nil {
		spare++
	}
	return in.plain.count < maxFilters+spare && in.plain.bytes+e.size() <= maxFilterBytes+spare*len(allTopics)
}

func (in *interest) add(e *entry) {
	in.entries[e.id] = e
	used := in.usageOf(e)
	used.count++
	used.bytes += e.size()
	in.record(e.id, e)
}

func (in *interest) remove(e *entry) {
	delete(in.entries, e.id)
	used := in.usageOf(e)
	used.count--
	used.bytes -= e.size()

	// The log still points to the entry, but must not keep its texts and its client in memory.
	*e = entry{id: e.id}
	in.record(e.id, nil)
}

// setFull changes a shared subscription, which may be unannounced.
func (in *interest) setFull(e *entry, full bool) {
	if e.full == full {
		return
	}

	e.full = full
	if in.entries[e.id] == e {
		in.record(e.id, e)
	}
}

func (in *interest) record(id uint64, added *entry) {
	in.position++
	in.log = append(in.log, change{in.position, id, added})
	if added != nil {
		added.position = in.position
	}

	// A watcher that is further behind than this is served faster by all entries than by the changes.
	recent := len(in.entries) + keptChanges
	if len(in.log) < 4*recent {
		return
	}
	in.forgotten = max(in.forgotten, in.position-uint64(recent))
	in.log = slices.Clone(slices.DeleteFunc(in.log, func(c change) bool {
		if c.added != nil {
			return !c.isLatest()
		}
		return c.position <= in.forgotten
	}))
}

// changesAfter returns the part of the log that follows a position.
func (in *interest) changesAfter(position uint64) []change {
	first := sort.Search(len(in.log), func(i int) bool { return in.log[i].position > position })
	return in.log[first:]
}

// notify has the latest changes sent to all watchers.
func (in *interest) notify() {
	for w := range in.watchers {
		w.schedule()
	}
}
