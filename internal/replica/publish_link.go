package replica

import "github.com/foxmq/foxmq/internal/cluster/level"

// Link keeps a Publish from overtaking an earlier one of its connection that was refused, and will
// be sent again. The node cannot do that, since it submits both before it has the first result.
// A Link needs level.Chains, unless it is zero.
type Link struct {
	// Unless After is 0, it must be the last Number that was not refused. Otherwise the outcome is Full.
	After uint64
	// Number is 0 if no later Publish depends on this one.
	Number uint64
	// RefuseExpired makes the outcome Full if the message has expired before it was ordered.
	RefuseExpired bool
}

// publishHasLink is the bit above a Publish's packet identifier and checksum.
const publishHasLink = 1 << 48

// publishLinked executes a Publish with a Link.
func (m *Machine) publishLinked(s *session, p *Publish, res *Result) Outcome {
	if p.Link.After != 0 && p.Link.After != s.lastLink {
		return Full
	}

	outcome := m.publish(s, p, res)
	if p.Link.Number != 0 && outcome != Full && outcome != Refused {
		s.lastLink = p.Link.Number
		m.changes.touch(s)
		m.meter.countRehash(s.cost())
	}
	return outcome
}

func (d *decoder) link() Link {
	d.require(level.Chains)
	l := Link{
		After:         d.Uvarint(),
		Number:        d.Uvarint(),
		RefuseExpired: d.flags(2) != 0,
	}
	d.check(l != Link{}, "the flag for a link is set, but the link is zero")
	return l
}
