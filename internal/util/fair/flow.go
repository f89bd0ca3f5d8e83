package fair

// notQueued is the index of a flow that is not in its parent's heap.
const notQueued = -1

// headStart is how far the start time of a child that was idle may be before its parent's time.
type headStart struct {
	current uint64 // see Queue.LimitCredit
	most    uint64
}

// flow is a node of the scheduler's tree: the root, a user, an address, or a client. Its times are
// virtual: they advance by the cost of each request that is served. Of a flow's children, the one
// with the earliest start time is served first.
type flow[T any] struct {
	key    Key
	parent *flow[T] // nil for the root
	start  uint64   // virtual time at which the next request starts
	finish uint64   // virtual time at which the last request finished
	since  uint64   // order of arrival in the parent's heap; decides between equal start times
	blur   uint64   // mask of the low bits that are ignored when start times are compared; see Queue.ServeRuns
	index  int      // index in the parent's heap, or notQueued

	requests fifo[T] // only clients have requests

	credit   *headStart // shared by all flows of a queue
	now      uint64     // virtual time: the start of the child served last, or later (see age); at first credit.most
	aged     uint64     // the cost that was too small to advance now; see age
	latest   uint64     // highest finish time of any child
	spread   uint64     // the earliest start time of the next child that is passed to Queue.Spread
	arrivals uint64     // number of times that a child has entered the heap
	heap     []*flow[T] // the children with waiting requests, the next one to serve first
}

// child returns the child with the key. A new child is added to the given map, which holds all
// flows of its level of the tree.
func (f *flow[T]) child(level map[Key]*flow[T], key Key) *flow[T] {
	c := level[key]
	if c == nil {
		c = &flow[T]{key: key, parent: f, blur: f.blur, index: notQueued, credit: f.credit, now: f.credit.most}
		level[key] = c
	}
	return c
}

// beforeDrop advances the parent's time past this flow's finish time, so that a flow gains nothing
// by being dropped and created again.
func (f *flow[T]) beforeDrop() { f.parent.now = max(f.parent.now, f.finish+f.credit.current) }

func (f *flow[T]) waiting() bool { return f.index != notQueued }

// empty reports whether neither the flow nor any of its descendants has a waiting request.
func (f *flow[T]) empty() bool { return f.requests.len() == 0 && len(f.heap) == 0 }

// leaf returns the client to serve next.
func (f *flow[T]) leaf() *flow[T] {
	for len(f.heap) > 0 {
		f = f.heap[0]
	}
	return f
}

// enqueue puts a flow that has a request into its parent's heap, and does the same for
// its ancestors.
func (f *flow[T]) enqueue() {
	for ; f.parent != nil && !f.waiting(); f = f.parent {
		p := f.parent
		f.start = p.due(f.finish)
		f.since = p.arrivals
		p.arrivals++
		f.index = len(p.heap)
		p.heap = append(p.heap, f)
		p.up(f.index)
	}
}

// due returns the start time for a request that arrives now, given the finish time of the child's
// last request.
func (f *flow[T]) due(finish uint64) uint64 { return max(f.now-f.credit.current, finish) }

// served charges the cost of a served request to a waiting client and its ancestors.
func (f *flow[T]) served(cost uint64) {
	for ; f.parent != nil; f = f.parent {
		p := f.parent
		f.finish = f.start + cost
		p.latest = max(p.latest, f.finish)
		if f.empty() {
			p.leave(f)
			p.age(cost)
			continue
		}
		f.start = f.finish
		if f.credit.current < f.credit.most {
			f.start = p.due(f.finish) // it may have begun to wait with a longer head start
		}
		p.down(f.index)
	}
}

// charge charges a cost to a client, waiting or not, and to its ancestors.
func (f *flow[T]) charge(cost uint64) {
	for ; f.parent != nil; f = f.parent {
		p := f.parent
		if !f.waiting() {
			f.finish = p.due(f.finish) + cost
			p.age(cost)
		} else {
			f.start += cost
			f.finish = f.start
			p.down(f.index)
		}
		p.latest = max(p.latest, f.finish)
	}
}

// age advances the virtual time for the cost of a child that has stopped waiting. Requests with a
// head start do not advance it otherwise, so a stream of new children would starve the others. It
// takes half of a child's share, so that busy children still fall behind idle ones.
func (f *flow[T]) age(cost uint64) {
	if others := uint64(len(f.heap)); others > 0 {
		f.aged += cost
		f.now, f.aged = f.now+f.aged/(2*others+2), f.aged%(2*others+2)
	}
}

// ahead reports whether a child that is not waiting would be served first if it made a request now.
// Pass nil for a new child.
func (f *flow[T]) ahead(child *flow[T]) bool {
	if len(f.heap) == 0 {
		return true
	}
	var finish uint64
	if child != nil {
		finish = child.finish
	}
	return f.due(finish)|f.blur < f.heap[0].start|f.blur
}

// before reports whether f is served before g. Both are in the same heap.
func (f *flow[T]) before(g *flow[T]) bool {
	a, b := f.start|f.blur, g.start|g.blur
	return a < b || a == b && f.since < g.since
}

// leave removes a child from the heap. When the heap becomes empty, the virtual time advances to
// the latest finish time, so that past costs no longer count.
func (f *flow[T]) leave(child *flow[T]) {
	last := len(f.heap) - 1
	index := child.index
	f.put(index, f.heap[last])
	f.heap[last] = nil
	f.heap = f.heap[:last]
	child.index = notQueued
	if index < last {
		f.up(index)
		f.down(index)
	}
	if last == 0 {
		f.now = max(f.now, f.latest)
	}
}

func (f *flow[T]) put(index int, child *flow[T]) {
	f.heap[index] = child
	child.index = index
}

// up moves the child at an index towards the front until the heap is in order.
func (f *flow[T]) up(index int) {
	moved := f.heap[index]
	for index > 0 {
		above := (index - 1) / 2
		if !moved.before(f.heap[above]) {
			break
		}
		f.put(index, f.heap[above])
		index = above
	}
	f.put(index, moved)
}

// down moves the child at an index towards the back until the heap is in order.
func (f *flow[T]) down(index int) {
	moved := f.heap[index]
	for {
		next := 2*index + 1
		if next >= len(f.heap) {
			break
		}
		if next+1 < len(f.heap) && f.heap[next+1].before(f.heap[next]) {
			next++
		}
		if !f.heap[next].before(moved) {
			break
		}
		f.put(index, f.heap[next])
		index = next
	}
	f.put(index, moved)
}
