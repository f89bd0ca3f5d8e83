package history

import (
	"time"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/corrections"
	"github.com/foxmq/foxmq/internal/replica/effect"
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

// followsLongPause reports whether a transaction would keep much older entries of the open segment from
// ending. Ticks seal such a segment, but not before the node knows the time. The caller holds mu.
func (s *Store) followsLongPause(r *effect.Result) bool {
	previous := s.steady
	s.steady = r.SteadyTime()
	return s.cfg.Age > 0 && !s.open.empty() && time.Duration(s.steady-previous) > s.cfg.Age/segmentsPerLimit
}

// youngerThan returns the highest index at a segment boundary such that all earlier entries are older.
func (s *Store) youngerThan(age time.Duration) uint64 {
	steps := s.Corrections()
	steady := s.cfg.Now() - int64(age)
	return s.before(steady, steps.Steady)
}
