package replica

import (
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// Kind is the kind of an Effect.
type Kind uint8

// Kinds of effects.
const (
	// Deliver: deliver Message to all matching subscriptions of local sessions, except shared ones,
	// in the order of the effects. Nobody gets a message that is Expired.
	Deliver Kind = iota + 1
	// Connected: Conn is now the connection of ClientID, and its CONNACK may be sent. Session is
	// the state of a persistent session, or nil for a local one.
	Connected
	// Superseded: a newer connection has taken over Conn's client ID. Conn's node closes it with
	// 0x8E [MQTT-3.1.4-3]. Its later transactions have no effect.
	Superseded
	// Ended: Conn has ended, and its later transactions have no effect. If its node still has the
	// connection, it closes it.
	Ended
	// Send: send Delivery on Conn, in the order of the effects. The client has a persistent
	// session, or was chosen from a shared subscription.
	Send
	// Overflow: a message at QoS 1 or 2 was refused because too many messages wait to be sent on
	// Conn. Conn's node closes it with 0x97, so that the client notices that messages are missing.
	Overflow
	// Subscribed: Codes has a reason code for each subscription of Conn's Subscribe.
	Subscribed
	// Unsubscribed: Codes has a reason code for each filter of Conn's Unsubscribe.
	Unsubscribed
	// Banned: Ban is active from now on. Connections that it matches are closed with 0x98, and new
	// ones are refused.
	Banned
	// Unbanned: Ban has expired or was lifted.
	Unbanned
	// Dismissed: an operator has ended Conn. Its node closes it with 0x98. Its later transactions
	// have no effect.
	Dismissed
	// Changed: KeyValue was set, or removed if its value is empty.
	Changed
	// Paused: more retained messages remain to be sent for the Subscribe or Replay. Conn's node
	// holds back later messages until it has fetched the remaining retained messages with
	// Replay commands.
	Paused
	// Continued: the Send effects that follow answer a Replay. The node sends them before the
	// messages that it has held back since Paused.
	Continued
	// Direct: Conn has published Message to a single client, on a $to/ topic. A Send follows if
	// that client is connected.
	Direct
	// Undeliverable: Conn has published Message to a client that does not exist. The publisher gets
	// reason code 0x10.
	Undeliverable
	// Assign: send Delivery, a message from a work queue, on Conn. The delivery has a Number even
	// at QoS 0, where it counts as acknowledged as soon as it is sent. Assign effects come after
	// all other effects.
	Assign
	// WillDropped: a DropWill has discarded the will of Conn. Its node may close it.
	WillDropped
	// PackedSends stands for many Send and Overflow effects, which Result.Unpack returns.
	PackedSends
	// PackedJobs is like PackedSends for Assign effects.
	PackedJobs
	// ShareForbidden: new rules of trust.toml have taken Conn out of a group or queue. Its node closes
	// it with 0x87, since MQTT has no other way to say so.
	ShareForbidden
)

// Effect is one consequence of a transaction. Every node computes the same effects in the same
// order: first the effects of timers that have expired by the transaction's consensus time, then
// those of a restart of the submitting node, and last those of the command itself. Effects of
// timers and restarts can occur whatever the transaction's outcome is.
//
// When a connection ends, its Superseded, Ended or Dismissed effect precedes the delivery of its
// will. A Deliver is followed by the Sends of the same message.
type Effect struct {
	Kind Kind

	// ByCluster says of a Deliver that it deletes an owned value. ClientID is then the owner, which
	// gets the message in spite of No Local.
	ByCluster bool
	// NeedsRoom says of a Replay's Paused that the next message waits for acknowledgements. It is
	// advice, and no part of the digest.
	NeedsRoom bool

	// Forbidden says of a Dismissed that new rules of trust.toml have ended the connection. Its node
	// closes it with 0x87. It is no part of the digest.
	Forbidden bool

	Number   uint32 // if Message is set, the number of Deliver effects before this one in the Result
	Conn     Conn   // the connection concerned; for Deliver, the publisher's connection, which may have ended
	ClientID string // client ID of Conn; Deliver needs it for the subscription option No Local
	User     string // Connect.User of Conn, for Deliver and for the start and end of a connection

	// For Deliver, Direct and Undeliverable; in a Deliver it may use borrowed memory
	// (see Machine.Lend).
	Message *Message

	Delivery *Delivery         // for Send and Assign
	Session  *Session          // for Connected
	Codes    []mqtt.ReasonCode // for Subscribed and Unsubscribed, in the command's order
	Ban      *BanEntry         // for Banned and Unbanned, which have no Conn
	KeyValue *KeyValue         // for Changed, which has no Conn
}

// Delivery is a message to be sent to one client. It is immutable.
type Delivery struct {
	Message *Message
	// Number counts the deliveries at QoS 1 and 2 of a session, from 0. In a persistent session the
	// packet identifier is 1 + Number mod 65,535, so that it does not depend on which node sends
	// the message. At QoS 0 it is meaningless.
	Number uint64
	Time   int64    // start of the message's expiry interval, on the clock of Result.Time
	IDs    []uint32 // subscription identifiers, ascending
	QoS    byte     // QoS to send it with
	Retain bool     // RETAIN flag to send it with
	Order  bool     // the client asked to get each message's position in the stream
	Sender bool     // the client asked to get each message's sender

	// Crowded says that the session uses the reserve, or much of its limit in bytes, so its node
	// should report acknowledgements at once. It is advice, and no part of the digest.
	Crowded bool

	// These are set only for a job whose worker has asked for details (QueueTerms.Details).
	DeadReason Failure // why the job became a dead letter; 0 if it is none, or that is not known
	Attempt    uint32  // the job's counted failures, plus 1

	// Name of the message's work queue, with topic.DeadSuffix for a dead letter; empty if there
	// is none.
	Queue string

	Position Position
}

// Session is the state of a persistent session when its client connects. It is immutable.
type Session struct {
	CreatedAt uint64 // index of the CONNECT that created the session; unique for the client ID
	Present   bool   // session present flag: the session existed before
	Reads     bool   // the session has subscriptions that read the history
	LostShare bool   // trust.toml has taken it out of a group or queue since the CONNECT before
	Next      uint64 // number of the session's next delivery
	// Offered is the lowest delivery number that no earlier connection can have sent. Unfinished
	// deliveries below it are sent again with DUP [MQTT-4.4.0-1].
	Offered uint64
	// Waiting is the number of unfinished deliveries. Machine.Window returns them.
	Waiting int
	// Paused lists the Subscribes that have retained messages left to send, oldest first.
	Paused []PausedReplay

	// These lists exist only below level.ShortResumes, where they are part of the digest.
	Unfinished []Unfinished // the unfinished deliveries, oldest first
	Unreleased []uint16     // the packet identifiers of the client's publishes that wait for PUBREL, ascending
}

// Unfinished is a delivery that is not finished.
type Unfinished struct {
	*Delivery
	Received bool // PUBREC was received, so PUBREL has to be sent instead of PUBLISH
	// Unchecked says that the node RecalledBy has supplied the message in a Recall, and is
	// another node or may have been replaced since. The client's node must find the same message
	// in its own history before it sends it.
	Unchecked bool
	// Restored says that this node belonged to a former cluster, whose history may be gone for good.
	// The message is then withheld only if the history contradicts it.
	Restored   bool
	RecalledBy int
}

// Outcome reports whether a transaction took effect, and if not, why. It is the same on all nodes.
type Outcome uint8

// Outcomes of a transaction. The command takes effect only if the outcome is Applied.
const (
	// Applied: the transaction took effect.
	Applied Outcome = iota + 1
	// Stale: the transaction is out of date. For example, its connection was superseded or has
	// ended, a Suspect names an earlier incarnation, or the value that a Put expects has changed.
	Stale
	// Full: the transaction would exceed one of Limits, or a share or quota. The client may be
	// answered with 0x97.
	Full
	// Invalid: the transaction has the expected Header.Number, but cannot be decoded or is
	// inconsistent. A correct node never submits such a transaction. If it is a node's first
	// transaction after a restart, the node's earlier connections end nevertheless.
	Invalid
	// Ignored: Header.Number is not the next number expected from the node. The expected number
	// does not change, so the node can submit the transaction again.
	Ignored
	// Repeated: the command is a duplicate, such as a QoS 2 Publish whose packet identifier still
	// waits for its Release (PUBREL). Such a Publish is acknowledged as if it had been applied.
	Repeated
	// Unknown: the target of a Release, Unban, Disconnect, Put or Suspect does not exist. PUBREL is
	// answered with PUBCOMP and 0x92.
	Unknown
	// Refused: a full work queue with the policy RefuseNew matches a Publish (work_refuse.go), or
	// the client ID of a Connect is bound to another user. See also DropWill.
	Refused
	// Unmet: a condition of a Publish does not hold.
	Unmet
	// Late: the command was ordered after its deadline (see Before).
	Late
	// Contested: a Connect has a rival, and the marks do not show that the rival began later. Its
	// node may submit it again with another Mark. See also Connect.WillRules.
	Contested
	// Outdated: a Connect has a rival that began later.
	Outdated
	// Forbidden: the rules of trust.toml do not let the node submit the command.
	Forbidden
	outcomeEnd
)

// Token lets a node recognise its own transactions in the results. It is never sent to other nodes.
type Token struct {
	Owner    any    // a pointer set by the submitter
	PacketID uint16 // the packet to acknowledge, if any
	Kind     uint8  // set by the submitter
}

// Result is the result of applying one transaction. The broker receives results in stream order.
type Result struct {
	Index   uint64 // index in the stream, from 1
	Time    int64  // consensus time minus long pauses of the cluster ("gaps", clock.go), ns since 1970
	Gaps    int64  // total length of the gaps: consensus time − Time
	Node    int    // the member or follower that submitted the transaction
	Header  Header // zero if it cannot be decoded, and for a CaughtUp or a StartFollower
	Outcome Outcome

	// Whether a Publish has set or cancelled a delayed message; if not 0, its own message is not
	// delivered now.
	Timer TimerChange

	// TooManyRecipients says why an atomic publish is Full. It is advice, and no part of the digest.
	TooManyRecipients bool

	// KeptID is set if a Publish waits for PUBREL from now on. It is no part of the digest either.
	KeptID KeptID

	Effects []Effect
	packed  *packedEffects // nil unless there are very many

	// Acknowledged messages that the transaction or its timers have dropped, in no
	// particular order.
	Drops []loss.Drop

	Claims []ClaimEvent // changes of claims, which take effect after the Effects
	Queues *QueueNews   // nil for most commands

	// For a Publish with Instructions that is Applied, Unmet, or Repeated because of its ID, and for
	// an atomic publish with a message that finds no room; otherwise nil.
	Answer *Answer

	// Collected is above 0 after a Part other than the last: so many bytes of its transaction
	// have arrived.
	Collected int
	// Own is true if this node submitted the transaction since it started. Token is then the token
	// that it was submitted with. Own results arrive once each, in the order of submission, and
	// never with the outcome Ignored. The state machine leaves both fields zero; package node sets
	// them. Of a command in pieces, fragments or parts, only the last result has the token.
	Own bool
	// NoParts is true after a Part that is Ignored because no earlier one is there, or no longer.
	NoParts bool
	Token   Token
	// Submitted is when the node submitted an Own command. It is set together with Token.
	Submitted time.Time

	Event  [8]byte // start of the ID of the event that carried the transaction
	InTree bool    // the transaction has a leaf in the stream's Merkle tree; always true from level.Receipts on
	salt   leaf.Salt
}
