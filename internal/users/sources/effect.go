package sources

import (
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users"
)

// WarnOfRules logs the lines of Mosquitto's ACL files that have no effect with these settings, now
// and after every reload. Call it before Run. The rules of other sources are known only at a
// login, and the broker reports them.
func (s *Sources) WarnOfRules(topics topic.Settings) {
	for _, m := range s.all() {
		if source, ok := m.source.(*mosquittoSource); ok {
			for _, line := range source.files.Ineffective(topics) {
				s.log.Warn(line.LogLine(), zap.String("file", line.Place), zap.String("filter", line.Filter))
			}
		}
	}

	if s != nil {
		s.topics = topics
	}
}

// WithoutACL returns the names of the Mosquitto sources whose users may do everything.
func (s *Sources) WithoutACL() (names []string) {
	for _, m := range s.all() {
		if source, ok := m.source.(*mosquittoSource); ok {
			// A source that makes everybody anonymous is meant to be open.
			if _, open := source.files.Rules("", ""); open && source.unlisted != unlistedAnonymous {
				names = append(names, m.name)
			}
		}
	}
	return names
}

// warnOfGrant logs what the broker cannot tell from a complete grant: that the source's default
// undoes a denial, and the rules that Grant.add has left out.
func (m *managed) warnOfGrant(l *Login, g *Grant) {
	if !g.Closed && g.compiled().LeavesDollarTopicsOpen() && m.warned.Allow("#") {
		m.log.Warn(users.OpenDollarTopics, zap.String("source", m.name),
			zap.String("hint", `set default = "deny" for the source`))
	}

	for _, r := range g.dropped {
		if m.warned.Allow(r.Filter) {
			rule := users.Ineffective{Filter: l.redact(r.Filter), Why: users.NoEffect(topic.Settings{}, r)}
			m.log.Warn(rule.LogLine(), zap.String("source", m.name), zap.String("filter", rule.Filter))
		}
	}
}
