package replica

import "github.com/foxmq/foxmq/internal/cluster/level"

// Limits bounds the state machine's state. All nodes must have the same limits, or their states
// would differ, so the members vote on them (limits_vote.go). Exceeding a limit causes the outcome
// Full, reason code 0x97 for a subscription, or an Overflow effect for a delivery.
type Limits struct {
	Connections   int   // live connections of one node
	Retained      int   // number of retained messages
	RetainedBytes int64 // total size of retained messages, including the publisher's client ID and messageOverhead

	Sessions             int   // number of persistent sessions
	SessionBytes         int64 // total size of all sessions and connections, see session.cost
	SessionSubscriptions int   // subscriptions of one session
	SubscriptionBytes    int64 // total size of all subscriptions, see SubscriptionCost

	// Queue and QueueBytes bound the unfinished deliveries of one session. The size of a delivery
	// includes the message, messageOverhead, 4 bytes for each subscription identifier, and the name
	// of the shared subscription. Retained messages that are sent to new subscriptions do not
	// count. But once the number of such messages reaches Queue, in the session's queue or in one
	// Subscribe, further subscriptions that request retained messages are refused.
	Queue      int
	QueueBytes int64
	// Queued and QueuedBytes bound the unfinished deliveries of all sessions. A message counts only
	// once here, however many sessions wait for it. Each delivery adds its subscription
	// identifiers, the name of its shared subscription, and deliveryOverhead.
	Queued      int
	QueuedBytes int64

	// Maximum number of retained messages that one transaction sends to new subscriptions, from
	// level.Blocks on.
	Replay int

	WorkQueues int // number of work queues; their messages count towards Queued and QueuedBytes

	Bans int

	OnceIDs int // deduplication IDs (foxmq-once) that are remembered, each for OnceWindow

	Claims int // claims that connections hold or wait for; one connection may have up to SessionSubscriptions

	Timers     int   // number of delayed messages
	TimerBytes int64 // their total size, including names, messageOverhead and timerOverhead

	// Entries and EntryBytes bound the number of entries, and the total size of their keys and
	// values. From level.CheckedEntries on they count only users, and each member may also store
	// Entries erasures.
	Entries    int
	EntryBytes int64
}

// DefaultLimits are the limits with which every production cluster begins.
var DefaultLimits = Limits{
	Connections:          1 << 20,
	Retained:             1 << 20,
	RetainedBytes:        1 << 30,
	Sessions:             1 << 20,
	SessionBytes:         1 << 30,
	SessionSubscriptions: 10_000,
	SubscriptionBytes:    1 << 30,
	Queue:                1 << 16,
	QueueBytes:           32 << 20,
	Queued:               1 << 24,
	QueuedBytes:          1 << 30,
	Replay:               1024,
	WorkQueues:           10_000,
	Bans:                 10_000,
	OnceIDs:              1 << 21,
	Claims:               1 << 20,
	Timers:               1 << 20,
	TimerBytes:           1 << 30,
	Entries:              1 << 20,
	EntryBytes:           256 << 20,
}

// within reports whether a limit allows its use to change by an amount. Only growth is refused, since
// the limit may have been lowered below its use.
func within[N int | int64](limit, used N, more int) bool { return more <= 0 || used+N(more) <= limit }

// messageOverhead is added to the size of each message, in bytes, for the memory that its
// bookkeeping takes.
const messageOverhead = 256

// deliveryOverhead is the memory that an unfinished delivery takes, in bytes. It includes the
// tracking of its expiry, and the extra memory that the garbage collector needs.
const deliveryOverhead = 96

// overhead returns the bytes that each delivery adds to Limits.QueuedBytes at the current level.
func (m *Machine) overhead() int { return oneIf(m.level >= level.Blocks) * deliveryOverhead }

// freeClientID is the length up to which a client ID or user name does not count towards
// Limits.SessionBytes. Limits.Sessions already bounds the memory that such short names take.
const freeClientID = 256

// cost returns the size of the session that counts towards Limits.SessionBytes: its will, and the
// bytes of its client ID and user name beyond freeClientID.
func (s *session) cost() int {
	return sessionCost(s.client, s.user, s.will, s.willInstructions) + s.willCheck().size()
}

// cost returns the cost of the session after the CONNECT.
func (c *Connect) cost() int {
	return sessionCost(c.ClientID, c.User, c.Will, c.WillInstructions) + c.WillCheck.size()
}

func sessionCost(client, user string, will *Message, in *Instructions) int {
	cost := max(0, len(client)-freeClientID) + max(0, len(user)-freeClientID) + in.Size()
	if will != nil {
		cost += will.size()
	}
	return cost
}

// Counts has the current size of the state. Its counters of events, such as refusals, start when
// this node creates the state machine.
type Counts struct {
	Connections   int   `json:"connections"`
	Retained      int   `json:"retained"`
	RetainedBytes int64 `json:"retained_bytes"`
	Sessions      int   `json:"sessions"`      // persistent sessions
	SessionBytes  int64 `json:"session_bytes"` // size of wills, long client IDs and long user names
	Subscriptions int   `json:"subscriptions"` // subscriptions of persistent sessions, and shared subscriptions
	Groups        int   `json:"groups"`        // shared subscriptions, however many members each has
	Queued        int   `json:"queued"`        // unfinished deliveries at QoS 1 and 2
	QueuedBytes   int64 `json:"queued_bytes"`  // size of those deliveries and their messages
	Bans          int   `json:"bans"`          // active bans
	Entries       int   `json:"entries"`       // key-value entries, such as users of the cluster
	EntryBytes    int   `json:"entry_bytes"`   // size of their keys and values

	// From level.CheckedEntries on, these entries are not users, and take no room from them.
	PermanentEntries    int `json:"permanent_entries"`
	PermanentEntryBytes int `json:"permanent_entry_bytes"`

	RetainedRefused      uint64 `json:"retained_refused"`      // messages not retained because of Limits
	ConnectsRefused      uint64 `json:"connects_refused"`      // connections refused because of Limits
	SubscriptionsRefused uint64 `json:"subscriptions_refused"` // subscriptions refused because of Limits
	QueueRefused         uint64 `json:"queue_refused"`         // deliveries refused because of Limits
	QueueExpired         uint64 `json:"queue_expired"`         // deliveries that expired before they were sent

	// Messages of shared subscriptions that no member could take.
	SharedLost uint64 `json:"shared_lost"`

	// Messages of keyed groups that went to another member because their key's member was full, and
	// the group of the last one.
	SharedDiverted uint64 `json:"shared_diverted"`
	LastDiverted   string `json:"-"`

	BansRefused    uint64 `json:"bans_refused"`    // bans refused because of Limits
	EntriesRefused uint64 `json:"entries_refused"` // changes of entries refused because of Limits

	WorkQueues   int    `json:"work_queues"`
	WorkMessages int    `json:"work_messages"` // messages in work queues (jobs), without dead letters
	WorkDead     int    `json:"work_dead"`     // dead letters
	WorkRefusing int    `json:"work_refusing"` // queues that are full, and refuse publishers
	WorkDone     uint64 `json:"work_done"`     // jobs that were acknowledged
	WorkFailures uint64 `json:"work_failures"` // attempts that failed
	WorkDropped  uint64 `json:"work_dropped"`  // messages for which a work queue had no room

	Direct        uint64 `json:"direct"`         // direct messages that were accepted
	DirectUnknown uint64 `json:"direct_unknown"` // direct messages to a client that does not exist

	// Direct messages discarded because another user resumed the session.
	DirectDiscarded uint64 `json:"direct_discarded"`

	OnceIDs     int    `json:"once_ids"`     // deduplication IDs (foxmq-once) that are remembered
	OnceRefused uint64 `json:"once_refused"` // messages refused because there was no room to remember their ID

	// Messages and wills that were not published because a condition did not hold.
	ConditionsFailed uint64 `json:"conditions_failed"`

	Timers          int    `json:"timers"`           // delayed messages that wait
	TimerBytes      int64  `json:"timer_bytes"`      // their size
	TimersFired     uint64 `json:"timers_fired"`     // delayed messages that were published
	TimersCancelled uint64 `json:"timers_cancelled"` // timers that a client or an operator has cancelled
	TimersRefused   uint64 `json:"timers_refused"`   // timers refused because of Limits, a share or a quota

	ClaimsHeld    int    `json:"claims_held"`
	ClaimsWaiting int    `json:"claims_waiting"` // requests that wait for a claim
	ClaimsVacant  int    `json:"claims_vacant"`  // names that wait for the end of their last holder's lease
	ClaimsGranted uint64 `json:"claims_granted"`
	ClaimsLost    uint64 `json:"claims_lost"`    // claims that their holder did not release, and whose lease ran out
	ClaimsRefused uint64 `json:"claims_refused"` // claims refused because of Limits

	Followers           int    `json:"followers"`            // admitted followers, dead or alive
	FollowersStarted    int    `json:"followers_started"`    // those that have started, and have not died since
	FollowerConnections int    `json:"follower_connections"` // their part of Connections
	FollowerDeaths      uint64 `json:"follower_deaths"`      // how often a follower was declared dead

	Applied  uint64 `json:"applied"`
	Repeated uint64 `json:"repeated"`
	Stale    uint64 `json:"stale"`
	Invalid  uint64 `json:"invalid"`
	Ignored  uint64 `json:"ignored"`
}

// Connections returns the number of the node's live connections.
func (m *Machine) Connections(node int) int { return len(m.node(node).connections) }

// Counts returns the state machine's current counts.
func (m *Machine) Counts() Counts {
	c := m.counts
	c.Followers = len(m.followers.list)
	c.FollowersStarted = m.followers.started
	c.Retained, c.RetainedBytes = m.retained.topics.Len(), m.retained.bytes
	c.QueuedBytes += int64(c.Queued) * int64(m.overhead())
	c.Queued += m.accounts.reserved.count
	c.QueuedBytes += m.accounts.reserved.bytes
	c.Groups, c.WorkQueues = len(m.groups.byName), len(m.work.byName)
	c.Bans, c.OnceIDs = len(m.bans.byTarget), len(m.once.byKey)
	c.Timers, c.TimerBytes = len(m.timers.byID), m.timers.bytes
	c.ClaimsVacant, c.ClaimsWaiting = len(m.claims.lapsed), m.claims.tickets-m.claims.lines.Len()
	c.ClaimsHeld = m.claims.lines.Len() - c.ClaimsVacant
	c.Entries, c.EntryBytes = len(m.keyValues.byKey), m.keyValues.bytes
	if m.level >= level.Ceilings { // they are neither users nor permanent
		c.Entries -= m.keyValues.ceilings
		c.EntryBytes -= m.keyValues.ceilingBytes
	}
	if list := m.keyValues.byKey[UnorderedKey]; list != nil { // likewise
		c.Entries--
		c.EntryBytes -= list.size()
	}
	if m.level >= level.CheckedEntries {
		c.PermanentEntries = c.Entries - m.keyValues.users
		c.PermanentEntryBytes = c.EntryBytes - m.keyValues.userBytes
	}
	c.Applied = m.outcomes[Applied]
	c.Repeated = m.outcomes[Repeated]
	c.Stale = m.outcomes[Stale]
	c.Invalid, c.Ignored = m.outcomes[Invalid], m.outcomes[Ignored]
	return c
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
