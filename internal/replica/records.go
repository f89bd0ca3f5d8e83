package replica

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// The state is stored as key-value pairs called records. The first byte of a key is the record's
// kind. Records only refer to records of lower kinds, so that Load can process them in one pass. The
// exception is an owned value, which names its ownership.
//
//	kind          rest of the key        value
//	meta          -                      index, time, number of bodies created; above level 1 also
//	                                     the level and the gaps; once a list of members was
//	                                     approved, the number of member changes and the current vote
//	limits        1, with meta's kind    the agreed limits and the memory bound, and what each member
//	                                     has announced (limits_vote.go)
//	member        number                 incarnation, next transaction number, the members that
//	                                     consider it down
//	followers     1, with member's kind  the last number given out, and the followers' outstanding
//	                                     work (follower_records.go)
//	invitation    2, index               its key, cluster, author, times, and whether it is revoked
//	follower      3, number              its key, invitation, last start and recent work, and what a
//	                                     member's record has
//	former        4, serial              the key of a follower that has left the table, and why
//	body          id                     a queued message, shared by all its deliveries
//	retained      topic                  a retained message
//	session       client id              the session's fields that are in no other record
//	subscription  session, filter        options; for a shared subscription also the index at which
//	                                     the session joined it
//	page          session, page number   packet identifiers that wait for PUBREL, up to 256 in a
//	                                     record
//	queued        session, number        an unfinished delivery, with the ID of its body, from below
//	                                     level 6 (session_block_upgrade.go)
//	group         $share/group/filter    the next member in the round robin
//	ban           kind, value            an active ban: expiry, reason, submitting member, index
//	entry         key                    the entry: index, submitting member, key, value
//	block         session, first number  up to 64 unfinished deliveries, in ranges
//	                                     (session_block.go)
//	cursor        session, end number    the retained messages that a subscription has yet to get
//	                                     (retained_cursor.go)
//	bridge        name                   its configuration, owner, position, losses and offsets
//	bookmark      session                its position in the history, and the new messages buffered
//	                                     for it (history_recall.go)
//	tree          -                      the right edge of the Merkle tree over the stream (tree.go)
//	piece         node, number           a part of the Publish that the node is sending
//	                                     (command_piece.go)
//	assembly      node, lane, offset     up to 128 KiB of a command that arrives in fragments or
//	                                     parts
//	visitor       index of its CONNECT   a connection that publishes without a session
//	                                     (session_visitor.go)
//	departed      index of its CONNECT   the last connection of a client ID whose session has ended
//	                                     (session_departed.go)
//	work queue    name                   its filter and settings (work_records.go)
//	worker        session, name          a session's membership in a work queue
//	job           name, serial           a message in a work queue, with the ID of its body, its
//	                                     failures, rejecters and rest, and its assigned session
//	suspended     session, name          a worker that has lost its queue or its permission
//	                                     (work_rejoin.go)
//	quota         user                   the limits that an operator has set for the user
//	                                     (account_quota.go)
//	authors       -                      the index up to which authors are uncertain (author.go)
//	clock         -                      the time on the running clock (clock_running.go)
//	once          index                  the ID of the message at that index, and until when it is
//	                                     remembered (once.go)
//	claims        -                      the last token, and the last number of a claimant or ticket
//	                                     (claim_encoding.go)
//	claimant      number                 a connection that has tickets, with its client ID and user
//	ticket        number                 a claimant's place in the line for a name: lease, token,
//	                                     and until when it keeps the name vacant
//	timers        -                      the last timer's ID, and the budget for publishing timers
//	                                     (timer_fire.go)
//	timer         ID                     a delayed message, with its namespace, deadline, name and
//	                                     publisher (timer_encoding.go)
//	ownership     ID                     the session or the deadline with which owned values end; they
//	                                     name it in their own records (owned_encoding.go)
//	budgets       -                      the open check, and each member's outstanding work and
//	                                     answer (budget_encoding.go)
//	rules         digest                 a trust.toml that applies, or that a member asks for
//	trust         -                      which rules apply, the members' votes, and how far the
//	                                     sessions are reviewed (trust_records.go)
//
// From level 7 on, a retained message, a work queue and the body of a direct message begin with the
// user, operator or bridge that is charged for them (account.go). From level 8 on, the body of a
// recalled message begins with the member that has read it from the history (history_encoding.go).
//
// Numbers in keys have eight bytes in big-endian order. A key names a session by the index of the
// CONNECT that created it (createdAt).
const (
	recordMeta = iota + 1
	recordMember
	recordBody
	recordRetained
	recordSession
	recordSubscription
	recordPage
	recordQueued
	recordGroup
	recordBan
	recordEntry
	recordBlock
	recordCursor
	recordBridge
	recordPiece
	recordAssembly
	recordVisitor   = 20
	recordDeparted  = 21
	recordBookmark  = 31
	recordTree      = 32
	recordWorkQueue = 40
	recordWorker    = 41
	recordJob       = 42
	recordSuspended = 43
	recordQuota     = 50
	recordAuthors   = 55
	recordClock     = 60
	recordOnce      = 61
	recordClaims    = 70
	recordClaimant  = 71
	recordTicket    = 72
	recordTimers    = 80
	recordTimer     = 81
	recordOwnership = 82
	recordBudgets   = 90
	recordRules     = 100
	recordTrust     = 101
)

// The flags of a session's record.
const (
	sessionConnected = 1 << iota
	sessionPersistent
	sessionWill
	sessionUrgent // a client may be waiting for the effects of the session's end
	sessionOvertook
	sessionUser
	sessionAnonymous
	sessionConnectedAt // the record has session.connectedAt, and the will may have instructions
)

// The flags of a queued delivery's record. The two lowest bits are the QoS.
const (
	queuedRetain = 1 << (iota + 2)
	queuedReceived
	queuedReplayed
	queuedOrder
	queuedSender
	queuedReserved
)

// Stores limit the length of keys, so a key contains at most maxName bytes of a name, such as a
// topic, client ID or filter. A longer name is cut off, and is followed by a zero byte and a hash
// of the full name. No name contains a zero byte.
const maxName = 512

func appendName(dst []byte, name string) []byte {
	if len(name) <= maxName {
		return append(dst, name...)
	}

	sum := sha256.Sum256([]byte(name))
	dst = append(dst, name[:maxName]...)
	dst = append(dst, 0)
	return append(dst, sum[:]...)
}

func appendSessionKey(dst []byte, kind byte, s *session) []byte {
	dst = append(dst, kind)
	return binary.BigEndian.AppendUint64(dst, s.createdAt)
}

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func (m *meta) appendKey(dst []byte) []byte { return append(dst, recordMeta) }

func (m *meta) appendValue(dst []byte) []byte {
	dst = appendNumbers(dst,
		m.index,
		uint64(m.time),
		m.bodies,
	)
	if m.level > level.First { // the record at level 1 has neither the level nor the gaps field
		dst = appendNumbers(dst, m.level, uint64(m.gaps))
	}
	return m.appendMembers(dst)
}

func (n *node) appendKey(dst []byte) []byte {
	dst = append(dst, recordMember)
	return binary.BigEndian.AppendUint64(dst, uint64(n.number))
}

func (n *node) appendValue(dst []byte) []byte {
	dst = appendNumbers(dst, uint64(n.number))
	if n.expected > 0 {
		dst = AppendExpectation(dst, n.expected)
	}

	dst = appendNumbers(dst, n.incarnation, n.next)
	for _, member := range n.suspectedBy {
		dst = binary.AppendUvarint(dst, uint64(member))
	}
	return dst
}

func (b *body) appendKey(dst []byte) []byte {
	dst = append(dst, recordBody)
	return binary.BigEndian.AppendUint64(dst, b.id)
}

func (b *body) appendValue(dst []byte) []byte {
	dst = appendRecalledBy(dst, b.recalledBy)
	dst = appendHolder(dst, b.sender)
	dst = appendWithPosition(dst, b.position, b.id, uint64(b.time))
	return b.message.append(dst)
}

func (e *retainedEntry) appendKey(dst []byte) []byte {
	dst = append(dst, recordRetained)
	return appendName(dst, e.Message.Topic)
}

func (e *retainedEntry) appendValue(dst []byte) []byte {
	id := uint64(0) // 0 means that there is no body
	if e.body != nil {
		id = e.body.id
	}

	dst = appendHolder(dst, e.account)
	dst = appendNumber(dst, e.Number)
	if e.Gaps > 0 { // a leading 0 marks this field, since Index is never 0
		dst = appendNumbers(dst, 0, uint64(e.Gaps))
	}
	dst = appendNumbers(dst,
		e.Index,
		uint64(e.Time),
		id,
	)
	dst = e.appendOwnership(dst)
	if e.bid != 0 { // a leading 0 marks this field, since a client ID is never empty
		dst = appendNumbers(dst, 0, uint64(e.bid))
	}
	dst = appendString(dst, e.ClientID)
	return e.Message.append(dst)
}

func (s *session) appendKey(dst []byte) []byte {
	dst = append(dst, recordSession)
	return appendName(dst, s.client)
}

func (s *session) appendValue(dst []byte) []byte {
	flags := bit(s.connected, sessionConnected) |
		bit(s.persistent, sessionPersistent) |
		bit(s.will != nil, sessionWill) |
		bit(s.endAt.urgent, sessionUrgent) |
		bit(s.hasOvertaken(), sessionOvertook) |
		bit(s.user != "", sessionUser) |
		bit(s.anonymous, sessionAnonymous) |
		bit(s.hasDetails(), sessionConnectedAt)

	dst = append(dst, flags)
	dst = appendNumbers(dst,
		s.createdAt,
		uint64(s.conn.Node),
		s.conn.Incarnation,
		s.conn.Number,
		uint64(s.expiry),
		uint64(s.willDelay),
		s.storedWillAt(),
		uint64(s.endAt.at),
		s.queue.next-s.queue.implied,
		s.queue.offered,
	)
	dst = appendString(dst, s.client)
	dst = appendUser(dst, s.user)

	if s.hasOvertaken() {
		dst = appendNumbers(dst,
			uint64(s.overtaken.Node),
			s.overtaken.Incarnation,
			s.overtaken.Number,
		)
	}
	if s.hasDetails() {
		dst = s.appendDetails(dst)
	}
	if s.will != nil {
		dst = s.will.append(dst)
	}
	return dst
}

func (sub *storedSubscription) appendKey(dst []byte) []byte {
	dst = appendSessionKey(dst, recordSubscription, sub.session)
	return appendName(dst, sub.filter)
}

func (sub *storedSubscription) appendValue(dst []byte) []byte {
	dst = appendNumbers(dst,
		sub.session.createdAt,
		sub.joined,
		uint64(sub.id),
	)
	return new(sub.view()).append(dst)
}

func (p *page) appendKey(dst []byte) []byte {
	dst = appendSessionKey(dst, recordPage, p.session)
	return append(dst, p.number)
}

func (p *page) appendValue(dst []byte) []byte {
	dst = appendNumbers(dst, p.session.createdAt)
	dst = append(dst, p.number)
	for _, word := range p.ids {
		dst = binary.BigEndian.AppendUint64(dst, word)
	}
	return p.checksums.append(dst)
}

func (p *pending) flags() byte {
	return p.qos |
		bit(p.retain, queuedRetain) |
		bit(p.received, queuedReceived) |
		bit(p.replayed, queuedReplayed) |
		bit(p.order, queuedOrder) |
		bit(p.sender, queuedSender) |
		bit(p.room == inReserve, queuedReserved)
}

func (p *pending) appendIDs(dst []byte) []byte {
	for _, id := range p.ids() {
		dst = binary.AppendUvarint(dst, uint64(id))
	}
	return dst
}

func (g *group) appendKey(dst []byte) []byte {
	dst = append(dst, recordGroup)
	return appendName(dst, g.name)
}

func (g *group) appendValue(dst []byte) []byte {
	dst = appendNumbers(dst, uint64(g.next))
	return appendString(dst, g.name)
}

func (b *ban) appendKey(dst []byte) []byte {
	dst = append(dst, recordBan, byte(b.Kind))
	return appendName(dst, b.Value)
}

func (b *ban) appendValue(dst []byte) []byte {
	dst = appendNumbers(dst,
		b.Index,
		uint64(b.Node),
		uint64(b.Until),
	)
	dst = b.appendTarget(dst)
	return appendString(dst, b.Reason)
}

func (e *storedKeyValue) appendKey(dst []byte) []byte {
	dst = append(dst, recordEntry)
	return appendName(dst, e.Key)
}

func (e *storedKeyValue) appendValue(dst []byte) []byte {
	dst = appendNumbers(dst, e.Index, uint64(e.Node))
	dst = appendString(dst, e.Key)
	return append(dst, e.Value...)
}
