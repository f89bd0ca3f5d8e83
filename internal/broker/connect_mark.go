package broker

import (
	"context"
	"math"
	"net"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// The system completes connections even while the process is frozen, and a thawed node may catch up
// before it accepts them. So what the node knows at Accept says nothing about a connection's age.
// Instead, each listener has a mark: a moment before all connections in its queue began.
//
// After a freeze, that moment is long before the newest of them, which would then yield to its own
// client's earlier connections. So the transport is asked when each one began.

const (
	// markEvery is how often the marks advance. It must be well below command.MarkSlack.
	markEvery = command.MarkSlack / 2
	// longQueued is the age of a mark from which a listener counts as having stood still.
	longQueued = int64(command.MarkSlack + markEvery)
	// thawTime is how long a thawed node gets to pick up the connections that have waited for it.
	thawTime = 100 * time.Millisecond
)

// mark is a moment in the life of this node. The zero value is the broker's start.
type mark struct {
	index uint64 // the last transaction that was applied
	at    int64  // a value of Broker.elapsed
}

func (b *Broker) markNow() mark { return mark{index: b.lastIndex.Load(), at: b.elapsed()} }

// markedListener is a listener with its mark. It is safe for concurrent use.
type markedListener struct {
	net.Listener

	mu      sync.Mutex // guards the fields below
	current mark
	next    mark // becomes current when the connections that were queued then have been accepted
	ahead   int  // how many of those are left; 0 if there is no next mark
}

// take returns the mark for a connection that has just been accepted.
func (l *markedListener) take() mark {
	l.mu.Lock()
	defer l.mu.Unlock()

	taken := l.current
	if l.ahead == 1 {
		l.current = l.next
	}
	l.ahead = max(0, l.ahead-1)
	return taken
}

// advance offers a new mark. A queue whose length is unknown counts as empty.
func (l *markedListener) advance(now mark) {
	queued, _ := socket.Queued(l.Listener)

	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case queued == 0:
		l.current = now
		l.ahead = 0
	case l.ahead == 0:
		l.next = now
		l.ahead = queued + 1 // one more may have left the queue, and not taken its mark yet
	}
}

// advanceMarks keeps the listeners' marks recent until ctx ends.
func (b *Broker) advanceMarks(ctx context.Context, listeners []*markedListener) {
	var last mark
	for wait := time.Duration(0); pace.Sleep(ctx, wait); {
		now := b.markNow()
		thawed := now.at-last.at > int64(command.MarkSlack)
		last = now

		// Old connections may be between the system's queue and Accept, where nobody counts them.
		if thawed {
			wait = thawTime
			continue
		}

		for _, l := range listeners {
			l.advance(now)
		}
		wait = pace.Next(markEvery)
	}
}

// date finds out when a new connection began, unless its mark is recent enough to tell.
func (h *handshake) date(conn net.Conn) {
	if h.client.since-h.mark.at <= int64(markEvery) {
		return
	}

	began := socket.Began(conn)
	if began.IsZero() {
		return
	}
	if elapsed, ok := h.client.broker.stopwatch.At(began); ok {
		h.began = int64(elapsed)
	}
}

// wasQueued reports whether the connection may have waited long before it was accepted.
func (h *handshake) wasQueued() bool { return h.mark.isLongBefore(h.client.since) }

func (k mark) isLongBefore(accepted int64) bool { return accepted-k.at > longQueued }

// markOf returns the connection's mark for its CONNECT.
func (h *handshake) markOf(a *admission) *command.Mark {
	at, known := h.client.broker.streamTime(max(a.mark.at, a.began))
	if !known { // a lone node that has ordered nothing yet
		at = math.MaxInt64 // the state machine takes its own time instead
	}
	return &command.Mark{Index: a.mark.index, Time: max(0, at), Queued: a.mark.isLongBefore(h.client.since)}
}
