package fair

import "sync"

// maxIdle is how many clients without requests a Queue remembers, with the costs that they
// were charged.
const maxIdle = 4096

// Queue serves first the client that has been served least. The requests of one client are first
// in, first out. It uses memory for the waiting requests, and a few hundred bytes for each of at
// most maxIdle idle clients.
//
// It is not safe for concurrent use.
type Queue[T any] struct {
	root      *flow[T]
	users     map[Key]*flow[T] // keyed by User alone
	addresses map[Key]*flow[T] // keyed by User and Address
	clients   map[Key]*flow[T]
	recent    *flow[T] // the client looked up last, or nil
	count     int
	spare     sync.Pool // large empty slices that the clients' fifos reuse
}

// NewQueue returns an empty queue. The argument credit is a head start: a client that returns after
// a pause may be served requests of that total cost before it has to wait for the others.
func NewQueue[T any](credit int64) *Queue[T] {
	root := &flow[T]{credit: &headStart{current: uint64(credit), most: uint64(credit)}, now: uint64(credit)}
	return &Queue[T]{root: root, users: map[Key]*flow[T]{}, addresses: map[Key]*flow[T]{}, clients: map[Key]*flow[T]{}}
}

// ServeRuns lets a busy client be served requests of about this cost in a row, which is faster than
// changing clients after each. The cost must be a power of two. Call it before the first Push.
func (q *Queue[T]) ServeRuns(cost uint64) { q.root.blur = cost - 1 }

// LimitCredit changes the head start, also for clients that wait. It never exceeds that
// of NewQueue.
func (q *Queue[T]) LimitCredit(credit int64) {
	q.root.credit.current = min(uint64(credit), q.root.credit.most)
}

// Costs returns the cost of a client's first waiting request, and that of all of them.
func (q *Queue[T]) Costs(key Key) (first, all int64) {
	f := q.clients[key]
	if f == nil || f.requests.len() == 0 {
		return 0, 0
	}
	return f.requests.front().cost, f.requests.cost
}

// Len returns the number of waiting requests.
func (q *Queue[T]) Len() int { return q.count }

// Push adds a request.
func (q *Queue[T]) Push(key Key, value T, cost int64) {
	f := q.client(key)
	f.requests.push(request[T]{value, cost})
	q.count++
	f.enqueue()
}

// Spread places an idle client's next request one step after the last request that was spread, and
// so those of its idle address and user. Otherwise each client of a crowd would have its own head
// start, and the whole crowd would go before any client that was served lately.
func (q *Queue[T]) Spread(key Key, step int64) {
	for f := q.client(key); f.parent != nil && !f.waiting(); f = f.parent {
		f.finish = max(f.finish, f.parent.spread)
		f.parent.spread = max(f.parent.spread, f.parent.now) + uint64(step)
	}
}

// Front returns the next request, or nil, and its cost. The pointer is valid until the
// queue changes.
func (q *Queue[T]) Front() (value *T, cost int64) {
	if q.count == 0 {
		return nil, 0
	}
	r := q.root.leaf().requests.front()
	return &r.value, r.cost
}

// FrontKey returns the client of the next request. There must be one.
func (q *Queue[T]) FrontKey() Key { return q.root.leaf().key }

// Pop removes the next request. There must be one.
func (q *Queue[T]) Pop() {
	f := q.advance()
	cost := f.requests.front().cost
	f.requests.pop()
	q.count--
	f.served(uint64(cost))
}

// Serve charges cost to the client of the next request. The request stays in the queue, which must
// not be empty.
func (q *Queue[T]) Serve(cost int64) { q.advance().served(uint64(cost)) }

// advance returns the client to serve next, and advances the virtual time to the start of
// its request.
func (q *Queue[T]) advance() *flow[T] {
	f := q.root.leaf()
	for up := f; up.parent != nil; up = up.parent {
		up.parent.now = max(up.parent.now, up.start)
	}
	return f
}

// Ahead reports whether a request of this client would be served next if it were pushed now.
func (q *Queue[T]) Ahead(key Key) bool {
	if q.count == 0 {
		return true
	}
	parent := q.root
	for _, f := range [...]*flow[T]{q.users[key.user()], q.addresses[key.address()]} {
		if f == nil || !f.waiting() {
			return parent.ahead(f)
		}
		if parent.heap[0] != f {
			return false
		}
		parent = f
	}
	client := q.clients[key]
	return (client == nil || !client.waiting()) && parent.ahead(client)
}

// Charge charges a client an extra cost that belongs to no waiting request. It has no effect while
// the queue is empty.
func (q *Queue[T]) Charge(key Key, cost int64) {
	if q.count > 0 {
		q.client(key).charge(uint64(cost))
	}
}

// Remove removes the client's last request that matches, without charging it; ok is false if there
// is none.
func (q *Queue[T]) Remove(key Key, matches func(*T) bool) (value T, ok bool) {
	f := q.clients[key]
	if f == nil {
		return value, false
	}
	value, ok = f.requests.remove(matches)
	if !ok {
		return value, false
	}
	q.removed(f)
	return value, true
}

// RemoveFirst removes the client's first request without charging it. There must be one.
func (q *Queue[T]) RemoveFirst(key Key) {
	f := q.clients[key]
	f.requests.pop()
	q.removed(f)
}

// removed updates the queue after a request of the client was removed.
func (q *Queue[T]) removed(f *flow[T]) {
	q.count--
	for f.parent != nil && f.empty() {
		f.parent.leave(f)
		f = f.parent
	}
}

// client returns the client's node in the scheduler's tree, and creates it if necessary.
func (q *Queue[T]) client(key Key) *flow[T] {
	if q.recent != nil && q.recent.key == key {
		return q.recent
	}
	f := q.clients[key]
	if f == nil {
		if len(q.clients) >= q.count+maxIdle {
			q.dropIdle()
		}
		f = q.root.child(q.users, key.user()).child(q.addresses, key.address()).child(q.clients, key)
		f.requests.spare = &q.spare
	}
	q.recent = f
	return f
}

// dropIdle forgets all clients without requests. It advances the virtual time (see flow) past
// their last requests, so that a forgotten client that returns is served no earlier than if it
// had been remembered.
func (q *Queue[T]) dropIdle() {
	for _, level := range [...]map[Key]*flow[T]{q.clients, q.addresses, q.users} {
		for key, f := range level {
			if !f.waiting() {
				f.beforeDrop()
				delete(level, key)
			}
		}
	}
	q.recent = nil
}
