package unordered

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// patience is the longest wait for the other nodes, after a subscription or a new list.
	patience = time.Second

	// A watcher is late after ownPatience. A member gives up sooner on the watchers of another node,
	// so that this node does not take the member itself for late.
	ownPatience     = patience * 9 / 10
	relayedPatience = patience * 6 / 10
)

// confirmation records which version of an interest its watchers know.
type confirmation struct {
	confirmed uint64      // by all watchers that are not late
	timer     *time.Timer // nil while nothing is awaited
	timed     uint64      // the version that must be confirmed before the timer fires
}

// waiters holds the callers that wait for the other nodes.
type waiters struct {
	queue  container.FIFO[waiter]
	absent map[int]struct{} // the nodes that have not announced their interest for the present list
	timer  *time.Timer      // ends the wait for them
}

type waiter struct {
	version uint64
	done    <-chan struct{}
	release context.CancelFunc
}

// Ready reports whether this node knows the subscriptions of the others. It is false for at most a
// second after the list has changed; messages should be ordered meanwhile.
func (m *Mesh) Ready() bool { return m.ready.Load() }

// Confirmation returns a channel that is closed when the other nodes know this node's present
// subscriptions, or after a second. It returns nil if they know them already.
func (m *Mesh) Confirmation() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isConfirmed(m.own.version) {
		return nil
	}

	ctx, release := context.WithTimeout(context.Background(), patience)
	m.waiters.queue.Push(waiter{m.own.version, ctx.Done(), release})
	return ctx.Done()
}

// AwaitConfirmed waits for the Confirmation, or until ctx ends.
func (m *Mesh) AwaitConfirmed(ctx context.Context) {
	if done := m.Confirmation(); done != nil {
		pace.Await(ctx, done)
	}
}

func (m *Mesh) isConfirmed(version uint64) bool { return m.Ready() && m.own.confirmed >= version }

func (m *Mesh) releaseWaiters() {
	for queue := &m.waiters.queue; queue.Len() > 0; queue.Pop() {
		w := queue.First()
		if !m.isConfirmed(w.version) && !pace.Closed(w.done) {
			return
		}
		w.release()
	}
}

// receiveConfirm notes that a watcher, and its own watchers, know a version of a node's interest.
func (m *Mesh) receiveConfirm(l *link, number int, version uint64) {
	w := l.watchers[number]
	if w == nil || version > w.sent || version <= w.confirmed {
		return
	}

	w.confirmed = version
	w.late = false
	m.settle(w.interest)
}

// settle updates which version of an interest is confirmed, and tells those that wait for it.
func (m *Mesh) settle(in *interest) {
	if version := in.knownToAll(); version > in.confirmed {
		in.confirmed = version
		if in.number == m.cfg.Self {
			m.releaseWaiters()
		} else if source := m.nodes[in.number].source; source != nil {
			source.tell(kindConfirm, in.number, version)
		}
	}

	if in.timer != nil && in.confirmed >= in.timed {
		in.timer.Stop()
		in.timer = nil
	}
	if in.timer == nil && in.confirmed < in.version {
		m.limitWait(in)
	}
}

// knownToAll returns the version that all awaited watchers have, if it is beyond the confirmed one.
func (in *interest) knownToAll() uint64 {
	version := in.version
	for w := range in.watchers {
		if !w.late {
			version = min(version, w.confirmed)
		}
		if version <= in.confirmed {
			break
		}
	}
	return version
}

// limitWait marks the watchers as late that do not confirm the present version in time.
func (m *Mesh) limitWait(in *interest) {
	wait := relayedPatience
	if in.number == m.cfg.Self {
		wait = ownPatience
	}

	in.timed = in.version
	m.after(&in.timer, wait, func() {
		for w := range in.watchers {
			w.late = w.late || w.confirmed < in.timed
		}
		m.settle(in)
	})
}

// after stores a timer that calls f with the lock held, unless it was cleared or replaced before.
func (m *Mesh) after(stored **time.Timer, wait time.Duration, f func()) {
	var timer *time.Timer
	timer = time.AfterFunc(wait, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if *stored == timer {
			*stored = nil
			f()
		}
	})
	*stored = timer
}

// resetVersions prepares for a new incarnation of the node, which counts from the start.
func (in *interest) resetVersions() {
	in.version = 0
	in.confirmation = confirmation{}
	for w := range in.watchers {
		w.sent = 0
		w.confirmed = 0
	}
}

// awaitNodes makes the mesh not Ready until the living nodes have announced for the new list.
func (m *Mesh) awaitNodes() {
	m.waiters.absent = map[int]struct{}{}
	for _, number := range m.livingPeers() {
		if n := m.nodes[number]; n == nil || !n.complete || n.list != m.own.list {
			m.waiters.absent[number] = struct{}{}
		}
	}

	if len(m.waiters.absent) == 0 || m.own.list == digestOf(nil) {
		m.setReady()
		return
	}
	m.ready.Store(false)
	m.after(&m.waiters.timer, ownPatience, m.setReady)
}

// heardFrom is called when a node's interest is complete.
func (m *Mesh) heardFrom(n *node) {
	if m.Ready() || n.list != m.own.list {
		return
	}

	delete(m.waiters.absent, n.number)
	if len(m.waiters.absent) == 0 {
		m.setReady()
	}
}

func (m *Mesh) setReady() {
	m.waiters.timer = nil
	m.ready.Store(true)
	m.releaseWaiters()
}
