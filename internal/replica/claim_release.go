package replica

import (
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// A lease can last two days, and a captured node can have chosen it. The cluster cannot shorten the
// vacancy, since the last holder may still believe in its claim. An operator may know better.

// ReleaseClaim passes a vacant name on before its lease ends. It is an operator's command. The outcome
// is Unknown unless the name is vacant.
type ReleaseClaim struct{ Name string }

// Append implements Command.
func (c *ReleaseClaim) Append(dst []byte) []byte {
	dst = append(dst, kindReleaseClaim)
	return appendString(dst, c.Name)
}

func (d *decoder) releaseClaim() *ReleaseClaim {
	d.require(level.ReleasedClaims)
	c := &ReleaseClaim{Name: string(d.Block(MaxClaimName))}
	d.check(ValidClaimName(c.Name), "invalid name of a claim")
	return c
}

func (c *ReleaseClaim) apply(m *Machine, _ *Result) Outcome {
	l := m.claims.lineOf(c.Name)
	if l == nil || l.first == nil || l.first.until == 0 {
		return Unknown
	}

	l.first.reserved = 0
	m.endVacancy(l.first)
	return Applied
}

// LongestVacancy returns how long clients still have to wait for a vacant name, at most. Of very many
// names it examines only a part.
func (m *Machine) LongestVacancy() (longest time.Duration) {
	const examined = 1 << 14

	lapsed := m.claims.lapsed
	for _, t := range lapsed[max(0, len(lapsed)-examined):] { // late times gather at the heap's end
		if t.next != nil {
			longest = max(longest, time.Duration(t.until-m.running.now))
		}
	}
	return longest
}
