// Package loss names the reasons for which FoxMQ drops a message that it has acknowledged, and
// counts such messages.
//
// Code that drops a message reports a [Drop], and the node's [Ledger] adds these up. Status, web
// pages, log and alerts all read the ledger. The node keeps it on its own disk (saved.go).
//
// Every node applies the same stream, so every node counts the drops of queues, persistent
// sessions, shared subscriptions and bridges. A drop on a connection is counted only by the node
// that has the connection. The counts of several nodes must therefore not be added up.
package loss

import "slices"

// Reason is why a message was dropped.
type Reason uint8

// The reasons. Their names are stable, their numbers are not.
const (
	QueueFull Reason = iota
	DeadLettersFull
	QueueExpired
	SessionFull
	GroupFull
	ClusterFull
	RetainedFull
	ClientSlow
	TooLarge
	PublishDenied
	UnsafeText
	RecipientChanged
	BridgeFull
	BridgeGap
	BridgeRefused
	HistoryGap
	ShareFull
	QuotaFull
	ShareRefused
	QuotaRefused
	MemoryFull
	MemoryRefused
	TimersFull
	BridgeRefusedFull
	HistoryForged

	MessageExpired
	SessionExpired
	SessionEnded
	RecipientAbsent
	ReadDenied
	ClientRefused
	QueueRemoved
	BridgeSkipped
	TimerDropped
	SessionEvicted
	QueueEvicted
	ConnectionReplaced
	BacklogEnded
	MessageErased
)

// Description explains a Reason to an operator.
type Description struct {
	Name    string // in JSON, metrics and logs
	Fault   bool   // no client or operator has caused the loss, so it is a warning; part of its problem's name
	Refusal bool   // the count is of refused requests; nothing was lost, since the clients got an error
	AtMost  bool   // the count is of stream indexes, not of messages, so it is only an upper bound
	Cause   string // a sentence that says what happened
	Remedy  string // a sentence that says how to prevent it
}

var descriptions = [...]Description{
	QueueFull: {
		Name: "queue_full", Fault: true, Cause: "A full queue dropped new messages.",
		Remedy: "Add workers, or use `foxmq queue set` with --max-messages, --max-bytes or --at-limit refuse.",
	},
	DeadLettersFull: {
		Name:   "dead_letters_full",
		Fault:  true,
		Cause:  "A queue had no room for more dead letters, and dropped messages that had failed.",
		Remedy: "Read the dead letters from $queue/NAME.dead, or discard them with `foxmq queue remove NAME.dead`.",
	},
	QueueExpired: {
		Name:   "queue_expired",
		Fault:  true,
		Cause:  "A queue had no subscriber for too long, and was removed with its messages.",
		Remedy: "Keep a worker subscribed, or use `foxmq queue set` with a longer --expiry.",
	},
	SessionFull: {
		Name:   "session_full",
		Fault:  true,
		Cause:  "A persistent session was full, and new messages for it were dropped.",
		Remedy: "Let the client acknowledge every message and connect more often, use `foxmq quota set USER --at-limit history`, or raise session_waiting or session_waiting_bytes under [limits] in foxmq.toml.",
	},
	GroupFull: {
		Name: "group_full", Fault: true, Cause: "A shared subscription had no subscriber that could take its messages.",
		Remedy: "Add subscribers, use a queue, or raise session_waiting or session_waiting_bytes under [limits] in foxmq.toml.",
	},
	ClusterFull: {
		Name:   "cluster_full",
		Fault:  true,
		Cause:  "All sessions and queues together were at the cluster's limit, and new messages were dropped.",
		Remedy: "Empty or remove the largest sessions and queues, use `foxmq quota set USER --at-limit history`, or raise waiting or waiting_bytes under [limits] in foxmq.toml.",
	},
	RetainedFull: {
		Name:   "retained_full",
		Fault:  true,
		Cause:  "Messages such as wills found no room to be retained, and any older values were deleted.",
		Remedy: "Delete retained messages, or raise retained or retained_bytes under [limits] in foxmq.toml.",
	},
	ClientSlow: {
		Name: "client_slow", Fault: true, Cause: "A client read too slowly, and messages queued for it were dropped.",
		Remedy: "Use a persistent session at QoS 1, or raise --max-queued-messages, --max-queued-bytes or --max-queued-bytes-total.",
	},
	TooLarge: {
		Name:   "too_large",
		Fault:  true,
		Cause:  "Messages exceeded a subscriber's Maximum Packet Size, and were not sent.",
		Remedy: "Raise the client's Maximum Packet Size, or publish smaller messages.",
	},
	PublishDenied: {
		Name:   "publish_denied",
		Fault:  true,
		Cause:  "A client or another broker sent forbidden or invalid messages, which were silently dropped.",
		Remedy: "Find the cause in the log, then permit the topics, raise --max-payload-size, or correct the sender.",
	},
	UnsafeText: {
		Name:   "unsafe_text",
		Fault:  true,
		Cause:  "Messages had a control character or non-character, and --strict-text kept them from a subscriber.",
		Remedy: "Set --strict-text on all nodes, and delete what `foxmq retained list --unsafe-text '#'` shows.",
	},
	RecipientChanged: {
		Name:   "recipient_changed",
		Fault:  true,
		Cause:  "Another user took over a client id, and the $to messages queued for that id were dropped.",
		Remedy: "Do not let different users connect with the same client id.",
	},
	BridgeFull: {
		Name:   "bridge_full",
		Fault:  true,
		AtMost: true,
		Cause:  "A bridge's backlog reached its limit, and the oldest messages were not sent.",
		Remedy: "Repair the remote system, raise the bridge's limit, or set at-limit = \"refuse\".",
	},
	BridgeGap: {
		Name:   "bridge_gap",
		Fault:  true,
		AtMost: true,
		Cause:  "A bridge had to send messages, or send them again, that no node had on its disk any more.",
		Remedy: "Keep enough disk space free, let bridges catch up before you replace or restore all nodes, " +
			"and use --keep-stream if the remote system can lose data.",
	},
	BridgeRefused: {
		Name:   "bridge_refused",
		Fault:  true,
		Cause:  "A bridge set aside messages that it could not deliver; they are deleted after 7 days.",
		Remedy: "Find the cause with `foxmq bridge refused list`, fix it, then run `foxmq bridge refused resend`.",
	},
	HistoryGap: {
		Name:   "history_gap",
		Fault:  true,
		AtMost: true,
		Cause:  "Messages were no longer in the history when a subscriber tried to read them.",
		Remedy: "Raise --keep-stream, keep enough disk space free, take the topics out of --keep-stream-except, or let the client read sooner.",
	},
	ShareFull: {
		Name:   "share_full",
		Fault:  true,
		Cause:  "A user's queued messages reached its share of the cluster's limit, and new ones were dropped.",
		Remedy: "Find the user with `foxmq quota list` and empty its sessions and queues, use `foxmq quota set USER --at-limit history`, or raise waiting or waiting_bytes under [limits] in foxmq.toml.",
	},
	QuotaFull: {
		Name: "quota_full", Fault: true, Cause: "A user had reached its quota, and new messages for it were dropped.",
		Remedy: "Let the user's clients read their queued messages, raise the quota with `foxmq quota set`, or set --at-limit history there; drop-oldest does not apply at a quota.",
	},
	ShareRefused: {
		Name:    "share_reached",
		Fault:   true,
		Refusal: true,
		Cause:   "Requests were refused because a user had reached its share of a limit.",
		Remedy:  "Check the usage with `foxmq quota list` and remove what is unused, or raise the limit; those of the cluster are under [limits] in foxmq.toml.",
	},
	QuotaRefused: {
		Name:    "quota_reached",
		Fault:   true,
		Refusal: true,
		Cause:   "Requests were refused because a user had reached its quota.",
		Remedy:  "Reduce the user's usage, or raise the quota with `foxmq quota set`.",
	},
	MemoryFull: {
		Name:   "memory_full",
		Fault:  true,
		Cause:  "The nodes had no memory or disk space for more waiting messages, and new ones were dropped.",
		Remedy: "Give the nodes more memory (--max-memory) or, with disk_reached, more disk space, or see what takes it with `foxmq limits`, and empty or remove that; for sessions, use `foxmq quota set USER --at-limit history`.",
	},
	MemoryRefused: {
		Name:    "memory_reached",
		Fault:   true,
		Refusal: true,
		Cause:   "Requests were refused because memory or disk space was running out.",
		Remedy:  "Give the nodes more memory (--max-memory) or, with disk_reached, more disk space, or see what takes it with `foxmq limits`, and empty or remove that.",
	},
	TimersFull: {
		Name:   "timers_full",
		Fault:  true,
		Cause:  "A will with a timer found no room among the waiting timers, and was dropped.",
		Remedy: "Cancel timers that are no longer needed, check the user with `foxmq quota list`, or raise timers or timer_bytes under [limits] in foxmq.toml.",
	},
	BridgeRefusedFull: {
		Name:   "bridge_refused_full",
		Fault:  true,
		Cause:  "A bridge had no room to set aside more invalid incoming messages, and dropped them.",
		Remedy: "Find the cause with `foxmq bridge refused list`, then resend or delete what is set aside.",
	},
	HistoryForged: {
		Name:   "history_forged",
		Fault:  true,
		Cause:  "Messages that were queued from the history had false contents, and were not sent.",
		Remedy: "Find the faulty member or backup in the log, replace it, and read the messages again with foxmq-from.",
	},

	MessageExpired: {
		Name:   "message_expired",
		Cause:  "Messages outlived their expiry or a bridge's max-age, or a half-full or clean bridge skipped them.",
		Remedy: "If they were still needed, lengthen that time (the publisher's, or `message-expiry`), or let subscribers read sooner. Give a bridge more room, or remove its keys `clean` and `queue-qos0`, which skip the messages of an outage.",
	},
	SessionExpired: {
		Name: "session_expired", Cause: "A persistent session expired while messages waited for it.",
		Remedy: "Connect with a longer Session Expiry Interval, up to --max-session-expiry.",
	},
	SessionEnded: {
		Name:   "session_ended",
		Cause:  "A connection ended, or a session was replaced or removed, while messages waited for it.",
		Remedy: "Subscribe at QoS 1 in a persistent session, or use a queue.",
	},
	BacklogEnded: {
		Name:   "backlog_ended",
		AtMost: true,
		Cause:  "A client unsubscribed, or its session ended, while messages waited for it in the history.",
		Remedy: "Keep a filter until its backlog has arrived, and connect without Clean Start and with a longer Session Expiry Interval, up to --max-session-expiry.",
	},
	RecipientAbsent: {
		Name: "recipient_absent", Cause: "Messages to $to were addressed to a client that was not connected.",
		Remedy: "Give the recipient a persistent session. MQTT 5 senders are told with reason code 0x10.",
	},
	ReadDenied: {
		Name:   "read_denied",
		Cause:  "Messages that were queued for a client were dropped because it may not read their topics.",
		Remedy: "Allow the user to read these topics, or subscribe only to topics that it may read.",
	},
	ClientRefused: {
		Name: "client_refused", Cause: "A subscriber answered messages with an error, and they were not sent again.",
		Remedy: "Use a queue, which retries failed messages and then keeps them as dead letters.",
	},
	QueueRemoved: {
		Name: "queue_removed", Cause: "An operator removed or purged a queue, or its dead letters.",
		Remedy: "Let the workers empty a queue before you remove it.",
	},
	BridgeSkipped: {
		Name:   "bridge_skipped",
		AtMost: true,
		Cause:  "An operator skipped a bridge's backlog, or removed the bridge or one of its filters.",
		Remedy: "Let the bridge catch up first; even then, a few are counted.",
	},
	ConnectionReplaced: {
		Name:   "connection_replaced",
		Cause:  "Unacknowledged messages waited in a node while their client connected again, and were dropped.",
		Remedy: "Publish at QoS 1, and send unacknowledged messages again on the next connection.",
	},
	TimerDropped: {
		Name:   "timer_dropped",
		Cause:  "Delayed messages were dropped: their publisher was banned.",
		Remedy: "Lift a ban before its client's timers are due.",
	},
	MessageErased: {
		Name:   "message_erased",
		Cause:  "An operator erased messages from the history while they waited there for a client or bridge.",
		Remedy: "If they were still needed, publish them again.",
	},
	SessionEvicted: {
		Name:   "session_evicted",
		Cause:  "A full session dropped its oldest messages to keep the newest, as an operator has chosen.",
		Remedy: "Connect the client more often, or raise session_waiting or session_waiting_bytes under [limits] in foxmq.toml.",
	},
	QueueEvicted: {
		Name:   "queue_evicted",
		Cause:  "A full queue dropped its oldest messages to keep the newest, as an operator has chosen.",
		Remedy: "Add workers, or use `foxmq queue set` with --max-messages or --max-bytes.",
	},
}

// Describe explains the reason.
func (r Reason) Describe() Description { return descriptions[r] }

// String returns the reason's name.
func (r Reason) String() string { return descriptions[r].Name }

// Reasons returns all reasons. Those with Description.Fault come first.
func Reasons() []Reason {
	all := make([]Reason, len(descriptions))
	for i := range all {
		all[i] = Reason(i)
	}
	return all
}

// Named returns the reason with that name. Ok is false for an unknown name, which a newer node
// may report.
func Named(name string) (r Reason, ok bool) {
	i := slices.IndexFunc(descriptions[:], func(d Description) bool { return d.Name == name })
	return Reason(max(i, 0)), i >= 0
}
