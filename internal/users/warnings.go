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
	s.warnOfFilters(p, unknownPlaceholder,
		"unknown placeholders in permissions; use %u for the user name, %c for the client id")
	if s.config.EMQXTopics {
		s.warnOfFilters(p, emqxPrefix,
			"permission has no effect: with --emqx-topics, name the topics without EMQX's prefix")
	}
	for _, line := range p.shadowed() {
		s.log.Warn("permission has no effect: those before it decide about all of its topics",
			zap.String("file", fmt.Sprintf("%s:%d", p.file, line)))
	}
}

// maxCompared is how many earlier rules a rule is compared with, so that the time grows linearly
// with a long list.
const maxCompared = 100

// shadowed returns the lines of the first maxNamed entries that have no effect, because earlier
// entries of the user cover them.
func (p *permissions) shadowed() []int {
	effect := map[int]bool{} // by line: whether the entry has an effect
	for _, rules := range p.users {
		for _, list := range [][]check{rules.publish, rules.subscribe} {
			for i := range list {
				c := &list[i]
				hides := func(earlier check) bool {
					if strings.HasPrefix(c.filter, topic.ReceiptPrefix) &&
						!strings.HasPrefix(earlier.filter, topic.ReceiptPrefix) {
						return false
					}
					return !earlier.exact && earlier.plain == c.plain && earlier.cases&c.cases == c.cases &&
						earlier.covers(verbatim, c.filter)
				}
				effect[c.origin] = effect[c.origin] || !slices.ContainsFunc(list[:min(i, maxCompared)], hides)
			}
		}
	}
	lines := slices.DeleteFunc(slices.Sorted(maps.Keys(effect)), func(line int) bool { return effect[line] })
	return lines[:min(len(lines), maxNamed)]
}

// unknownUsers returns the users who have permissions but are not in users.toml, sorted.
func (p *permissions) unknownUsers(a *accounts) []string {
	known := func(user string) bool { return user == Everyone || user == "" || a.hashes[user] != nil }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.users)), known)
}

// unknownPlaceholder matches what looks like a placeholder, but is neither %u nor %c.
var unknownPlaceholder = regexp.MustCompile(`%[abd-tv-zA-Z]|` + regexp.QuoteMeta(foreignPlaceholder))

// emqxPrefix matches the prefixes that no rule sees if Config.EMQXTopics is set.
var emqxPrefix = regexp.MustCompile(`^\$(delayed|exclusive|queue)/`)

// warnOfFilters logs the filters of one kind, if there are any.
func (s *Store) warnOfFilters(p *permissions, kind *regexp.Regexp, message string) {
	var filters []string
	for _, rules := range p.users {
		filters = append(filters, rules.oddFilters...)
	}
	slices.Sort(filters)
	filters = slices.DeleteFunc(slices.Compact(filters), func(f string) bool { return !kind.MatchString(f) })
	if len(filters) > 0 {
		s.log.Warn(message, zap.String("file", p.file), zap.Int("count", len(filters)),
			zap.Strings("filters", filters[:min(len(filters), maxNamed)]))
	}
}
