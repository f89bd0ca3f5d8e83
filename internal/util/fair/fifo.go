package fair

import (
	"slices"
	"sync"
)

// An empty fifo keeps its slice if the capacity is at most keptRequests. A larger slice, up to
// spareRequests, is reused by other fifos.
const keptRequests, spareRequests = 16, 16 << 10

// request is a value that waits to be served, and the cost of serving it.
type request[T any] struct {
	value T
	cost  int64
}

// fifo holds the requests of one client. The zero value is empty.
type fifo[T any] struct {
	all   []request[T]
	spare *sync.Pool // large empty slices, shared by the fifos of a Queue; nil: they are not reused
	head  int        // index of the first request in all
	cost  int64      // of all requests
}

func (f *fifo[T]) len() int { return len(f.all) - f.head }

func (f *fifo[T]) front() *request[T] { return &f.all[f.head] }

func (f *fifo[T]) push(r request[T]) {
	if len(f.all) == cap(f.all) && f.head > len(f.all)/2 {
		f.all = slices.Delete(f.all, 0, f.head)
		f.head = 0
	}
	if f.all == nil && f.spare != nil {
		if all, ok := f.spare.Get().(*[]request[T]); ok {
			f.all = *all
		}
	}
	f.all = append(f.all, r)
	f.cost += r.cost
}

// pop removes the first request. There must be one.
func (f *fifo[T]) pop() {
	f.cost -= f.front().cost
	f.all[f.head] = request[T]{}
	f.head++
	f.recycle()
}

// remove removes the last request that matches; ok is false if there is none.
func (f *fifo[T]) remove(matches func(*T) bool) (value T, ok bool) {
	for at := len(f.all) - 1; at >= f.head; at-- {
		value = f.all[at].value
		if matches(&value) {
			f.cost -= f.all[at].cost
			f.all = slices.Delete(f.all, at, at+1)
			f.recycle()
			return value, true
		}
	}
	return *new(T), false
}

// recycle resets the fifo if it is empty, and releases its slice if that is large.
func (f *fifo[T]) recycle() {
	if f.len() > 0 {
		return
	}
	f.all, f.head = f.all[:0], 0
	if cap(f.all) > keptRequests {
		if f.spare != nil && cap(f.all) <= spareRequests {
			f.spare.Put(new(f.all))
		}
		f.all = nil
	}
}
