package replica

import "github.com/foxmq/foxmq/internal/cluster/level"

// The flags that follow connectedAt in a session's record.
const (
	sessionInstructions = 1 << iota
	sessionLeftAt
	sessionDetailsEnd
)

// hasDetails reports whether the session's record has the fields of appendDetails.
func (s *session) hasDetails() bool { return s.connectedAt > 0 || s.leftAt != 0 }

// appendDetails appends the fields that a session's record has gained since level.Presence.
func (s *session) appendDetails(dst []byte) []byte {
	dst = appendNumbers(dst, s.connectedAt)
	dst = append(dst, bit(s.willInstructions != nil, sessionInstructions)|bit(s.leftAt != 0, sessionLeftAt))
	if s.leftAt != 0 {
		dst = appendNumbers(dst, uint64(s.leftAt))
	}
	return s.willInstructions.appendPrefix(dst)
}

func (l *loader) sessionDetails(s *session) {
	l.require(level.Presence)
	s.connectedAt = l.Uvarint()
	l.check(s.connectedAt <= l.machine.index, "a session has connected in the future")

	flags := l.flags(sessionDetailsEnd)
	if flags&sessionLeftAt != 0 {
		l.require(level.LastSeen)
		l.check(!s.connected, "a connected session has a time at which it left")
		s.leftAt = l.time()
	}
	if flags&sessionInstructions != 0 {
		kind := l.Byte()
		l.check(kind == kindInstructions, "the will's instructions begin with a wrong kind byte")
		s.willInstructions = l.instructions()
	}
}
