package history

// A history that is kept only for bridges is mostly sent and removed within seconds. Until the next
// checkpoint the event log has it too, so it need not reach the disk at all. Only whole segments are
// removed or written, so these are kept short while the bridges keep up.
const (
	// minPassing is the size from which a segment is sealed once all bridges have reached it.
	minPassing = 16 << 10
	// maxPassing is how many bytes of sealed segments may wait in memory to be removed.
	maxPassing = 4 << 20
	// maxRewritten is the size from which a checkpoint seals the open segment. Each later checkpoint
	// would write it again.
	maxRewritten = 256 << 10
)

// sealIfPassing seals the open segment if the bridges will soon have sent it. The caller holds mu.
func (s *Store) sealIfPassing() {
	if g := s.open; !s.Keeps() && g != nil && g.size >= minPassing && s.held.Load() > g.first {
		s.rotate()
	}
}

// sealBeforeSync seals a large open segment of a backlog. The caller holds mu.
func (s *Store) sealBeforeSync() {
	if g := s.open; !s.Keeps() && g != nil && g.size >= maxRewritten {
		s.rotate()
	}
}

// mayPostponeWrites reports whether the sealed segments can stay in memory. The caller holds s.disk
// and mu.
func (s *Store) mayPostponeWrites() bool {
	return !s.Keeps() && !s.failed && s.unsavedBytes() < min(maxPassing, s.cfg.Unsaved/4)
}
