package unordered

import (
	"errors"
	"sync/atomic"
	"time"
)

// While a process is frozen, messages grow old in its sockets. They carry no time, so the mesh notices
// the freeze itself: by a gap between the ticks of Run.
const (
	// frozenAfter is a tick more than the silence after which other nodes end their links anyway.
	frozenAfter = 6 * time.Second
	// thawTime is how long a thawed node takes its clients' messages for old.
	thawTime = time.Second
)

var errFrozen = errors.New("this node was frozen, so the messages that wait on the bypass are old")

// pulse notices freezes. Its times are those of Mesh.now, or 0 for none. It is safe for concurrent use.
type pulse struct{ deadline, thawed atomic.Int64 }

func (p *pulse) beat(now time.Duration) {
	p.thawed.Store(int64(p.lastThaw(now)))
	p.deadline.Store(int64(now + frozenAfter))
}

func (p *pulse) stop() { p.deadline.Store(0) }

// lastThaw does not depend on Run being the first goroutine to wake.
func (p *pulse) lastThaw(now time.Duration) time.Duration {
	if deadline := p.deadline.Load(); deadline != 0 && int64(now) > deadline {
		return now
	}
	return time.Duration(p.thawed.Load())
}

func (l *link) wasFrozen() bool { return l.mesh.pulse.lastThaw(l.mesh.now()) > l.opened }

// DropIfOld reports whether a client's message must be dropped because this node has just thawed, and
// counts it.
func (m *Mesh) DropIfOld() bool {
	now := m.now()
	if thawed := m.pulse.lastThaw(now); thawed == 0 || now > thawed+thawTime {
		return false
	}

	m.counters.stale.Add(1)
	return true
}
