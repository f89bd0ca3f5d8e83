package driver

import (
	"bytes"
	"cmp"
	"math/bits"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// vertex is an event that was inserted into the window. A self-parent is the previous event of the
// same creator.
type vertex struct {
	event      *event.Event
	index      uint64    // order of insertion; parents have a lower index
	height     uint64    // one more than the highest height of its parents
	skipped    bool      // its creator was skipped in round robin after this event
	selfParent *vertex   // nil if it is missing, was removed, or does not match the event's description of it
	parents    []*vertex // the parents that were in the window when the event was inserted
	learned    int64     // when it was inserted, by this node's clock
	since      int64     // when it was inserted, in the driver's own time
	own        uint64    // highest sequence number of an event created by this node among the event and its ancestors
	gap        uint64    // highest claimed birth round of a missing parent of the event or of an ancestor; 0 if none
	chainGap   uint64    // like gap, but only for the event and the earlier events on its creator's chain
	confirmed  bool      // its creator had not forked, or an event of a creator without forks descends from it
	unordered  bool      // confirmed, has payload and is neither ordered nor ancient
	done       bool      // ordered or ancient
	ancient    bool
	mine       bool // this process created it or an ancestor of it
	last       bool // it is kept only because it is its creator's last event
	gone       bool // removed from the window

	// vouched means that the event starts a branch of a fork beyond Limits.Branches, and was
	// accepted because another member, the voucher, sent it.
	vouched bool
	voucher int

	known   members // peers known to have it
	sent    members // peers to which it was sent recently
	sentAt  int64   // when it was last sent, in the driver's own time
	handed  members // peers it was sent to on request
	visited uint64  // the last traversal that visited it
	wanted  uint64  // the last traversal for a peer's request that named this event
}

// matches reports whether v is the event that p describes, which is a child's claim about
// its parent.
func (v *vertex) matches(p *event.Parent) bool {
	e := v.event
	return e.Creator == p.Creator && e.Seq == p.Seq && e.BirthRound == p.BirthRound
}

// descends reports whether a, an event of the same creator, is v itself or can be reached from v
// through self-parents.
func (v *vertex) descends(a *vertex) bool {
	for v != nil && !v.gone && !a.gone && v.event.Seq > a.event.Seq {
		v = v.selfParent
	}
	return v == a
}

// window holds the events that are not ancient (too old to be ordered) and, for peers that lag, the
// latest ancient ones.
type window struct {
	limits  *Limits
	byID    map[event.ID]*vertex
	byRound map[uint64][]*vertex // by birth round: events that are not ancient
	ancient uint64               // events with a birth round below this are ancient
	old     queue                // ancient events, oldest first
	older   queue                // events added by addOlder, which are older than those in old
	bytes   int                  // payload bytes of all events
	added   uint64               // payload bytes of all events that were ever inserted
	tips    [][]*vertex          // by creator: the last event of each branch, by sequence number, then by ID
	recent  []int                // by creator: number of its events that are not ancient
	payload []int                // by creator: payload bytes of those events
	vouched []int                // by member: number of non-ancient events that it has vouched for; see vouch

	next    uint64 // index of the next vertex
	earlier uint64 // index of the next vertex added by addOlder

	unorderedEvents, unorderedBytes int // events with payload that are not ordered yet, and their payload bytes
}

// stackSize is the initial stack capacity of traversals. It is enough for most, and small enough to
// need no heap allocation.
const stackSize = 64

// queue is a queue of vertices that tracks the size of their payloads.
type queue struct {
	list  []*vertex
	bytes int
}

func (q *queue) push(v *vertex) {
	q.list = append(q.list, v)
	q.bytes += len(v.event.Payload)
}

func (q *queue) pop() *vertex {
	v := q.list[0]
	q.list = q.list[1:]
	q.bytes -= len(v.event.Payload)
	return v
}

func newWindow(members int, limits *Limits) *window {
	return &window{
		limits:  limits,
		byID:    make(map[event.ID]*vertex),
		byRound: make(map[uint64][]*vertex),
		ancient: 1,
		tips:    make([][]*vertex, members),
		recent:  make([]int, members),
		payload: make([]int, members),
		vouched: make([]int, members),
		next:    firstIndex,
	}
}

// firstIndex is the index of the first vertex. Lower indices are for the older events that
// addOlder adds.
const firstIndex = 1 << 62

// add adds an event that is not ancient and links it to those of its parents that are held. The
// argument self is this node's index.
func (w *window) add(e *event.Event, self int) *vertex {
	v := &vertex{event: e, index: w.next, parents: make([]*vertex, 0, len(e.Parents))}
	w.next++

	for i := range e.Parents {
		p := w.byID[e.Parents[i].ID]
		if p == nil {
			v.chainGap = max(v.chainGap, e.Parents[i].BirthRound)
			continue
		}
		v.gap = max(v.gap, p.gap)
		v.parents = append(v.parents, p)
		v.own = max(v.own, p.own)
		v.height = max(v.height, p.height+1)
		v.mine = v.mine || p.mine
		if i == 0 && e.Seq > 1 && p.matches(&e.Parents[i]) {
			v.selfParent = p
			v.chainGap = max(v.chainGap, p.chainGap)
		}
	}
	v.gap = max(v.gap, v.chainGap)
	if e.Creator == self {
		v.own = max(v.own, e.Seq)
	}

	w.byID[e.ID()] = v
	w.byRound[e.BirthRound] = append(w.byRound[e.BirthRound], v)
	w.recent[e.Creator]++
	w.payload[e.Creator] += len(e.Payload)
	w.added += uint64(len(e.Payload))
	w.bytes += len(e.Payload)
	w.addTip(v)

	switch {
	case w.branches(e.Creator) <= 1:
		w.confirm(v)
	case w.forked() > event.Members(len(w.tips)).Faulty():
		w.confirmAll()
	}
	return v
}

// addAsLast adds an ancient event, without links to its parents, as its creator's last event. It
// does nothing if a later one is held.
func (w *window) addAsLast(e *event.Event) {
	if t := w.highest(e.Creator); t != nil && t.event.Seq >= e.Seq {
		return
	}

	v := &vertex{event: e, index: w.next, done: true, ancient: true, last: true}
	w.next++
	w.byID[e.ID()] = v
	w.bytes += len(e.Payload)
	w.addTip(v)
}

// vouch records which member sent v, and so vouched for a branch of a fork beyond Limits.Branches.
func (w *window) vouch(v *vertex, voucher int) {
	if !v.ancient {
		v.vouched, v.voucher = true, voucher
		w.vouched[voucher]++
	}
}

// confirm marks v and its ancestors as confirmed. Only transactions in confirmed events are a
// reason for this node to create events. The reason is that each node may hold different branches
// of a fork that no other member's event refers to. If each node created events to get its own
// branches ordered, none of those branches would get the support of enough nodes.
func (w *window) confirm(v *vertex) {
	stack := append(make([]*vertex, 0, stackSize), v)
	for len(stack) > 0 {
		v = stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if v.gone || v.confirmed {
			continue
		}

		v.confirmed = true
		stack = append(stack, v.parents...)
		if v.event.Transactions() > 0 && !v.done {
			v.unordered = true
			w.unorderedEvents++
			w.unorderedBytes += len(v.event.Payload)
		}
	}
}

// confirmAll marks all events as confirmed if more creators have forked than may be faulty. That
// can happen when all machines lose power and with it the ends of their logs. If the only payload
// left were on forked branches and did not count, no round would be decided, and the forks would
// never become ancient.
func (w *window) confirmAll() {
	for _, tips := range w.tips {
		for _, t := range tips {
			w.confirm(t)
		}
	}
}

// forked counts the creators with more than one branch that is not ancient.
func (w *window) forked() int {
	return container.Count(w.tips, func(tips []*vertex) bool { return container.Count(tips, notAncient) > 1 })
}

func notAncient(v *vertex) bool { return !v.ancient }

// addTip makes v a tip (the last event of a branch). v replaces its self-parent, and an event kept
// only as the last, unless that is later.
func (w *window) addTip(v *vertex) {
	creator := v.event.Creator
	kept := w.tips[creator][:0]
	for _, t := range w.tips[creator] {
		if t.last && t.event.Seq <= v.event.Seq {
			w.forget(t)
		} else if t != v.selfParent {
			kept = append(kept, t)
		}
	}

	kept = append(kept, v)
	slices.SortFunc(kept, func(a, b *vertex) int {
		x, y := a.event.ID(), b.event.ID()
		return cmp.Or(cmp.Compare(a.event.Seq, b.event.Seq), bytes.Compare(x[:], y[:]))
	})

	// Beyond manyTips, the lowest ancient tip is given up, but never the highest tip.
	lowest := slices.IndexFunc(kept[:len(kept)-1], func(t *vertex) bool { return t.ancient && !t.last })
	if lowest >= 0 && len(kept) > manyTips {
		kept = slices.Delete(kept, lowest, lowest+1)
	}
	w.tips[creator] = kept
}

// manyTips is the number of a creator's tips beyond which ancient ones are given up. The tips of
// all creators must fit into one message.
const manyTips = 8

// branches counts the creator's branches whose tip is not ancient.
func (w *window) branches(creator int) int {
	return container.Count(w.tips[creator], notAncient)
}

// highest returns the creator's tip with the highest sequence number, or nil if there is none.
func (w *window) highest(creator int) *vertex {
	if tips := w.tips[creator]; len(tips) > 0 {
		return tips[len(tips)-1]
	}
	return nil
}

// allTips returns all tips in the form in which messages contain them.
func (w *window) allTips() []event.Tip {
	all := make([]event.Tip, 0, len(w.tips))
	for _, tips := range w.tips {
		for _, t := range tips {
			all = append(all, tipOf(t.event))
		}
	}
	return all
}

// landmarks returns all tips, followed by earlier events of each creator at distances 1, 2, 4, …
// from its highest tip. A peer may not know a tip, because only this node has it and it is ancient
// to others. From the earlier events the peer can still tell which of that creator's events this
// node has.
func (w *window) landmarks() []event.Tip {
	all := w.allTips()
	for creator := range w.tips {
		v := w.highest(creator)
		if v == nil {
			continue
		}

		for down := 1; down <= farthestLandmark && v.selfParent != nil && !v.selfParent.gone; down++ {
			v = v.selfParent
			if down&(down-1) == 0 { // a power of two
				all = append(all, event.Tip{Creator: creator, Seq: v.event.Seq, ID: v.event.ID()})
			}
		}
	}
	return all
}

// farthestLandmark is the maximum distance of a landmark from its tip, in events.
const farthestLandmark = 256

// markDone records that the vertex no longer waits to be ordered.
func (w *window) markDone(v *vertex) {
	v.done = true
	if v.unordered {
		v.unordered = false
		w.unorderedEvents--
		w.unorderedBytes -= len(v.event.Payload)
	}
}

// expireAncient raises the ancient threshold and removes ancient events beyond the limits.
func (w *window) expireAncient(ancient uint64) {
	for ; w.ancient < ancient; w.ancient++ {
		for _, v := range w.byRound[w.ancient] {
			v.ancient = true
			w.markDone(v)
			w.recent[v.event.Creator]--
			w.payload[v.event.Creator] -= len(v.event.Payload)
			if v.vouched {
				w.vouched[v.voucher]--
			}
			w.old.push(v)
		}
		delete(w.byRound, w.ancient)
	}

	w.trim()
}

// trim removes the oldest ancient events until the rest is within the limits.
func (w *window) trim() {
	exceeds := func(events, size int) bool {
		return len(w.older.list)+len(w.old.list) > events || w.older.bytes+w.old.bytes > size
	}
	peersHaveOldest := func() bool { return len(w.old.list) > 0 && w.old.list[0].known.count() >= len(w.tips)-1 }

	for exceeds(w.limits.KeptEvents, w.limits.KeptBytes) || exceeds(spareEvents, spareBytes) && peersHaveOldest() {
		if len(w.older.list) > 0 {
			w.retire(w.older.pop())
		} else {
			w.retire(w.old.pop())
		}
	}
}

// spareEvents and spareBytes bound the ancient events that are kept although all peers have them.
// They are kept in case a peer loses the end of its log.
const spareEvents, spareBytes = 8192, 8 << 20

// retire removes a vertex. The highest tip of a creator is kept, because a node that has lost its
// data requests its own last event, however old.
func (w *window) retire(v *vertex) {
	creator := v.event.Creator
	if v == w.highest(creator) {
		v.last = true
		return
	}

	w.tips[creator] = slices.DeleteFunc(w.tips[creator], func(t *vertex) bool { return t == v })
	w.forget(v)
}

// forget removes a vertex's links, so that its ancestors can be garbage-collected.
func (w *window) forget(v *vertex) {
	delete(w.byID, v.event.ID())
	w.bytes -= len(v.event.Payload)
	v.gone = true
	v.event = nil
	v.selfParent = nil
	v.parents = nil
}

// mark records that the peer has v and all its ancestors.
func (w *window) mark(v *vertex, peer int) {
	if v.known.has(peer) {
		return
	}

	v.known.add(peer)
	stack := append(make([]*vertex, 0, stackSize), v)
	for len(stack) > 0 {
		v = stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		for _, p := range v.parents {
			if !p.gone && !p.known.has(peer) {
				p.known.add(peer)
				stack = append(stack, p)
			}
		}
	}
}

// resetKnown records that the peer has only these tips and their ancestors. It is called when the
// peer requests an event that it was known to have, which happens if it has lost its data or two
// processes run with its key.
func (w *window) resetKnown(peer int, tips []event.Tip) {
	for _, v := range w.byID { // the order does not matter: each is changed independently
		v.known.remove(peer)
	}
	for _, t := range tips {
		if v := w.byID[t.ID]; v != nil {
			w.mark(v, peer)
		}
	}
}

// unmark forgets which events were sent to the peer and, if the argument known is true, which
// events it is known to have.
func (w *window) unmark(peer int, known bool) {
	for _, v := range w.byID { // the order does not matter: each is changed independently
		v.sent.remove(peer)
		v.handed.remove(peer)
		if known {
			v.known.remove(peer)
		}
	}
}

// extendsTip reports whether e continues an existing branch instead of starting a new one.
func (w *window) extendsTip(e *event.Event) bool {
	sp := e.SelfParent()
	if sp == nil {
		return false
	}
	p := w.byID[sp.ID]
	return p != nil && p.matches(sp) && slices.Contains(w.tips[e.Creator], p)
}

// usualMembers is the initial capacity of short-lived slices with an element per member. Few
// clusters are larger. With a constant capacity, the slices need no heap allocation.
const usualMembers = 32

// members is a set of members, by slot.
type members [event.MaxMembers / 64]uint64

func (s *members) add(i int)      { s[i/64] |= 1 << (i % 64) }
func (s *members) remove(i int)   { s[i/64] &^= 1 << (i % 64) }
func (s *members) has(i int) bool { return s[i/64]&(1<<(i%64)) != 0 }

func (s *members) count() int {
	n := 0
	for _, w := range s {
		n += bits.OnesCount64(w)
	}
	return n
}
