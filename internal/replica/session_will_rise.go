package replica

// CheckWill adds the WillCheck to a will whose CONNECT was submitted below level.DeniedWills. The
// outcome is Unknown if the connection has no such will, and Full if the check's texts find no room.
type CheckWill struct {
	Connection uint64
	Check      WillCheck
}

func (c *CheckWill) connection() uint64 { return c.Connection }

// Append implements Command.
func (c *CheckWill) Append(dst []byte) []byte {
	dst = appendHead(dst, kindCheckWill, c.Connection)
	return c.Check.append(dst)
}

func (d *decoder) checkWill() *CheckWill {
	return &CheckWill{
		Connection: d.connection(),
		Check:      *d.willCheck(),
	}
}

func (m *Machine) checkWill(s *session, check *WillCheck) Outcome {
	if s.will == nil || s.checked != nil {
		return Unknown
	}

	cost := check.size()
	fits := within(m.limits.SessionBytes, m.counts.SessionBytes, cost)
	if !fits || !m.allows(m.exceeds(s.account, PoolWillBytes, m.willPool(), cost, cost)) {
		return Full
	}

	m.meter.count(1, recordPrice)
	m.setWill(s, &Connect{Will: s.will, WillInstructions: s.willInstructions, WillCheck: check})
	m.changes.touch(s)
	return Applied
}
