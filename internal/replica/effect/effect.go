// Package effect owns the output of the state machine: the [Result] of a transaction, with its
// [Outcome] and its effects, and the digest by which nodes compare results.
package effect

import (
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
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
	// Marked: the marks on a user have changed. KeyValue has the name, and the new marks.List.
	Marked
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

	Number   uint32       // if Message is set, the number of Deliver effects before this one in the Result
	Conn     command.Conn // the connection concerned; for Deliver, the publisher's connection, which may have ended
	ClientID string       // client ID of Conn; Deliver needs it for the subscription option No Local
	User     string       // Connect.User of Conn, for Deliver and for the start and end of a connection

	// For Deliver, Direct and Undeliverable; in a Deliver it may use borrowed memory
	// (see Machine.Lend).
	Message *command.Message

	Delivery *Delivery         // for Send and Assign
	Session  *Session          // for Connected
	Codes    []mqtt.ReasonCode // for Subscribed and Unsubscribed, in the command's order
	Ban      *BanEntry         // for Banned and Unbanned, which have no Conn
	KeyValue *KeyValue         // for Changed and Marked, which have no Conn
}
