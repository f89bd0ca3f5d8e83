package replica

import "github.com/foxmq/foxmq/internal/cluster/level"

// The flags that follow connectedAt in a session's record.
const (
	sessionInstructions = 1 << iota
	sessionLeftAt
	sessionAttempts
	sessionWillCheck
	sessionScoped
	sessionLostShare
	sessionLastLink
	sessionDetailsEnd
)

// hasDetails reports whether the session's record has the fields of appendDetails.
func (s *session) hasDetails() bool {
	return s.connectedAt > 0 || s.leftAt != 0 || s.lostShare || s.lastLink != 0 || s.checked != nil
}

// appendDetails appends the fields that a session's record has gained since level.Presence.
func (s *session) appendDetails(dst []byte) []byte {
	flags := bit(s.willInstructions != nil, sessionInstructions) |
		bit(s.leftAt != 0, sessionLeftAt) |
		bit(s.attempts.index > 0, sessionAttempts) |
		bit(s.checked != nil, sessionWillCheck) |
		bit(s.scoped, sessionScoped) |
		bit(s.lostShare, sessionLostShare) |
		bit(s.lastLink != 0, sessionLastLink)

	dst = appendNumbers(dst, s.connectedAt)
	dst = append(dst, flags)
	if s.lastLink != 0 {
		dst = appendNumbers(dst, s.lastLink)
	}
	if s.leftAt != 0 {
		dst = appendNumbers(dst, uint64(s.leftAt))
	}
	if s.attempts.index > 0 {
		dst = s.attempts.append(dst)
	}
	dst = s.willCheck().append(dst)
	return s.willInstructions.appendPrefix(dst)
}

func (l *loader) sessionDetails(s *session) {
	l.require(level.Presence)
	s.connectedAt = l.Uvarint()
	l.check(s.connectedAt <= l.machine.index, "a session has connected in the future")

	flags := l.flags(sessionDetailsEnd)
	s.scoped = l.scoped(flags&sessionScoped != 0, s.client, s.user)
	if flags&sessionLostShare != 0 {
		l.require(level.Trust)
		s.lostShare = true
	}
	if flags&sessionLastLink != 0 {
		l.require(level.Chains)
		s.lastLink = l.Uvarint()
		l.check(s.lastLink != 0, "the flag for a link is set, but its number is zero")
	}
	if flags&sessionLeftAt != 0 {
		l.require(level.LastSeen)
		l.check(!s.connected, "a connected session has a time at which it left")
		s.leftAt = l.time()
	}
	if flags&sessionAttempts != 0 {
		l.check(s.connectedAt > 0, "a session has marks, but no index of its CONNECT")
		s.attempts = l.attempts()
	}
	if flags&sessionWillCheck != 0 {
		s.checked = newCheckedWill(s, l.willCheck())
	}
	if flags&sessionInstructions != 0 {
		kind := l.Byte()
		l.check(kind == kindInstructions, "the will's instructions begin with a wrong kind byte")
		s.willInstructions = l.instructions()
	}
}
