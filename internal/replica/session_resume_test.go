package replica_test

import (
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

// listSessions reads a resumed session as its node does, in small windows, and fills in the lists
// that the result has by itself below level.ShortResumes.
func listSessions(m *replica.Machine, res *replica.Result) {
	for _, e := range res.Effects {
		s := e.Session
		if s == nil || m.Level() < level.ShortResumes {
			continue
		}

		for next, current := uint64(0), true; current && next < s.Next; {
			var w replica.Window
			w, current = m.Window(e.Conn, next, s.Next, 2)
			s.Unfinished = append(s.Unfinished, w.Deliveries...)
			next = w.Next
		}

		ids := m.Resumption(e.ClientID).Unreleased
		for id := 1; ids != nil && id <= math.MaxUint16; id++ {
			if ids.Has(uint16(id)) {
				s.Unreleased = append(s.Unreleased, uint16(id))
			}
		}
	}
}
