package replica

import (
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// size returns an upper bound on the bytes that the Timer takes, encoded or in memory. The receiver
// may be nil.
func (t *Timer) size() int {
	if t == nil {
		return 0
	}
	return timerOverhead + len(t.Name)
}

func (t *Timer) append(dst []byte) []byte {
	dst = appendString(append(dst, bit(t.Cancel, 1)), t.Name)
	return appendAddress(appendNumbers(dst, uint64(t.Delay)), t.Address)
}

func (d *decoder) timer() *Timer {
	t := &Timer{
		Cancel:  d.flags(2) != 0,
		Name:    string(d.Block(MaxTimerName)),
		Delay:   time.Duration(d.AtMost(uint64(MaxDelay))),
		Address: d.address(),
	}
	d.check(!t.Cancel || t.Name != "", "the timer to cancel has no name")
	return t
}

func appendAddress(dst []byte, a netip.Addr) []byte { return appendString(dst, string(a.AsSlice())) }

func (d *decoder) address() netip.Addr {
	b := d.Block(16)
	a, ok := netip.AddrFromSlice(b)
	d.check(ok || len(b) == 0, "a timer's IP address is neither 4 nor 16 bytes long")
	return a
}

// Append implements Command.
func (c *CancelTimer) Append(dst []byte) []byte { return appendHead(dst, kindCancelTimer, c.ID) }

func (d *decoder) cancelTimer() *CancelTimer {
	d.require(level.Timers)
	return &CancelTimer{ID: d.Uvarint()}
}

func (*timerState) appendKey(dst []byte) []byte { return append(dst, recordTimers) }

func (s *timerState) appendValue(dst []byte) []byte {
	return append(appendNumbers(dst, s.lastID, uint64(s.heldUntil), uint64(s.busyUntil)), bit(s.behind, 1))
}

func (l *loader) timers() record {
	s := &l.machine.timers.timerState
	s.lastID = l.Uvarint()
	s.heldUntil = l.time()
	s.busyUntil = l.time()
	s.behind = l.flags(2) != 0
	l.check(l.machine.level >= level.Timers && s.lastID > 0, "timers")
	return s
}

// appendKey spreads consecutive timers over 32 ranges of keys. The store keeps all new records
// between two old keys in one array, and growing a very long one holds up the garbage collector,
// and with it all clients.
func (t *delayed) appendKey(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(append(dst, recordTimer, byte(t.id%32)), t.id)
}

func (t *delayed) appendValue(dst []byte) []byte {
	dst = appendNumbers(t.line.append(dst), t.id, uint64(t.at), uint64(t.turn), uint64(t.node))
	return t.message.append(appendAddress(appendString(dst, t.name), t.address))
}

func (l *loader) timer() record {
	m := l.machine
	all, space := &m.timers, l.namespace()
	t := &delayed{
		id:      l.Uvarint(),
		at:      l.time(),
		turn:    l.time(),
		node:    l.node(),
		name:    string(l.Block(MaxTimerName)),
		address: l.address(),
		message: l.newMessage(),
	}
	l.check(t.id > 0 && t.id <= all.lastID && t.message.Sender != nil && all.byName[timerKey{space, t.name}] == nil,
		"unexpected timer")
	if !l.check(len(all.byID) < m.limits.Timers && all.bytes+t.size() <= m.limits.TimerBytes, "too many timers") {
		return nil
	}
	m.addTimer(space, t)
	return t
}
