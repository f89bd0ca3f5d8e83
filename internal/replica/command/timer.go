package command

import (
	"net/netip"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/codec"
)

const (
	// MaxDelay is the longest time that a message may wait: ten years.
	MaxDelay = 3653 * 24 * time.Hour
	// MaxTimerName is the maximum length of a timer's name in bytes.
	MaxTimerName = 256
)

// Timer is the instruction to publish a message later, or to cancel such a message.
type Timer struct {
	// Replaces the waiting timer of this name in the publisher's namespace; may be empty unless
	// Cancel is set.
	Name string

	Cancel  bool // the named timer is removed, and the message is discarded; Delay and Address are ignored
	Delay   time.Duration
	Address netip.Addr // of the publisher, for bans; zero if it has none

	// At is the time of day that the node has turned into Delay, in ns since 1970, or 0 for a plain
	// delay. It needs level.TimesOfDay, and is at most MaxTime.
	At int64

	// NormalUser is the Unicode normal form of the publisher's user name, for bans; "" if that is
	// the session's own spelling. The node supplies it, because Unicode's tables differ between
	// programs. It needs level.NormalNames, and has at most MaxBanValue bytes.
	NormalUser string
}

// size returns an upper bound on the bytes that the Timer takes, encoded or in memory. The receiver
// may be nil.
func (t *Timer) size() int {
	if t == nil {
		return 0
	}
	return limit.TimerOverhead + len(t.Name) + len(t.NormalUser)
}

// The flags of a Timer's encoding.
const (
	timerCancel = 1 << iota
	timerNormalUser
	timerAt
	timerEnd
)

func (t *Timer) append(dst []byte) []byte {
	flags := codec.Bit(t.Cancel, timerCancel) |
		codec.Bit(t.NormalUser != "", timerNormalUser) |
		codec.Bit(t.At != 0, timerAt)

	dst = append(dst, flags)
	dst = codec.AppendString(dst, t.Name)
	dst = codec.AppendNumbers(dst, uint64(t.Delay))
	dst = AppendAddress(dst, t.Address)
	if t.At != 0 {
		dst = codec.AppendNumbers(dst, uint64(t.At))
	}
	return AppendUser(dst, t.NormalUser)
}

// AppendAddress appends an IP address, which may be zero.
func AppendAddress(dst []byte, a netip.Addr) []byte {
	return codec.AppendString(dst, string(a.AsSlice()))
}

func (d *Decoder) timer() *Timer {
	flags := d.Flags(timerEnd)
	t := &Timer{
		Cancel:  flags&timerCancel != 0,
		Name:    string(d.Block(MaxTimerName)),
		Delay:   time.Duration(d.AtMost(uint64(MaxDelay))),
		Address: d.Address(),
	}
	if flags&timerAt != 0 {
		t.At = d.TimeOfDay()
	}
	if flags&timerNormalUser != 0 {
		t.NormalUser = d.NormalUser()
	}

	d.Check(!t.Cancel || t.Name != "", "the timer to cancel has no name")
	return t
}

// TimeOfDay reads a Timer.At that is not 0.
func (d *Decoder) TimeOfDay() int64 {
	d.Require(level.TimesOfDay)
	at := int64(d.AtMost(MaxTime))
	d.Check(at > 0, "a timer's time of day is 0")
	return at
}

// Address reads what AppendAddress wrote.
func (d *Decoder) Address() netip.Addr {
	b := d.Block(16)
	a, ok := netip.AddrFromSlice(b)
	d.Check(ok || len(b) == 0, "a timer's IP address is neither 4 nor 16 bytes long")
	return a
}

// NormalUser reads a Timer.NormalUser that is not empty.
func (d *Decoder) NormalUser() string {
	d.Require(level.NormalNames)

	name := d.Block(MaxBanValue)
	d.Check(len(name) > 0, "the normal name of a timer's user is empty")
	return string(name)
}

// CancelTimer removes a timer of any user. It is an operator's command. The outcome is Unknown if
// no such timer waits.
type CancelTimer struct {
	ID uint64 // see timers.View

	// WillOf, if not empty, is a disconnected client whose delayed will would set the timer. That
	// will is discarded. ID is then OwnerView.Connect, so that the will of a later connection
	// stays. It needs level.CancelledWills.
	WillOf string
}

const kindCancelTimer = 31

var cancelTimerRow = register(row{
	kinds:    kinds{kindCancelTimer: read((*Decoder).cancelTimer)},
	price:    parsed,
	trust:    ForAdministrators,
	follower: no,
	deadline: yes,
})

func (*CancelTimer) row() *row { return cancelTimerRow }

// Append implements Command.
func (c *CancelTimer) Append(dst []byte) []byte {
	dst = appendHead(dst, kindCancelTimer, c.ID)
	if c.WillOf != "" {
		dst = codec.AppendString(dst, c.WillOf)
	}
	return dst
}

func (d *Decoder) cancelTimer() *CancelTimer {
	d.Require(level.Timers)

	c := &CancelTimer{ID: d.Uvarint()}
	if d.More() {
		d.Require(level.CancelledWills)
		c.WillOf = string(d.ClientID())
	}
	return c
}
