package replica

import (
	"math"

	"github.com/foxmq/foxmq/internal/util/container"
)

// bans holds the active bans. The brokers enforce them, because the machine knows neither users nor addresses.
type bans struct {
	changes  *changes
	byTarget map[BanTarget]*ban
	ending   container.Heap[*ban] // bans that expire, the earliest first
}

// ban is a ban in the state.
type ban struct {
	recordState
	*BanEntry
	heapIndex int // in bans.ending, if the ban expires
}

func (b *ban) ends() bool { return b.Until != math.MaxInt64 }

// Before implements queues.Item.
func (b *ban) Before(other *ban) bool {
	if b.Until != other.Until {
		return b.Until < other.Until
	}
	return b.Index < other.Index
}

// Moved implements queues.Item.
func (b *ban) Moved(index int) { b.heapIndex = index }

// put adds a ban, replacing an older one of the same target, and returns it.
func (s *bans) put(e *BanEntry) *ban {
	b := s.byTarget[e.BanTarget]
	if b == nil {
		b = &ban{}
		s.byTarget[e.BanTarget] = b
	} else if b.ends() {
		s.ending.Remove(b.heapIndex)
	}
	b.BanEntry = e
	if b.ends() {
		s.ending.Push(b)
	}
	s.changes.touch(b)
	return b
}

func (s *bans) remove(b *ban) {
	if b.ends() {
		s.ending.Remove(b.heapIndex)
	}
	delete(s.byTarget, b.BanTarget)
	s.changes.drop(b)
}

// first returns the ban that expires first, or nil if none does.
func (s *bans) first() *ban {
	if len(s.ending) == 0 {
		return nil
	}
	return s.ending[0]
}

func (m *Machine) ban(c *Ban, res *Result) Outcome {
	if m.bans.byTarget[c.Target] == nil && len(m.bans.byTarget) >= m.limits.Bans {
		m.counts.BansRefused++
		return Full
	}
	e := &BanEntry{BanTarget: c.Target, Until: math.MaxInt64, Reason: c.Reason, Node: res.Node, Index: m.index}
	if c.Seconds > 0 {
		e.Until = after(m.time, c.Seconds)
	}
	m.bans.put(e)
	res.Effects = append(res.Effects, Effect{Kind: Banned, Ban: e})
	return Applied
}

func (m *Machine) unban(c *Unban, res *Result) Outcome {
	b := m.bans.byTarget[c.Target]
	if b == nil {
		return Unknown
	}
	m.liftBan(b, res)
	return Applied
}

func (m *Machine) liftBan(b *ban, res *Result) {
	m.bans.remove(b)
	res.Effects = append(res.Effects, Effect{Kind: Unbanned, Ban: b.BanEntry})
}

// expireBans lifts the bans that have expired by the machine's time, in the order of expiry.
func (m *Machine) expireBans(res *Result) {
	for b := m.bans.first(); b != nil && b.Until <= m.time; b = m.bans.first() {
		m.liftBan(b, res)
	}
}

// Bans calls f for each active ban, in no particular order.
func (m *Machine) Bans(f func(*BanEntry)) {
	for _, b := range m.bans.byTarget {
		f(b.BanEntry)
	}
}
