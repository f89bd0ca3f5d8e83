package fair

// nowhere is the place of a flow that is not in line.
const nowhere = -1

// flow is a node of the scheduler's tree: the root, a user, an address, or a client. Its virtual times count the cost served to
// each flow of the same parent that always had a request waiting.
type flow[T any] struct {
	key    Key
	parent *flow[T] // nil: the root
	start  uint64   // virtual time at which the next request is due
	finish uint64   // virtual time at which the last one was done
	since  uint64   // arrival number in the parent, which breaks ties of start
	place  int      // index in the parent's line, or nowhere

	requests fifo[T] // of a client only

	credit   uint64     // how far before now a returning child may start
	now      uint64     // start of the child served last; at first the credit
	latest   uint64     // latest finish of a child
	arrivals uint64     // number of children that have joined the line
	line     []*flow[T] // heap of the children with waiting requests
}

// child returns the child with the key, and adds it to the flows of its level if it is new.
func (f *flow[T]) child(level map[Key]*flow[T], key Key) *flow[T] {
	c := level[key]
	if c == nil {
		c = &flow[T]{key: key, parent: f, place: nowhere, credit: f.credit, now: f.credit}
		level[key] = c
	}
	return c
}

// forgotten advances the parent's time before this flow is dropped.
func (f *flow[T]) forgotten() { f.parent.now = max(f.parent.now, f.finish+f.credit) }

func (f *flow[T]) waiting() bool { return f.place != nowhere }

// empty reports whether no request waits here or below.
func (f *flow[T]) empty() bool { return f.requests.len() == 0 && len(f.line) == 0 }

// leaf returns the client to serve next.
func (f *flow[T]) leaf() *flow[T] {
	for len(f.line) > 0 {
		f = f.line[0]
	}
	return f
}

// awake puts a flow with a request into its parent's line, and the parents into theirs.
func (f *flow[T]) awake() {
	for ; f.parent != nil && !f.waiting(); f = f.parent {
		p := f.parent
		f.start = p.due(f.finish)
		f.since = p.arrivals
		p.arrivals++
		f.place = len(p.line)
		p.line = append(p.line, f)
		p.up(f.place)
	}
}

// due returns when a request that arrives now is due, for a child whose last one finished at finish.
func (f *flow[T]) due(finish uint64) uint64 { return max(f.now-f.credit, finish) }

// served charges a served request to a client in line and to its parents.
func (f *flow[T]) served(cost uint64) {
	for ; f.parent != nil; f = f.parent {
		p := f.parent
		f.finish = f.start + cost
		p.latest = max(p.latest, f.finish)
		if f.empty() {
			p.leave(f)
			continue
		}
		f.start = f.finish
		p.down(f.place)
	}
}

// charge charges a cost to a client, in line or not, and to its parents.
func (f *flow[T]) charge(cost uint64) {
	for ; f.parent != nil; f = f.parent {
		p := f.parent
		if !f.waiting() {
			f.finish = p.due(f.finish) + cost
		} else {
			f.start += cost
			f.finish = f.start
			p.down(f.place)
		}
		p.latest = max(p.latest, f.finish)
	}
}

// ahead reports whether a child that is not in line would be served first; nil is an unknown child.
func (f *flow[T]) ahead(below *flow[T]) bool {
	if len(f.line) == 0 {
		return true
	}
	var finish uint64
	if below != nil {
		finish = below.finish
	}
	return f.due(finish) < f.line[0].start
}

// before reports whether f is served before g; both are in line.
func (f *flow[T]) before(g *flow[T]) bool {
	return f.start < g.start || f.start == g.start && f.since < g.since
}

// leave removes a child from the line. When the line becomes empty, all children are about even.
func (f *flow[T]) leave(below *flow[T]) {
	last := len(f.line) - 1
	place := below.place
	f.put(place, f.line[last])
	f.line[last] = nil
	f.line = f.line[:last]
	below.place = nowhere
	if place < last {
		f.up(place)
		f.down(place)
	}
	if last == 0 {
		f.now = max(f.now, f.latest)
	}
}

func (f *flow[T]) put(place int, below *flow[T]) {
	f.line[place] = below
	below.place = place
}

// up restores the heap from a place towards the front.
func (f *flow[T]) up(place int) {
	moved := f.line[place]
	for place > 0 {
		above := (place - 1) / 2
		if !moved.before(f.line[above]) {
			break
		}
		f.put(place, f.line[above])
		place = above
	}
	f.put(place, moved)
}

// down restores the heap from a place towards the back.
func (f *flow[T]) down(place int) {
	moved := f.line[place]
	for {
		next := 2*place + 1
		if next >= len(f.line) {
			break
		}
		if next+1 < len(f.line) && f.line[next+1].before(f.line[next]) {
			next++
		}
		if !f.line[next].before(moved) {
			break
		}
		f.put(place, f.line[next])
		place = next
	}
	f.put(place, moved)
}
