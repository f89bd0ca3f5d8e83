package removed

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/container"
)

// knowledge is all that a node knows of a name.
type knowledge struct {
	own       *mark         // may be nil
	members   map[int]*mark // the marks in the replicated state that no [[forget]] table cancels
	confirmed bool          // more members than may lie have marked the user's removal
	applying  []*mark       // the marks that limit the name; none unless it is a removed user
}

// lookUp returns what this node knows of a name.
func (u *Users) lookUp(own *ownMarks, name string) knowledge {
	k := knowledge{own: own.byName[name], members: map[int]*mark{}}
	decoded := map[string]*mark{} // most members have the same mark
	for member, encoded := range u.inState(name) {
		if decoded[encoded] == nil {
			decoded[encoded] = decode(encoded)
		}
		if m := decoded[encoded]; m.Forgets >= own.files.Forgets(name) {
			k.members[member] = m
		}
	}
	if own.files.Has(name) {
		return k
	}
	k.confirmed = len(k.members) > 0 && u.hasCorrect(k.members, func(m *mark) bool { return m.Removed })

	// A follower cannot pass on an entry that it kept too long, so it would differ from the members for ever.
	if k.own != nil && (!k.own.Shared || !k.confirmed) {
		k.applying = append(k.applying, k.own)
	}

	// Another member's mark of a present user says nothing, since nodes may have different files on
	// purpose. But a member that no longer speaks, or has lost its disk, could not mark the removal.
	for member, m := range k.members {
		orphaned := !u.speaks(member) || member == u.config.Self() && k.own == nil
		if m.Removed || orphaned && !k.confirmed {
			k.applying = append(k.applying, m)
		}
	}
	return k
}

// lacksEntry reports whether a mark applies whose user never had an entry.
func (k knowledge) lacksEntry() bool {
	return slices.ContainsFunc(k.applying, func(m *mark) bool { return m.Entry == nil })
}

// differs reports whether the marks that apply disagree on the last entry, or on whether there was one.
func (k knowledge) differs() bool {
	count := len(lastEntries(k.applying...))
	return count > 1 || count == 1 && k.lacksEntry()
}

func (u *Users) speaks(node int) bool { return slices.Contains(u.config.Speakers(), node) }

// hasCorrect reports whether so many marks match that one is from a correct member that speaks.
func (u *Users) hasCorrect(marks map[int]*mark, matches func(*mark) bool) bool {
	speakers := u.config.Speakers()
	count := container.Count(speakers, func(n int) bool { return marks[n] != nil && matches(marks[n]) })
	return count > 0 && count > event.Members(len(speakers)).Faulty()
}

// Limits returns the limits of a removed user, or zero.
func (u *Users) Limits(name string) (limits users.Limits) {
	for _, m := range u.lookUp(u.own.Load(), users.Normal(name)).applying {
		limits = limits.Within(m.Limits)
	}
	return limits
}

// Ceilings returns the rules that must all allow what a login does that shows only a name. A present
// user has one too, so that adding a user again frees no open login.
func (u *Users) Ceilings(name string) []*users.Rules {
	name = users.Normal(name)
	own := u.own.Load()
	k := u.lookUp(own, name)

	switch entry := own.files.Entry(name); {
	case k.own == nil && len(k.applying) == 0:
		return nil
	case entry != nil || own.files.Has(name):
		return []*users.Rules{cmp.Or(entry, own.files.Others())}
	case k.lacksEntry():
		return append(lastEntries(k.applying...), own.files.Others())
	}
	return lastEntries(k.applying...)
}

// Live returns a function that has the current Ceilings of the names. It is fast enough for each message.
func (u *Users) Live(names ...string) func() []*users.Rules {
	type answer struct {
		version  uint64
		ceilings []*users.Rules
	}
	var last atomic.Pointer[answer]

	return func() []*users.Rules {
		if a := last.Load(); a != nil && a.version == u.version.Load() {
			return a.ceilings
		}

		a := &answer{version: u.version.Load()}
		for _, name := range names {
			a.ceilings = append(a.ceilings, u.Ceilings(name)...)
		}
		last.Store(a)
		return a.ceilings
	}
}
