package loss

import (
	"crypto/sha256"
	"encoding/binary"
)

// MaxSessions is for how many sessions a Ledger keeps a count at least. It keeps up to twice as many.
const MaxSessions = 50_000

// sessionCounts has the lost messages of the persistent sessions that have lost some most recently.
// A session is in only one of the maps. When Newer is full, it replaces Older.
type sessionCounts struct {
	Newer map[uint64]uint64 `json:"newer,omitzero"`
	Older map[uint64]uint64 `json:"older,omitzero"`
}

// sessionKey returns a hash, since a client id may be long, or a credential.
func sessionKey(clientID string) uint64 {
	sum := sha256.Sum256([]byte(clientID))
	return binary.BigEndian.Uint64(sum[:])
}

func (s *sessionCounts) get(key uint64) uint64 { return s.Newer[key] + s.Older[key] }

func (s *sessionCounts) add(key, count uint64) {
	count += s.get(key)
	s.remove(key)

	if len(s.Newer) >= MaxSessions {
		s.Older = s.Newer
		s.Newer = nil
	}
	if s.Newer == nil {
		s.Newer = map[uint64]uint64{}
	}
	s.Newer[key] = count
}

func (s *sessionCounts) remove(key uint64) {
	delete(s.Newer, key)
	delete(s.Older, key)
}

// HitsSession reports whether a client that loses messages for this reason was their recipient, and
// still has its session afterwards.
func (r Reason) HitsSession() bool {
	switch r {
	case PublishDenied, ConnectionReplaced, RetainedFull, TimersFull, TimerDropped: // the owner is the sender
		return false
	case SessionExpired, SessionEnded, RecipientAbsent:
		return false
	}
	return !r.Describe().Refusal
}

// AddToSession counts messages that this node alone has dropped for a persistent session. The caller
// also gives them to Add.
func (l *Ledger) AddToSession(clientID string, count uint64) {
	key := sessionKey(clientID)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.sessions.add(key, count)
	l.noteChange(Minor)
}

// Session returns how many messages the persistent session of a client has lost.
func (l *Ledger) Session(clientID string) uint64 {
	key := sessionKey(clientID)

	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sessions.get(key)
}
