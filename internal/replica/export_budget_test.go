package replica

import (
	"maps"
	"slices"
)

// BaseBudget is a member's budget in a cluster without network delays.
const BaseBudget = baseBudget

// Overload leaves a small state as the death of a member with very many wills would: the member's
// sessions are not settled, and timers wait for the budget.
func (m *Machine) Overload(member int) {
	var res Result
	for _, client := range slices.Sorted(maps.Keys(m.sessions.byClient)) {
		if s := m.sessions.byClient[client]; s.connected && s.conn.Node == member {
			m.endConnection(s, Ended, &res)
			m.settleLater(s, m.time, m.lagFor(s))
		}
	}
	m.assignJobs(&res)
	m.settleClaims(&res)

	m.meter = meter{unbilled: m.budgets.limit()}
	payer := m.budgetOf(member)
	m.bill(payer, &payer.timed)
}

// Decodes reports whether a command is well-formed at the machine's level.
func (m *Machine) Decodes(cmd Command) bool {
	d := newDecoder(cmd.Append(nil), m.level, nil)
	d.command()
	return d.Err == nil
}

// PackAfter sets the number of effects after which a transaction packs its deliveries.
func (m *Machine) PackAfter(effects int) { m.looseEffects = effects }
