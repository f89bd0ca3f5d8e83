// Package topic implements topic names and topic filters: validation, matching, and
// efficient search.
//
// A Trie holds the filters of subscriptions and finds those that match a name. Names holds names
// and finds those that match a filter, in order. Match compares one filter with one name; the tests
// use it as the reference for Trie and Names.
//
// # Concurrency
//
// Trie and Names have no locks: each belongs to one goroutine, or is guarded by its owner's lock.
// Even a search may change them.
package topic

import (
	"math"
	"strings"
	"unicode/utf8"
)

// MaxLevels limits the levels of a filter, and so the depth of a Trie. MQTT has no such limit.
const MaxLevels = 200

// ValidName reports whether s is a topic name: at least one character [MQTT-4.7.3-1], no
// wildcards [MQTT-4.7.0-1], no U+0000 [MQTT-4.7.3-2], and at most 65,535 bytes [MQTT-4.7.3-3] of
// UTF-8 [MQTT-1.5.4-1].
func ValidName(s string) bool { return validText(s) && !hasWild(s) }

// ValidFilter reports whether s is a topic filter, but not a shared subscription. The rules are
// those for names, except that + may stand for a level [MQTT-4.7.1-2] and # for the last level and
// everything below [MQTT-4.7.1-1]. It may have at most MaxLevels levels.
func ValidFilter(s string) bool {
	if !validText(s) || strings.Count(s, "/") >= MaxLevels {
		return false
	}

	for more := true; more; {
		var level string
		level, s, more = strings.Cut(s, "/")
		if level == "#" && !more || level == "+" {
			continue
		}
		if hasWild(level) {
			return false
		}
	}
	return true
}

// hasWild reports whether s has a wildcard. Two searches for one byte are several times faster than
// one search for both.
func hasWild(s string) bool { return strings.IndexByte(s, '+') >= 0 || strings.IndexByte(s, '#') >= 0 }

func validText(s string) bool {
	return s != "" && len(s) <= math.MaxUint16 && utf8.ValidString(s) && strings.IndexByte(s, 0) < 0
}

// SharePrefix begins the filter of a shared subscription.
const SharePrefix = "$share/"

// ExclusivePrefix begins a shared subscription that admits only one member, from machine level
// 7 on.
const ExclusivePrefix = SharePrefix + "$foxmq-exclusive/"

// Parse parses the filter of a SUBSCRIBE or UNSUBSCRIBE: a topic filter, or a shared subscription
// $share/group/filter [MQTT-4.8.2-1] [MQTT-4.8.2-2]. The group is empty for a topic filter.
func Parse(s string) (group, filter string, ok bool) {
	rest, shared := strings.CutPrefix(s, SharePrefix)
	if !shared {
		return "", s, ValidFilter(s)
	}

	group, filter, ok = strings.Cut(rest, "/")
	ok = ok && ValidName(group) && len(s) <= math.MaxUint16 && ValidFilter(filter)
	return group, filter, ok
}

// Match reports whether a valid filter matches a valid name. A filter that begins with a wildcard
// matches no name that begins with $ [MQTT-4.7.2-1].
func Match(filter, name string) bool {
	if hidden(name) && wild(filter) {
		return false
	}

	wanted, levels := strings.Split(filter, "/"), strings.Split(name, "/")
	for i, level := range wanted {
		if level == "#" { // # includes the parent level
			return true
		}
		if i == len(levels) || level != "+" && level != levels[i] {
			return false
		}
	}
	return len(wanted) == len(levels)
}

// hidden reports whether the name begins with $, so that a wildcard in the first level does not
// match it.
func hidden(name string) bool { return strings.HasPrefix(name, "$") }

// wild reports whether the filter begins with a wildcard.
func wild(filter string) bool {
	return strings.HasPrefix(filter, "+") || strings.HasPrefix(filter, "#")
}
