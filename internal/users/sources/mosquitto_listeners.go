package sources

import "slices"

// serves reports whether the source is asked for the clients of a listener.
func (m *managed) serves(listener string) bool {
	source, ok := m.source.(*mosquittoSource)
	return !ok || source.listeners == nil || slices.Contains(source.listeners, listener)
}

// Listeners returns the listeners that the sources name, and those on which one of them lets everybody
// do everything.
func (s *Sources) Listeners() (named, open []string) {
	for _, m := range s.all() {
		source, ok := m.source.(*mosquittoSource)
		if !ok {
			continue
		}

		named = append(named, source.listeners...)
		takesAnyName := source.unlisted == unlistedAll || source.unlisted == unlistedAnonymous
		if _, noACL := source.files.Rules("", ""); noACL && takesAnyName {
			open = append(open, source.listeners...)
		}
	}
	return named, open
}
