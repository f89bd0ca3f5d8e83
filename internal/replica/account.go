package replica

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Accounts say who holds how much of each pool. They follow from the records and are kept at every level, so they are neither stored
// nor changed by a rise. They have no effect below level.Shares.

// HolderKind says what a Holder is. The numbers are stored.
type HolderKind uint8

// The kinds of holders.
const (
	UnknownHolder  HolderKind = iota // of the retained messages and queues from below level.Shares
	UserHolder                       // a user; all anonymous clients are the user without a name
	OperatorHolder                   // of what operators and programs that embed a node have made; with a name, of that queue alone
	BridgeHolder                     // of what a bridge has retained
)

// Holder is who is charged for something.
type Holder struct {
	Kind HolderKind
	Name string // of a user, bridge or queue
}

// maxHolderName bounds a user's name in each of its records, so that messageOverhead covers it.
const maxHolderName = 128

// UserNamed returns the holder of a user. A long name is cut off, and ends with its hash.
func UserNamed(name string) Holder {
	if len(name) > maxHolderName {
		sum := sha256.Sum256([]byte(name))
		name = strings.ToValidUTF8(name[:maxHolderName/2], "") + "…" + hex.EncodeToString(sum[:16])
	}
	return Holder{UserHolder, name}
}

func holderOf(client, user string) Holder {
	if strings.HasPrefix(client, topic.ProgramPrefix) {
		return Holder{Kind: OperatorHolder}
	}
	return UserNamed(user)
}

// String returns a user's name, or a description in parentheses.
func (h Holder) String() string {
	switch {
	case h.Kind == UnknownHolder:
		return "(unknown)"
	case h == Holder{Kind: OperatorHolder}:
		return "(operator)"
	case h.Kind == OperatorHolder:
		return "(queue " + h.Name + ")"
	case h.Kind == BridgeHolder:
		return "(bridge " + h.Name + ")"
	case h.Name == "":
		return "(anonymous)"
	}
	return h.Name
}

// Amounts has a number for each pool.
type Amounts [Pools]int64

// account has what a holder holds.
type account struct {
	Holder
	held   Amounts
	quota  *quota // nil for most
	parked int    // bytes, see maxParkedTotal
	pins   int    // sessions and running commands that refer to it, even if it holds nothing
}

func (a *account) add(p Pool, n int) { a.held[p] += int64(n) }

// accounts has the accounts that are in use.
type accounts map[Holder]*account

// of returns a holder's account, and creates it if necessary.
func (all accounts) of(h Holder) *account {
	a := all[h]
	if a == nil {
		a = &account{Holder: h}
		all[h] = a
	}
	return a
}

// pin is like of, and keeps the account until unpin.
func (all accounts) pin(h Holder) *account {
	a := all.of(h)
	a.pins++
	return a
}

func (all accounts) unpin(a *account) {
	a.pins--
	all.tidy(a)
}

// tidy removes an account if nothing refers to it.
func (all accounts) tidy(a *account) {
	if a.pins == 0 && a.quota == nil && a.held == (Amounts{}) {
		delete(all, a.Holder)
	}
}

// owner returns the account that a new retained message or queue is charged to. Below level.Shares its record names none.
func (m *Machine) owner(a *account) *account {
	if m.level < level.Shares {
		return m.accounts.of(Holder{})
	}
	return a
}

// holderMark begins a record that names its holder. No record begins with it otherwise.
var holderMark = []byte{0, 0, 0}

// appendHolder appends the holder with which a record begins, unless the account is nil or its holder unknown.
func appendHolder(dst []byte, a *account) []byte {
	if a == nil || a.Kind == UnknownHolder {
		return dst
	}
	return appendString(append(append(dst, holderMark...), byte(a.Kind)), a.Name)
}

// holder reads what appendHolder may have written.
func (l *loader) holder() (h Holder) {
	d := &l.decoder
	if rest, named := bytes.CutPrefix(d.Rest, holderMark); named && l.machine.level >= level.Shares {
		d.Rest = rest
		h = Holder{HolderKind(d.Byte()), string(d.Block(max(maxHolderName, topic.MaxQueueName)))}
		l.check(h.Kind >= UserHolder && h.Kind <= BridgeHolder, "holder")
	}
	return h
}
