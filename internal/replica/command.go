package replica

import (
	"encoding/binary"
	"math"

	"github.com/foxmq/foxmq/internal/replica/leaf"
)

// Conn identifies a client connection. It is unique in the cluster for all time: Number counts
// the connections of one run of a node, from 1, and Incarnation identifies the run. Number 0
// means no connection.
type Conn struct {
	Node        int
	Incarnation uint64
	Number      uint64
}

// Command is the content of a transaction: a pointer to one of the command types of this package.
// In the stream it follows a Header.
//
// A command refers to its connection by the number that the submitting node assigned. If that
// connection has ended, or a newer one has taken over its client ID, the command has no effect
// (outcome Stale). Exceptions: End.Closure, and late QoS 0 messages (publishOvertaken).
type Command interface {
	// Append appends the command's encoding, which starts with its kind.
	Append(dst []byte) []byte
}

// connectionCommand is a Command of a client's connection.
type connectionCommand interface{ connection() uint64 }

// Never is the session expiry interval of a session that does not expire (MQTT 5,
// section 3.1.2.11.2).
const Never = 1<<32 - 1

// Connect is an accepted CONNECT. It supersedes a connection with the same client ID on any
// node [MQTT-3.1.4-3], unless it has a rival (session_rival.go).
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
}

// End reports that a connection has ended. If a newer connection has already taken over the client
// ID, the will was published or discarded at the takeover. The outcome is then Stale, unless
// Closure applies to claims that the connection held.
//
// The will is published after its delay or when the session ends, whichever is first.
type End struct {
	Connection  uint64
	PublishWill bool // false after a DISCONNECT with reason code 0x00 [MQTT-3.14.4-3]
	HasExpiry   bool // DISCONNECT had a new session expiry interval

	// The new interval in seconds, as granted; valid only with HasExpiry. A local session
	// stays local.
	Expiry uint32

	HasUnsent bool   // Unsent is valid; only for a persistent session, or with Failed
	Unsent    uint64 // the connection has not sent any delivery with this number or a higher one

	// The client caused the end, which counts as a failed attempt for its work queue messages
	// (see failOldestJobs).
	Failed bool

	// The node caused the end, so a worker will probably be back (see keepJobs). It needs
	// level.KeptJobs.
	Interrupted bool

	Closure *Closure // nil unless the connection has asked for a claim
}

// Publish is a client's PUBLISH. With Message.Retain it sets the topic's retained message, or
// clears it if the payload is empty [MQTT-3.3.1-5] [MQTT-3.3.1-6].
type Publish struct {
	Connection uint64
	// PacketID is the packet identifier of a PUBLISH at QoS 2 in a persistent session, otherwise 0.
	// If it is used again before its Release, the Publish is Repeated: it is acknowledged like the
	// first, but has no effect. For local sessions, the node detects duplicates itself.
	PacketID uint16
	// Checksum is kept with the PacketID (session_checksum.go), unless either is 0. It needs
	// level.ReusedPacketIDs.
	Checksum uint32
	Link     Link
	Message  Message

	Instructions *Instructions // nil for an ordinary message

	// Arrived is a consensus time by which the node had the PUBLISH (publish_arrival.go), or 0. It
	// needs level.ArrivalTimes.
	Arrived int64
	// Expected is a time that consensus time would have reached by then without standstills, or 0.
	// It is at most Arrived.
	Expected int64
}

// Release is a PUBREL in a persistent session. The packet identifier may then be used for another
// message. The outcome is Unknown if no Publish had used it. PUBCOMP is sent in either case.
type Release struct {
	Connection uint64
	PacketID   uint16
}

// Subscribe creates or replaces subscriptions. For a local session each must be a shared
// subscription, a work queue or a claim, because the client's node keeps ordinary subscriptions
// itself. The effects are Subscribed, with a reason code for each subscription, then a Send for
// each retained message that the client receives, and then Paused if there are too many retained
// messages for one transaction.
type Subscribe struct {
	Connection    uint64
	ID            uint32         // subscription identifier of all the subscriptions; 0: none
	Subscriptions []Subscription // at least one
	Queues        *QueueTerms    // if set, filters that begin with $queue/ join work queues; must be nil if From is set

	// If set, new subscriptions read the history from this position and get no retained messages.
	From *Start

	Lease *Lease // if set, filters that begin with $foxmq/claim/ are claims; must be nil if From is set
}

// Subscription is a topic filter with its options. The filter of a shared subscription
// is $share/group/filter.
type Subscription struct {
	Filter            string
	QoS               byte // maximum QoS
	NoLocal           bool // not allowed for a shared subscription [MQTT-3.8.3-4]
	RetainAsPublished bool
	Order             bool // send each message with its Position; only from level.Positions on
	Sender            bool // send each message with its Sender; only from level.Senders on
	Snapshot          bool // gets no unordered messages; needs Order, RetainHandling 0 and level.Unordered
	RetainHandling    byte // 0: send retained messages; 1: only if the subscription is new; 2: do not
}

// Unsubscribe removes subscriptions and claims. The Unsubscribed effect has a reason code for each.
type Unsubscribe struct {
	Connection uint64
	Filters    []string // at least one
}

// Ack reports a client's acknowledgements by Delivery.Number. It covers deliveries to persistent
// sessions and from shared subscriptions and work queues. The lists are in ascending order. Numbers
// that are not in flight are ignored.
type Ack struct {
	Connection uint64
	// Received lists deliveries at QoS 2 for which PUBREC was received. PUBREL is sent when the Ack
	// is applied. From then on the message is never sent as a PUBLISH again.
	Received []uint64
	// Done lists finished deliveries: acknowledged by PUBACK or PUBCOMP, refused by the client
	// with a reason code of 0x80 or above, or not sent because they expired or are too large for
	// the client.
	Done []uint64
	// Refused lists the deliveries in Done that the client refused or that could not be sent. Work
	// queues take such messages back.
	Refused []uint64

	// Prompt tells the submitting node that the session may overflow if the Ack waits. It is not encoded.
	Prompt bool
}

// Ban blocks clients in the whole cluster. It is an operator's command and has no connection. It
// replaces an older ban of the target.
type Ban struct {
	Target  BanTarget
	Seconds uint32 // duration of the ban, counted from the command's consensus time; 0: permanent
	Reason  string // note for operators, see CheckBanReason
}

// Unban lifts the ban of a target. The outcome is Unknown if there is none.
type Unban struct {
	Target BanTarget
}

// Suspect reports that the submitter considers another member down, or with Withdraw that it no
// longer does. A suspicion ends with the next transaction or restart of the suspected member, and
// when the submitter itself restarts or is declared dead.
//
// If a supermajority of other members suspects a member, it is declared dead, and its
// connections end as if it had restarted. Its later transactions are valid, except those of the
// ended connections.
//
// The outcome is Stale if Incarnation is not the member's latest, and Unknown if the member has
// neither connections nor bridges, or there is no suspicion to withdraw.
//
// From level.Followers on, Member may be a follower's number. A follower can be suspected whenever
// it is started. Its transactions end no suspicion, and its death ends its incarnation.
type Suspect struct {
	Member      int
	Incarnation uint64 // the incarnation of the suspected member, see Header
	Withdraw    bool
}

// Tick has no effect of its own, but advances the consensus time. A node submits it when a timer
// of the state machine is due and no other transaction advances the time; see Machine.Deadline
// and Machine.Beat.
type Tick struct{}

func (c *Connect) connection() uint64     { return c.Connection }
func (e *End) connection() uint64         { return e.Connection }
func (p *Publish) connection() uint64     { return p.Connection }
func (r *Release) connection() uint64     { return r.Connection }
func (s *Subscribe) connection() uint64   { return s.Connection }
func (u *Unsubscribe) connection() uint64 { return u.Connection }
func (a *Ack) connection() uint64         { return a.Connection }

// Header precedes every command in the stream. Its numbers ensure that a transaction takes effect
// only once, and that a node's transactions take effect in the order of submission: the state
// machine accepts a node's transaction only if it is the next one of the node's latest incarnation
// (docs/reference/semantics.md, "The stream").
type Header struct {
	Incarnation uint64 // identifies a run of the submitting node; increases with every restart, from 1
	Number      uint64 // counts the transactions of that run, from 0
}

// MaxHeader is the maximum size of an encoded Header with the random bytes that may precede it (see
// AppendSalt), in bytes.
const MaxHeader = 1 + len(leaf.Salt{}) + 2*binary.MaxVarintLen64

// MaxCommand is the maximum size of an encoded command in bytes. It is enough for an MQTT packet of
// 16 MiB, and for a CONNECT with a client ID and a will of the maximum size.
const MaxCommand = 16<<20 + 256<<10

// MaxAcks is the maximum length of each list of an Ack. It is the number of packet identifiers.
const MaxAcks = 65_535

// MaxFilters is the maximum number of filters in a Subscribe or Unsubscribe, from level.Budgets on.
// It exceeds what one packet may carry, and what one session can hold.
const MaxFilters = 1 << 16

// MaxUser is the maximum length of Connect.User in bytes.
const MaxUser = math.MaxUint16
