package record

import "crypto/sha256"

// The state is stored as key-value pairs called records. The first byte of a key is the record's
// kind. Records only refer to records of lower kinds, so that Load can process them in one pass. The
// exception is an owned value, which names its ownership. The files are in the folder of package replica.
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
//	                                     (account/records.go)
//	authors       -                      the index up to which authors are uncertain (author.go)
//	clock         -                      the time on the running clock (clock_running.go)
//	once          index                  the ID of the message at that index, and until when it is
//	                                     remembered (once/records.go)
//	corrections   -                      the steps of consensus time, the members' reports of their
//	                                     clocks, and the last restore (corrections/records.go)
//	marks         user                   what the members have seen of a user of users.toml
//	                                     (marks/records.go)
//	claims        -                      the last token, and the last number of a claimant or ticket
//	                                     (claims/records.go)
//	claimant      number                 a connection that has tickets, with its client ID and user
//	ticket        number                 a claimant's place in the line for a name: lease, token,
//	                                     and until when it keeps the name vacant
//	timers        -                      the last timer's ID, and the budget for publishing timers
//	                                     (timers/fire.go)
//	timer         ID                     a delayed message, with its namespace, deadline, name and
//	                                     publisher (timers/records.go)
//	ownership     ID                     the session or the deadline with which owned values end; they
//	                                     name it in their own records (owned_encoding.go)
//	budgets       -                      the open check, and each member's outstanding work and
//	                                     answer (budget_encoding.go)
//	rules         digest                 a trust.toml that applies, or that a member asks for
//	trust         -                      which rules apply, the members' votes, and how far the
//	                                     sessions are reviewed (trust_records.go)
//
// From level 7 on, a retained message, a work queue and the body of a direct message begin with the
// user, operator or bridge that is charged for them (account/holder.go). From level 8 on, the body of a
// recalled message begins with the member that has read it from the history (history_encoding.go).
//
// Numbers in keys have eight bytes in big-endian order. A key names a session by the index of the
// CONNECT that created it (createdAt).
const (
	KindMeta = iota + 1
	KindMember
	KindBody
	KindRetained
	KindSession
	KindSubscription
	KindPage
	KindQueued
	KindGroup
	KindBan
	KindEntry
	KindBlock
	KindCursor
	KindBridge
	KindPiece
	KindAssembly
	KindVisitor     = 20
	KindDeparted    = 21
	KindBookmark    = 31
	KindTree        = 32
	KindWorkQueue   = 40
	KindWorker      = 41
	KindJob         = 42
	KindSuspended   = 43
	KindQuota       = 50
	KindAuthors     = 55
	KindClock       = 60
	KindOnce        = 61
	KindCorrections = 62
	KindMarks       = 63
	KindClaims      = 70
	KindClaimant    = 71
	KindTicket      = 72
	KindTimers      = 80
	KindTimer       = 81
	KindOwnership   = 82
	KindBudgets     = 90
	KindRules       = 100
	KindTrust       = 101
)

// Sessions refer to followers, and no kind below theirs is free. So these records have the kind
// KindMember, and differ in the second byte of their keys. For a member that is 0.
const (
	SubkindFollowers = iota + 1
	SubkindInvitation
	SubkindFollower
	SubkindFormerFollower
)

// BlockSize is how many delivery numbers a block covers. Larger blocks would mean fewer records to
// load, but more to encode for each change.
const BlockSize = 64

// MaxName is the most bytes that a key has of a topic, client ID or other name, since stores limit
// the length of keys.
const MaxName = 512

// AppendName appends a name to a key. One that is longer than MaxName is cut off, and is followed by
// a zero byte and a hash of the full name. No name contains a zero byte.
func AppendName(dst []byte, name string) []byte {
	if len(name) <= MaxName {
		return append(dst, name...)
	}

	sum := sha256.Sum256([]byte(name))
	dst = append(dst, name[:MaxName]...)
	dst = append(dst, 0)
	return append(dst, sum[:]...)
}
