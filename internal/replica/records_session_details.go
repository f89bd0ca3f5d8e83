package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// The flags that follow connectedAt in a session's record.
const (
	sessionInstructions = 1 << iota
	sessionLeftAt
	sessionAttempts
	sessionWillCheck
	sessionScoped
	sessionLostShare
	sessionLastLink
	sessionYields
)

// hasDetails reports whether the session's record has the fields of appendDetails.
func (s *session) hasDetails() bool {
	return s.connectedAt > 0 || s.leftAt != 0 || s.lostShare || s.lastLink != 0 || s.checked != nil
}

// appendDetails appends the fields that a session's record has gained since level.Presence.
func (s *session) appendDetails(dst []byte) []byte {
	flags := codec.Bit(s.willInstructions != nil, sessionInstructions) |
		codec.Bit(s.leftAt != 0, sessionLeftAt) |
		codec.Bit(s.attempts.index > 0, sessionAttempts) |
		codec.Bit(s.checked != nil, sessionWillCheck) |
		codec.Bit(s.scoped, sessionScoped) |
		codec.Bit(s.lostShare, sessionLostShare) |
		codec.Bit(s.lastLink != 0, sessionLastLink) |
		codec.Bit(s.yields, sessionYields)

	dst = codec.AppendNumbers(dst, s.connectedAt)
	dst = append(dst, flags)
	if s.lastLink != 0 {
		dst = codec.AppendNumbers(dst, s.lastLink)
	}
	if s.leftAt != 0 {
		dst = codec.AppendNumbers(dst, uint64(s.leftAt))
	}
	if s.attempts.index > 0 {
		dst = s.attempts.append(dst)
	}
	dst = s.willCheck().AppendTo(dst)
	return s.willInstructions.AppendPrefix(dst)
}

func (l *loader) sessionDetails(s *session) {
	l.Require(level.Presence)
	s.connectedAt = l.Uvarint()
	l.Check(s.connectedAt <= l.machine.step.Index, "a session has connected in the future")

	flags := l.Byte()
	if flags&sessionYields != 0 {
		l.Check(s.connectedAt > 0, "a session yields, but has no index of its CONNECT")
		l.Require(level.Yields)
		s.yields = true
	}
	s.scoped = account.CheckScoped(&l.Reader, flags&sessionScoped != 0, s.client, s.user)
	if flags&sessionLostShare != 0 {
		l.Require(level.Trust)
		s.lostShare = true
	}
	if flags&sessionLastLink != 0 {
		l.Require(level.Chains)
		s.lastLink = l.Uvarint()
		l.Check(s.lastLink != 0, "the flag for a link is set, but its number is zero")
	}
	if flags&sessionLeftAt != 0 {
		l.Require(level.LastSeen)
		l.Check(!s.connected, "a connected session has a time at which it left")
		s.leftAt = l.Time()
	}
	if flags&sessionAttempts != 0 {
		l.Check(s.connectedAt > 0, "a session has marks, but no index of its CONNECT")
		s.attempts = l.attempts()
	}
	if flags&sessionWillCheck != 0 {
		s.checked = newCheckedWill(&s.willOwner, l.WillCheck())
	}
	if flags&sessionInstructions != 0 {
		s.willInstructions = l.WillInstructions()
	}
}
