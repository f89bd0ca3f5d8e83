package history

import (
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/corrections"
)

// noteCorrections copies the state machine's corrections of consensus time. Only Resume and Append
// call it.
func (s *Store) noteCorrections(m *replica.Machine) {
	list := m.Corrections().List()
	s.shift = list.Last().Shift
	s.corrections.Store(&list)
}

// Corrections returns the corrections of consensus time up to Last. It does not block.
func (s *Store) Corrections() corrections.List {
	if list := s.corrections.Load(); list != nil {
		return *list
	}
	return nil
}

// age returns how long ago an index with that consensus time was ordered. Corrections do not count.
func (s *Store) age(index uint64, consensus int64) time.Duration {
	return time.Duration(s.cfg.Now() - s.Corrections().Steady(index, consensus))
}
