package replica

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/util/container"
)

// BanKind is the property by which a ban identifies clients.
type BanKind uint8

// Kinds of bans.
const (
	BanClient  BanKind = iota + 1 // the client id
	BanUser                       // the user name
	BanAddress                    // the address that the client connects from, or a prefix of it
)

var banKinds = [256]string{BanClient: "client", BanUser: "user", BanAddress: "address"}

func (k BanKind) String() string { return banKinds[k] }

// ParseBanKind returns the kind with the given name, or 0 if there is none.
func ParseBanKind(name string) BanKind { return BanKind(max(0, slices.Index(banKinds[:], name))) }

// Maximum lengths of a ban's value and reason, in bytes.
const (
	MaxBanValue  = 1024
	MaxBanReason = 256
)

// BanTarget identifies the clients that a ban blocks. Each target has at most one ban.
type BanTarget struct {
	Kind  BanKind
	Value string // for BanAddress a masked netip.Prefix, such as 192.0.2.7/32
}

// ErrBanTarget and ErrBanReason are wrapped by the errors of NewBanTarget and CheckBanReason.
var (
	ErrBanTarget = errors.New("invalid ban target")
	ErrBanReason = errors.New("invalid ban reason")
)

// NewBanTarget returns a target in the canonical form that Ban and Unban require. For BanAddress,
// the value may be an address or a prefix.
func NewBanTarget(kind BanKind, value string) (BanTarget, error) {
	switch {
	case len(value) > MaxBanValue:
		return BanTarget{}, fmt.Errorf("%w: %d bytes are more than %d", ErrBanTarget, len(value), MaxBanValue)
	case kind == BanAddress:
		prefix, err := parsePrefix(value)
		return BanTarget{kind, prefix.String()}, err
	case kind != BanClient && kind != BanUser:
		return BanTarget{}, fmt.Errorf("%w: neither a client, a user nor an address", ErrBanTarget)
	case !validClientID([]byte(value)):
		return BanTarget{}, fmt.Errorf("%w: %q is empty or not valid text", ErrBanTarget, value)
	}
	return BanTarget{kind, value}, nil
}

func parsePrefix(s string) (netip.Prefix, error) {
	prefix, err := netip.ParsePrefix(s)
	if addr, notPrefix := netip.ParseAddr(s); notPrefix == nil && addr.Zone() == "" {
		addr = addr.Unmap()
		prefix, err = netip.PrefixFrom(addr, addr.BitLen()), nil
	}
	if err != nil || prefix.Addr().Is4In6() {
		return netip.Prefix{}, fmt.Errorf("%w: %q is not an address or a prefix", ErrBanTarget, s)
	}
	return prefix.Masked(), nil
}

// CheckBanReason returns an error if the text is too long, is not valid UTF-8 or contains
// control characters.
func CheckBanReason(reason string) error {
	switch {
	case len(reason) > MaxBanReason:
		return fmt.Errorf("%w: %d bytes are more than %d", ErrBanReason, len(reason), MaxBanReason)
	case !utf8.ValidString(reason):
		return fmt.Errorf("%w: not UTF-8", ErrBanReason)
	case strings.ContainsFunc(reason, unicode.IsControl):
		return fmt.Errorf("%w: it contains a control character", ErrBanReason)
	}
	return nil
}

// BanEntry is an active ban. It is immutable.
type BanEntry struct {
	BanTarget
	Until  int64 // when the ban expires, in ns on the same clock as Result.Time; MaxInt64 if it never does
	Reason string
	Node   int    // the member that submitted it
	Index  uint64 // index of the transaction that set the ban
}

// bans holds the active bans. The broker of each node enforces them for connections, because the
// state machine does not know the addresses of clients. The state machine enforces them for
// timers (ban_match.go).
type bans struct {
	changes  *changes
	byTarget map[BanTarget]*ban
	ending   container.Heap[*ban]  // bans that expire, the earliest first
	networks map[netip.Prefix]bool // the banned addresses
	aliases  map[string]bool       // hashes of the banned user names, see aliasOf
	bytes    int64                 // counted bytes
}

// ban is a ban in the state.
type ban struct {
	recordState
	*BanEntry
	heapPlace // in bans.ending; valid only if the ban expires
}

func (b *ban) ends() bool { return b.Until != math.MaxInt64 }

// Before implements container.Item.
func (b *ban) Before(other *ban) bool {
	return b.Until < other.Until || b.Until == other.Until && b.Index < other.Index
}

// put adds a ban, replacing an older one of the same target, and returns it.
func (all *bans) put(e *BanEntry) *ban {
	b := all.byTarget[e.BanTarget]
	if b == nil {
		b = &ban{}
		all.byTarget[e.BanTarget] = b
		all.index(e.BanTarget, true)
	} else {
		all.release(b)
	}

	all.bytes += e.counted()
	b.BanEntry = e
	if b.ends() {
		all.ending.Push(b)
	}
	all.changes.touch(b)
	return b
}

// release stops counting and timing a ban that is replaced or removed.
func (all *bans) release(b *ban) {
	all.bytes -= b.counted()
	if b.ends() {
		all.ending.Remove(b.heapIndex)
	}
}

func (all *bans) remove(b *ban) {
	all.release(b)
	delete(all.byTarget, b.BanTarget)
	all.index(b.BanTarget, false)
	all.changes.drop(b)
}

// first returns the ban that expires first, or nil if none does.
func (all *bans) first() *ban {
	if len(all.ending) == 0 {
		return nil
	}
	return all.ending[0]
}

func (c *Ban) apply(m *Machine, res *Result) Outcome {
	m.countRecheck()

	e := &BanEntry{BanTarget: c.Target, Until: math.MaxInt64, Reason: c.Reason, Node: res.Node, Index: m.index}
	if c.Seconds > 0 {
		e.Until = after(m.startFor(nil), c.Seconds)
	}
	if !m.roomForBan(e) {
		m.counts.BansRefused++
		return Full
	}

	m.bans.put(e)
	res.Effects = append(res.Effects, Effect{Kind: Banned, Ban: e})
	return Applied
}

func (m *Machine) roomForBan(e *BanEntry) bool {
	if old := m.bans.byTarget[e.BanTarget]; old != nil {
		return m.urgentFits(m.bans.bytes, e.counted()-old.counted())
	}
	return len(m.bans.byTarget) < m.limits.Bans && m.urgentFits(m.bans.bytes, e.counted())
}

func (c *Unban) apply(m *Machine, res *Result) Outcome {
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

// expireBans lifts the bans that have expired by the state machine's time, in the order of expiry.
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
