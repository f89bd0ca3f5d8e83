package broker

import (
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
)

// backlog holds what a client submits while the stream is full, except for publishes of clients that are not read
// meanwhile. The Receive Maximum limits the number of publishes, and await everything else. Reports always go through
// it. A submitter goroutine runs while the backlog is not empty.
//
// Concurrency: safe for use by many goroutines.
type backlog struct {
	client *client // submits what waits, one after the other

	mu      sync.Mutex
	change  sync.Cond   // on mu: there is less
	waiting []postponed // guarded by mu
	bytes   int         // of these; guarded by mu
}

// postponed is a command in a backlog.
type postponed struct {
	cmd      replica.Command
	token    replica.Token
	size     int
	deadline time.Time // of a publish; zero for everything else
}

func (b *backlog) init(c *client) {
	b.client = c
	b.change.L = &b.mu
}

// add puts a command into the backlog.
func (b *backlog) add(p postponed) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = append(b.waiting, p)
	b.resize(p.size)
	if len(b.waiting) == 1 {
		b.client.helpers.Go(b.run)
	}
}

// run is the submitter goroutine.
func (b *backlog) run() {
	for head := b.head(); ; {
		b.client.submitOne(head)
		var more bool
		if head, more = b.next(); !more {
			return
		}
	}
}

func (b *backlog) head() postponed {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.waiting[0]
}

// next drops the head and returns the next one.
func (b *backlog) next() (postponed, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.resize(-b.waiting[0].size)
	b.waiting[0] = postponed{}
	b.waiting = b.waiting[1:]
	b.change.Broadcast()
	if len(b.waiting) == 0 {
		b.waiting = nil
		return postponed{}, false
	}
	return b.waiting[0], true
}

// exceeds reports whether more than so many bytes wait, or, if that is 0, anything at all.
func (b *backlog) exceeds(bytes int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.over(bytes)
}

func (b *backlog) over(bytes int) bool { return b.bytes > bytes || bytes == 0 && len(b.waiting) > 0 }

// await blocks until the backlog does not exceed so many bytes.
func (b *backlog) await(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.over(bytes) {
		b.change.Wait()
	}
}
