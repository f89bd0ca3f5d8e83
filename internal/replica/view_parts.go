package replica

import (
	"time"

	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/claims"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/timers"
)

// The parts can change the state, so the Machine does not hand them out. These methods read them.

// Quotas is [account.Table.Quotas].
func (m *Machine) Quotas(f func(user string, by record.Author)) { m.accounts.Quotas(f) }

// ViewAccount is [account.Table.View].
func (m *Machine) ViewAccount(h account.Holder) account.View { return m.accounts.View(h) }

// ViewAccounts is [account.Table.Fullest].
func (m *Machine) ViewAccounts(most int) (list []account.View, all int) {
	return m.accounts.Fullest(most)
}

// UnnormalizedUsers is [account.Table.UnnormalizedUsers].
func (m *Machine) UnnormalizedUsers(yield func(string) bool) { m.accounts.UnnormalizedUsers(yield) }

// WantsBacklogs is [account.Table.WantsBacklogs].
func (m *Machine) WantsBacklogs() bool { return m.accounts.WantsBacklogs() }

// HasAccount reports whether a user holds something or has a quota.
func (m *Machine) HasAccount(user string) bool {
	return m.accounts.Find(account.UserNamed(user)) != nil
}

// Bans is [bans.Table.Each].
func (m *Machine) Bans(f func(*effect.BanEntry)) { m.bans.Each(f) }

// Entries is [keyvalue.Table.Each].
func (m *Machine) Entries(f func(*effect.KeyValue)) { m.keyValues.Each(f) }

// Marks is [marks.Table.Each].
func (m *Machine) Marks(f func(*effect.KeyValue)) { m.marks.Each(f) }

// Unordered is [keyvalue.Table.Unordered].
func (m *Machine) Unordered() *keyvalue.Unordered { return m.keyValues.Unordered() }

// LongestVacancy is [claims.Table.LongestVacancy].
func (m *Machine) LongestVacancy() (longest time.Duration) { return m.claims.LongestVacancy() }

// ClaimFrom is [claims.Table.From].
func (m *Machine) ClaimFrom(prefix, from string) (v claims.View, ok bool) {
	return m.claims.From(prefix, from)
}

// SomeClaims is [claims.Table.Some].
func (m *Machine) SomeClaims(filter, after string, steps *int, f func(claims.View) bool) (last string, more bool) {
	return m.claims.Some(filter, after, steps, f)
}

// HasClaim is [claims.Table.IsFirst].
func (m *Machine) HasClaim(client, name string) bool { return m.claims.IsFirst(client, name) }

// ViewTimers is [timers.Table.All].
func (m *Machine) ViewTimers(yield func(timers.View) bool) { m.timers.All(yield) }

// HasTimersWithoutNormalName is [timers.Table.LacksNormalName].
func (m *Machine) HasTimersWithoutNormalName(user string) bool {
	return m.timers.LacksNormalName(user)
}

// Bridges is [bridges.Table.View].
func (m *Machine) Bridges() *bridges.View { return m.bridges.View() }

// Bridged is [bridges.Table.Bridged].
func (m *Machine) Bridged(name string) (found bool) { return m.bridges.Bridged(name) }

// BridgeOffsets is [bridges.Table.Offsets].
func (m *Machine) BridgeOffsets(name string, f func(source string, last command.Offset)) {
	m.bridges.Offsets(name, f)
}

// RefusedToRetain is [bridges.Table.RefusedToRetain].
func (m *Machine) RefusedToRetain(c *command.Import, after uint64) bool {
	return m.bridges.RefusedToRetain(c, after)
}
