package users

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// maxNamed limits the users or filters that a warning names, and the errors reported for a file.
const maxNamed = 10

// warn logs permissions without effect, which are probably mistakes.
func (s *Store) warn() {
	p, a := s.permissions.Load(), s.accounts.Load()
	if unknown := p.unknownUsers(a); len(unknown) > 0 && !s.config.Certified && !s.Trusts() {
		s.log.Warn("permissions of unknown users have no effect",
			zap.String("file", p.file), zap.Int("count", len(unknown)),
			zap.Strings("users", unknown[:min(len(unknown), maxNamed)]))
	}

	if p.emptyDefault > 0 {
		s.log.Warn("default is empty, so everything that no rule decides is allowed", p.place(p.emptyDefault),
			zap.String("hint", `write default = "deny", or "allow" if that is meant`))
	}

	var odd, unread []string
	for _, rules := range p.users {
		odd = append(odd, rules.oddFilters...)
		for _, c := range rules.unreadBids() {
			unread = append(unread, c.filter)
		}
	}
	s.warnOfFilters(p, unread, Ineffective{Why: unreadReason}.LogLine())
	s.warnOfFilters(p, odd, "unknown placeholders in permissions; use %u for the user name, %c for the client id")

	s.warnOfEntries(p)
	if lines := p.openDenials(); len(lines) > 0 {
		s.log.Warn(OpenDollarTopics, p.place(lines[0]), zap.Int("users", len(lines)),
			zap.String("hint", `begin the file with default = "deny", and allow what users need, such as $SYS/#`))
	}
	for _, line := range p.shadowed() {
		s.log.Warn(Ineffective{Why: shadowedReason}.LogLine(), p.place(line))
	}
}

// WarnOfUnlistedNames warns if a certificate or a trusted network admits names that no file lists,
// and the default then allows them everything. The caller must know that no source takes all names.
func (s *Store) WarnOfUnlistedNames() {
	p := s.permissions.Load()
	if s.config.RefusesUnlisted || p.users[Everyone] != nil || !p.others.Open() {
		return
	}

	if s.config.Certified || s.accounts.Load().trustsUnlisted(p) {
		s.log.Warn("a certificate or trusted client with an unlisted name may use all ordinary topics",
			zap.String("file", p.file),
			zap.String("hint", `give each such client a user or an entry, and set unlisted-names = "refuse"`))
	}
}

// trustsUnlisted reports whether an access rule trusts a name that has neither a user nor an entry.
func (a *accounts) trustsUnlisted(p *permissions) bool {
	unlisted := func(pattern string) bool {
		isListed := pattern == "" || a.hashes[pattern] != nil || p.users[pattern] != nil
		return !isListed || strings.HasSuffix(pattern, "*")
	}
	return slices.ContainsFunc(a.access, func(r accessRule) bool {
		return r.Action == "trust" && (r.Users == nil || slices.ContainsFunc(r.Users, unlisted))
	})
}

// warnOfEntries logs the first maxNamed entries that have no effect wherever they stand. Those with
// EMQX's prefixes share one more line.
func (s *Store) warnOfEntries(p *permissions) {
	settings := topic.Settings{EMQX: s.config.EMQXTopics}
	var ofEMQX []string
	named := 0
	for _, entry := range p.special {
		found := Ineffective{Filter: entry.rules[0].Filter, Why: NoEffect(settings, entry.rules...)}
		switch {
		case found.Why == topic.EMQXRule:
			ofEMQX = append(ofEMQX, found.Filter)
		case found.Why != "" && named < maxNamed:
			s.log.Warn(found.LogLine(), p.place(entry.line), zap.String("filter", found.Filter))
			named++
		}
	}
	s.warnOfFilters(p, ofEMQX, Ineffective{Why: topic.EMQXRule}.LogLine())
}

func (p *permissions) place(line int) zap.Field {
	return zap.String("file", fmt.Sprintf("%s:%d", p.file, line))
}

// shadowed returns the lines of the first maxNamed entries that have no effect, because earlier
// entries of the user cover them.
func (p *permissions) shadowed() []int {
	return shadowedOrigins(slices.Collect(maps.Values(p.users))...)
}

// openDenials returns a line for each user whose entry denies # while the default allows, sorted.
func (p *permissions) openDenials() (lines []int) {
	for _, rules := range p.users {
		if c := rules.openDenial(); c != nil {
			lines = append(lines, c.origin)
		}
	}
	slices.Sort(lines)
	return lines
}

// unknownUsers returns the users who have permissions but are not in users.toml, sorted.
func (p *permissions) unknownUsers(a *accounts) []string {
	known := func(user string) bool { return user == Everyone || user == "" || a.hashes[user] != nil }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.users)), known)
}

// unknownPlaceholder matches what looks like a placeholder, but is neither %u nor %c.
var unknownPlaceholder = regexp.MustCompile(`%[abd-tv-zA-Z]|` + regexp.QuoteMeta(foreignPlaceholder))

// warnOfFilters logs the filters of one kind, if there are any.
func (s *Store) warnOfFilters(p *permissions, filters []string, message string) {
	slices.Sort(filters)
	filters = slices.Compact(filters)
	if len(filters) > 0 {
		s.log.Warn(message, zap.String("file", p.file), zap.Int("count", len(filters)),
			zap.Strings("filters", filters[:min(len(filters), maxNamed)]))
	}
}
