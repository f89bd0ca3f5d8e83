// Package expiry reads the setting message-expiry, which gives an expiry interval to messages that
// have none. rules.go parses and matches the rules, and setting.go keeps those that are in force.
package expiry

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// never stands in place of a time, for topics that are exempt from an earlier rule.
const never = "never"

// reserved has the first levels of the topics to which no rule applies. Nothing is published there,
// or the cluster and its clients rely on what is, as on elections and bridges' dead letters.
var reserved = []string{"$SYS", "$election", "$foxmq", "$queue", "$share", "$sparkplug"}

// rule gives the topics of a filter an expiry interval.
type rule struct {
	filter  string
	seconds uint32 // 0: never
}

// Rules is a list of rules, of which the last one that matches a topic decides. Nil is the empty
// list. Rules never change, so any goroutine may use them.
type Rules struct {
	list    []rule
	filters topic.Trie[int, struct{}] // the keys are indexes of list
}

// Parse reads rules that are separated by commas, such as sensors/#=1h,sensors/config/#=never.
func Parse(list string) (*Rules, error) { return parseAll(config.SplitList(list)) }

// parseAll reads one rule from each text.
func parseAll(texts []string) (*Rules, error) {
	if len(texts) == 0 {
		return nil, nil
	}

	all := &Rules{}
	for i, text := range texts {
		r, err := parseRule(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %.200q: %w", config.ExpiryKey, text, err)
		}
		all.list = append(all.list, r)
		all.filters.Subscribe(r.filter, i, struct{}{})
	}

	if err := all.check(); err != nil {
		return nil, fmt.Errorf("%s: %w", config.ExpiryKey, err)
	}
	return all, nil
}

// parseRule reads FILTER=TIME. It splits at the last equals sign, since a filter may have some too.
func parseRule(text string) (rule, error) {
	filter, interval, found := strings.CutLast(text, "=")
	filter = strings.TrimSpace(filter)
	interval = strings.TrimSpace(interval)
	first, _, _ := strings.Cut(filter, "/")

	switch {
	case !found:
		return rule{}, hint.With(errors.New("want FILTER=TIME, such as sensors/#=1h"),
			"each filter needs its own time; one with a comma needs an array in %s", config.SettingsFile)
	case beginsWithRule(filter):
		return rule{}, errors.New("want one rule in each string of the array")
	case !topic.ValidFilter(filter):
		return rule{}, errors.New("want a topic filter before the =, such as sensors/+/heat or sensors/#")
	case slices.Contains(reserved, first):
		return rule{}, hint.With(fmt.Errorf("no rule applies below %s", first),
			"name the topics on which the messages are published, without this prefix")
	case interval == never:
		return rule{filter: filter}, nil
	}

	d, err := config.ParseTime(interval, time.Second, math.MaxUint32*time.Second)
	if err != nil {
		return rule{}, fmt.Errorf("%w, or %s", err, never)
	}
	return rule{filter: filter, seconds: uint32((d + time.Second - 1) / time.Second)}, nil
}

// beginsWithRule reports whether a filter is more likely a list of rules.
func beginsWithRule(filter string) bool {
	before, _, hasComma := strings.Cut(filter, ",")
	if !hasComma {
		return false
	}
	_, err := parseRule(before)
	return err == nil
}

// check returns an error if a rule can never decide. That is refused, since an exception that stands
// before its general rule would lose the messages that it is meant to keep.
func (all *Rules) check() (err error) {
	if !all.filters.MatchOnlyReads() {
		return hint.With(errors.New("the filters have + at too many different levels"), "combine some with #")
	}

	// A filter that covers another one matches any of its topics, so one of them finds the candidates.
	toTopic := strings.NewReplacer("+", "x", "#", "x")
	for i, r := range all.list {
		all.filters.Match(toTopic.Replace(r.filter), func(other int, _ struct{}) {
			if later := all.list[other].filter; other > i && topic.Covers(later, r.filter) {
				err = fmt.Errorf("the rule for %.200q is overridden by the later one for %.200q", r.filter, later)
			}
		})
		if err != nil {
			return hint.With(err, "the last rule that matches decides, so put exceptions last")
		}
	}
	return nil
}

// Interval returns the expiry interval of a topic in seconds, or 0 if it has none.
func (all *Rules) Interval(name string) uint32 {
	if all == nil {
		return 0
	}

	last := -1
	all.filters.Match(name, func(i int, _ struct{}) { last = max(last, i) })
	if last < 0 {
		return 0
	}
	return all.list[last].seconds
}

// Len returns the number of rules.
func (all *Rules) Len() int {
	if all == nil {
		return 0
	}
	return len(all.list)
}

// Canonical returns the rules in a form that nodes can compare, however their times are spelled.
func (all *Rules) Canonical() (text []byte) {
	if all == nil {
		return nil
	}
	for _, r := range all.list {
		text = fmt.Appendf(text, "%s\x00%d\x00", r.filter, r.seconds)
	}
	return text
}
