package replica

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/record"
)

// keyForm says what follows the kind in a record's key.
type keyForm byte

const (
	keyOpaque         keyForm = iota // nothing that an operator knows
	keyName                          // a topic, client ID or other name
	keyNumber                        // it ends with a number
	keySession                       // a session's createdAt, and perhaps a number
	keySessionAndName                // a session's createdAt, and a name
	keyBan                           // the ban's kind, and its value
	keyJob                           // the queue's name with its length, and a number
)

// recordNames has what errors call each kind of record.
var recordNames = map[byte]struct {
	noun string
	form keyForm
}{
	record.KindMeta:         {"meta", keyOpaque},
	record.KindMember:       {"node or invitation", keyNumber},
	record.KindBody:         {"queued message", keyNumber},
	record.KindRetained:     {"retained message", keyName},
	record.KindSession:      {"session", keyName},
	record.KindSubscription: {"subscription", keySessionAndName},
	record.KindPage:         {"packet identifiers", keySession},
	record.KindQueued:       {"delivery", keySession},
	record.KindGroup:        {"shared subscription", keyName},
	record.KindBan:          {"ban", keyBan},
	record.KindEntry:        {"entry", keyName},
	record.KindBlock:        {"deliveries", keySession},
	record.KindCursor:       {"retained messages to send", keySession},
	record.KindBridge:       {"bridge", keyName},
	record.KindPiece:        {"piece of a message", keyOpaque},
	record.KindAssembly:     {"part of a command", keyOpaque},
	record.KindVisitor:      {"visitor", keyNumber},
	record.KindDeparted:     {"departed client", keyNumber},
	record.KindBookmark:     {"position in the history", keySession},
	record.KindTree:         {"Merkle tree", keyOpaque},
	record.KindWorkQueue:    {"queue", keyName},
	record.KindWorker:       {"worker in queue", keySessionAndName},
	record.KindJob:          {"job in queue", keyJob},
	record.KindSuspended:    {"suspended worker in queue", keySessionAndName},
	record.KindQuota:        {"quota", keyName},
	record.KindAuthors:      {"authors", keyOpaque},
	record.KindClock:        {"clock", keyOpaque},
	record.KindOnce:         {"ID of message", keyNumber},
	record.KindCorrections:  {"corrections of the time", keyOpaque},
	record.KindMarks:        {"marks on a user", keyOpaque},
	record.KindClaims:       {"claims", keyOpaque},
	record.KindClaimant:     {"claimant", keyNumber},
	record.KindTicket:       {"ticket", keyNumber},
	record.KindTimers:       {"timers", keyOpaque},
	record.KindTimer:        {"timer", keyNumber},
	record.KindOwnership:    {"ownership", keyNumber},
	record.KindBudgets:      {"budgets", keyOpaque},
	record.KindRules:        {"rules of trust", keyOpaque},
	record.KindTrust:        {"trust", keyOpaque},
}

// nameOf describes the record with any key, even a malformed one. It never reads the value, which
// may hold a payload or a secret.
func (l *loader) nameOf(key []byte) string {
	if bytes.Equal(key, limitsKey) {
		return "limits"
	}
	if len(key) == 0 || recordNames[key[0]].noun == "" {
		return fmt.Sprintf("unknown record %.32x", key)
	}

	kind := recordNames[key[0]]
	return strings.TrimSpace(kind.noun + " " + l.describeKey(kind.form, key[1:]))
}

// describeKey describes the part of a key after the kind.
func (l *loader) describeKey(form keyForm, rest []byte) string {
	const numberSize = 8

	switch {
	case form == keyName:
		return quoteName(rest)
	case form == keyBan && len(rest) > 0:
		return quoteName(rest[1:])
	case form == keyJob:
		d := command.NewDecoder(rest, l.machine.step.Level, nil)
		return quoteName(d.Block(record.MaxName))
	case len(rest) < numberSize:
	case form == keyNumber:
		return fmt.Sprint(binary.BigEndian.Uint64(rest[len(rest)-numberSize:]))
	case form == keySession:
		return l.describeOwner(rest)
	case form == keySessionAndName:
		return quoteName(rest[numberSize:]) + " " + l.describeOwner(rest)
	}
	return fmt.Sprintf("%.32x", rest)
}

// describeOwner names the client whose session the rest of a key begins with.
func (l *loader) describeOwner(rest []byte) string {
	s := l.sessions[binary.BigEndian.Uint64(rest)]
	if s == nil {
		return "of an unknown session"
	}
	return "of client " + quoteName([]byte(s.client))
}

// quoteName quotes as much of a name as a key holds.
func quoteName(name []byte) string { return fmt.Sprintf("%q", name[:min(len(name), record.MaxName)]) }
