package command

import (
	"encoding/binary"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Never is the session expiry interval of a session that does not expire (MQTT 5,
// section 3.1.2.11.2).
const Never = 1<<32 - 1

// Connect is an accepted CONNECT. It supersedes a connection with the same client ID on any
// node [MQTT-3.1.4-3], unless it has a rival (replica/session_rival.go).
//
// The session is persistent if Expiry is above 0, or if Clean is false and the state has a session
// of that client ID whose expiry is above 0. Any other session is local: it ends with its
// connection, and its node keeps its ordinary subscriptions. For MQTT 3, a clean session has Clean
// set and Expiry 0, and any other session has the longest expiry that the broker grants.
//
// If the broker has sent CONNACK (without a session present) before the CONNECT is ordered, the
// Connect has Clean set and Expiry 0.
type Connect struct {
	Connection uint64 // number of the connection, not used before in this run of the node
	ClientID   string // never empty; the broker assigns one if the client did not
	User       string // the name with which the client logged in; only from level.UserNames on

	// The CONNECT is Refused if another user has a session with the client ID; only from
	// level.BoundClientIDs on.
	Bound bool

	Clean     bool     // discard an existing session of the client ID [MQTT-3.1.2-4]
	Expiry    uint32   // session expiry interval in seconds, as granted
	Will      *Message // nil without a will; its expiry counts from its publication
	WillDelay uint32   // seconds between the end of the connection and the will's publication; 0 without a will

	WillInstructions *Instructions // followed when the will is published; nil if there are none
	WillCheck        *WillCheck    // nil without a will, and below level.DeniedWills

	// WillRules names the rules that have permitted the will. If the user's have changed since, the
	// outcome is Contested. It is nil unless the will follows the rules of a cluster user.
	WillRules *RulesVersion

	// Mark keeps a late Connect from replacing a newer connection. It is nil for an assigned client
	// ID, and below level.LateConnects.
	Mark *Mark

	// Yields says that while the session is disconnected, the connected members of its shared
	// subscriptions take its deliveries at QoS 1. It is false below level.Yields.
	Yields bool
}

// BarredBy reports whether the CONNECT must be refused because its client ID is in use by a session
// of the given user. A session of an anonymous client never reserves its client ID, because then
// anybody could lock a user out.
func (c *Connect) BarredBy(user string) bool { return c.Bound && user != "" && user != c.User }

// MayBeDropped reports whether the CONNECT may be sent in fragments that hold a will. Its outcome is
// Stale if its member is declared dead between two of them.
func (c *Connect) MayBeDropped() bool {
	if c.Will == nil {
		return false
	}

	var scratch [LongestWhole]byte
	return len(c.Will.Payload) > LongestWhole || len(c.Append(scratch[:0])) > LongestWhole
}

// Cost returns the cost of the session after the CONNECT.
func (c *Connect) Cost() int {
	return SessionCost(c.ClientID, c.User, c.Will, c.WillInstructions) + c.WillCheck.Size()
}

// AwaitsVerdict reports whether the CONNECT may have to be submitted again. The node must then keep
// the connection's other commands until it knows the outcome.
func (c *Connect) AwaitsVerdict() bool {
	return c.ClientWaits() || c.WillRules != nil || c.MayBeDropped()
}

// ClientWaits reports whether the CONNECT has a mark that does not say that its client has left.
func (c *Connect) ClientWaits() bool { return c.Mark != nil && !c.Mark.Gone }

const kindConnect = 2

var connectRow = register(row{
	kinds:    kinds{kindConnect: read((*Decoder).connect)},
	price:    parsed,
	trust:    ForScopes,
	follower: yes,
	deadline: no,
})

func (*Connect) row() *row { return connectRow }

// ConnectionNumber implements OfConnection.
func (c *Connect) ConnectionNumber() uint64 { return c.Connection }

// The flags of a Connect's encoding.
const (
	connectClean = 1 << iota
	connectWill
	connectUser
	connectBound
	connectMark
	connectWillCheck
	connectWillRules
	connectYields
)

// Append implements Command.
func (c *Connect) Append(dst []byte) []byte {
	flags := codec.Bit(c.Clean, connectClean) |
		codec.Bit(c.Will != nil, connectWill) |
		codec.Bit(c.User != "", connectUser) |
		codec.Bit(c.Bound, connectBound) |
		codec.Bit(c.Mark != nil, connectMark) |
		codec.Bit(c.WillCheck != nil, connectWillCheck) |
		codec.Bit(c.WillRules != nil, connectWillRules) |
		codec.Bit(c.Yields, connectYields)

	dst = c.WillInstructions.AppendPrefix(dst)
	dst = appendHead(dst, kindConnect, c.Connection)
	dst = append(dst, flags)
	dst = codec.AppendString(dst, c.ClientID)
	dst = AppendUser(dst, c.User)
	dst = binary.AppendUvarint(dst, uint64(c.Expiry))
	dst = c.Mark.append(dst)
	dst = c.WillCheck.AppendTo(dst)
	dst = c.WillRules.append(dst)
	if c.Will == nil {
		return dst
	}

	dst = binary.AppendUvarint(dst, uint64(c.WillDelay))
	return c.Will.AppendTo(dst)
}

func (d *Decoder) connect() *Connect {
	c := &Connect{Connection: d.Connection()}
	flags := d.Byte()
	c.Clean = flags&connectClean != 0
	c.Bound = flags&connectBound != 0
	d.Check(!c.Bound || d.Level >= level.BoundClientIDs, "bound client IDs are not supported at this machine level")

	c.ClientID = string(d.ClientID())
	c.User = d.User(flags&connectUser != 0)
	c.Expiry = d.Uint32()
	if flags&connectMark != 0 {
		c.Mark = d.mark()
	}
	if flags&connectWillCheck != 0 {
		d.Check(flags&connectWill != 0, "a CONNECT without a will has a check for it")
		c.WillCheck = d.WillCheck()
	}
	if flags&connectWillRules != 0 {
		c.WillRules = d.rulesVersion()
	}
	if flags&connectYields != 0 {
		d.Require(level.Yields)
		c.Yields = true
	}

	if flags&connectWill != 0 {
		c.WillDelay = d.Uint32()
		c.Will = &Message{}
		d.Message(c.Will)
	}
	return c
}

// MarkSlack is how much later than another a mark must be to show that its connection began later.
const MarkSlack = 500 * time.Millisecond

// Mark tells how old a CONNECT is at most. It needs level.LateConnects.
type Mark struct {
	// Index is a transaction that was applied before the connection began, or before the node last
	// found it open.
	Index uint64
	// Time is a consensus time before the connection began, in ns.
	Time int64
	// Queued says that the connection may have waited long before the node accepted it. Connections
	// that are seconds apart can then have the same Time.
	Queued bool
	// Gone says that the client has left. If there is a rival, the connection becomes a visitor.
	Gone bool
}

// The flags of a Mark's encoding.
const (
	markQueued = 1 << iota
	markGone
	markEnd
)

// append appends nothing if the mark is nil.
func (k *Mark) append(dst []byte) []byte {
	if k == nil {
		return dst
	}
	dst = append(dst, codec.Bit(k.Queued, markQueued)|codec.Bit(k.Gone, markGone))
	return codec.AppendNumbers(dst, k.Index, uint64(k.Time))
}

func (d *Decoder) mark() *Mark {
	d.Require(level.LateConnects)

	flags := d.Flags(markEnd)
	k := &Mark{
		Queued: flags&markQueued != 0,
		Gone:   flags&markGone != 0,
		Index:  d.Uvarint(),
		Time:   int64(d.Uvarint()),
	}
	d.Check(k.Time >= 0, "the time of a mark is too large")
	return k
}

// SessionCost returns what long names and a will, which may be nil, count towards Limits.SessionBytes.
func SessionCost(client, user string, will *Message, in *Instructions) int {
	cost := max(0, len(client)-limit.FreeClientID) + max(0, len(user)-limit.FreeClientID) + in.Size()
	if will != nil {
		cost += will.Size()
	}
	return cost
}
