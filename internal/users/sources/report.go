package sources

import (
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Refusals returns the settings file and the sources' own files, if their last reload has failed.
func (s *Sources) Refusals() []files.Refusal {
	if s == nil {
		return nil
	}

	all := s.file.Refusals()
	for _, m := range s.all() {
		if source, ok := m.source.(*mosquittoSource); ok {
			all = append(all, source.files.Refusals()...)
		}
	}
	return all
}

// Readings returns the last readings of the settings file and of the sources' own files.
func (s *Sources) Readings() []files.Reading {
	if s == nil {
		return nil
	}

	all := slices.Concat(s.file.Readings(), s.named.Get())
	for _, m := range s.all() {
		if source, ok := m.source.(*mosquittoSource); ok {
			all = append(all, source.files.Readings()...)
		}
	}
	return all
}

// Lifetimes returns those of the authorities in the sources' ca-file.
func (s *Sources) Lifetimes() (all []tlsutil.Lifetime) {
	for _, m := range s.all() {
		all = append(all, m.lifetimes...)
	}
	return all
}

// Kinds returns the type of each source, in the order in which they are asked.
func (s *Sources) Kinds() []string {
	return container.Map(s.all(), func(m *managed) string { return m.kind })
}

// AllowAnonymous reports whether a source is set to admit clients without a user name.
func (s *Sources) AllowAnonymous() bool {
	return slices.ContainsFunc(s.all(), func(m *managed) bool {
		source, ok := m.source.(*mosquittoSource)
		return ok && source.anonymous
	})
}

// TakeUnproven reports whether a source admits a name whatever its password is.
func (s *Sources) TakeUnproven(user string) bool {
	for _, m := range s.all() {
		source, ok := m.source.(*mosquittoSource)
		if !ok {
			continue
		}

		_, listed, _ := source.files.User(user)
		switch {
		case !listed && source.unlisted == unlistedAll:
			return true
		case listed && source.listeners == nil:
			return false // no later source is asked
		}
	}
	return false
}

// MayProve reports whether a source may have a password or token for a user.
func (s *Sources) MayProve(user string) bool {
	return slices.ContainsFunc(s.all(), func(m *managed) bool {
		source, ok := m.source.(*mosquittoSource)
		if !ok {
			return m.kind != ofCluster
		}
		_, listed, _ := source.files.User(user)
		return listed
	})
}

// MosquittoRights returns whom the sources with Mosquitto's files admit and what they allow, in a
// form that nodes can compare.
func (s *Sources) MosquittoRights() (text []byte) {
	for _, m := range s.all() {
		if source, ok := m.source.(*mosquittoSource); ok {
			text = fmt.Appendf(text, "%t %q %x\n", m.allow, source.unlisted, source.files.Digest())
			if source.listeners != nil { // other sources keep the digest that they have in earlier releases
				text = fmt.Appendf(text, "%v\n", source.listeners)
			}
		}
	}
	return text
}

// Unapplied returns the names of the file's settings that have changed, and need a restart.
func (s *Sources) Unapplied() []string {
	if s == nil {
		return nil
	}
	names, _ := s.unapplied.Load().([]string)
	return names
}
