package mosquitto

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/container"
)

// acl is the content of an ACL file. It is immutable, except for the field sharing.
type acl struct {
	anonymous rights
	users     map[string]*rights
	patterns  rights // the pattern lines, which apply to all clients and may contain %c and %u

	reserved []placedRule // the lines whose topic begins with $, which may have no effect

	sharing sharing
}

// rights are a group of topic or pattern lines. Denials are applied first, wherever they are in
// the file.
type rights struct{ denied, allowed []users.Rule }

func (r *rights) add(rule users.Rule) {
	if rule.Allow {
		r.allowed = append(r.allowed, rule)
	} else {
		r.denied = append(r.denied, rule)
	}
}

func (r *rights) len() int { return len(r.denied) + len(r.allowed) }

// parseACL parses an ACL file. As in Mosquitto, words are separated by spaces only, and # begins a
// comment only at the start of a line.
func parseACL(path string, data []byte) (*acl, error) {
	a := &acl{users: map[string]*rights{}}
	current := &a.anonymous
	for i, line := range strings.Split(string(data), "\n") {
		line = strings.TrimRight(line, "\t\n\v\f\r ")
		if strings.HasPrefix(line, "#") {
			continue
		}
		word, rest := cutWord(line)
		var err error
		switch word {
		case "":
		case "user":
			rest = strings.TrimSpace(rest)
			if rest == "" {
				err = errors.New("user without a name")
				break
			}
			if a.users[rest] == nil {
				a.users[rest] = &rights{}
			}
			current = a.users[rest]
		case "topic", "pattern":
			to := current
			if word == "pattern" {
				to = &a.patterns
			}
			var rule users.Rule
			rule, err = parseRule(rest)
			if err == nil {
				to.add(rule)
			}
			if strings.HasPrefix(rule.Filter, "$") {
				a.reserved = append(a.reserved, placedRule{rule, fmt.Sprintf("%s:%d", path, i+1)})
			}
		default:
			err = fmt.Errorf("%q is none of user, topic and pattern", word)
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
	}

	a.sharing.read(&a.patterns)
	return a, nil
}

// cutWord returns the first word of a text, and the rest of the text.
func cutWord(s string) (word, rest string) {
	word, rest, _ = strings.Cut(strings.TrimLeft(s, " "), " ")
	return word, rest
}

// parseRule parses the rest of a line after the word "topic" or "pattern". A single word is a topic
// that may be read and written.
func parseRule(s string) (users.Rule, error) {
	access, filter := cutWord(s)
	filter = strings.TrimSpace(filter)
	if filter == "" {
		access, filter = "readwrite", access
	}
	r := users.Rule{Allow: access != "deny", Publish: access != "read", Subscribe: access != "write", Filter: filter}
	switch {
	case access != "read" && access != "write" && access != "readwrite" && access != "deny":
		return r, fmt.Errorf("%q is none of read, write, readwrite and deny", access)
	case !topic.ValidFilter(filter):
		return r, fmt.Errorf("%q is not a topic filter", filter)
	}
	return r, nil
}

// of returns the topic lines of a user.
func (a *acl) of(user string) *rights {
	if user == "" {
		return &a.anonymous
	}
	return cmp.Or(a.users[user], &rights{})
}

// rules returns a client's rules. The first rule that matches decides, and an action that no rule
// matches is denied. An anonymous client's user is "". As in Mosquitto, the pattern lines come
// after the user's topic lines, so they cannot deny what a topic line allows.
func (a *acl) rules(v Version, user, client string) []users.Rule {
	own := a.of(user)
	list := []users.Rule{}
	add := func(r users.Rule, filled string) {
		if r.Allow && strings.HasPrefix(filled, "$") && !strings.HasPrefix(r.Filter, "$") {
			return // a name must not give access to the system's topics
		}
		r.Filter = filled
		if literal(&r) {
			list = append(list, r)
		} else if !r.Allow && !topic.ValidFilter(r.Filter) {
			// Filling in a name has made the filter too long or too deep.
			list = append(list, denyAll)
		}
	}
	for _, r := range slices.Concat(own.denied, own.allowed) {
		add(r, r.Filter)
	}
	widens := strings.ContainsAny(user+client, "+#") // such names could widen a pattern, so only the denials apply
	names := strings.NewReplacer("%c", client, "%u", user)
	for _, r := range slices.Concat(a.patterns.denied, a.patterns.allowed) {
		if r.Allow && (widens || v == Version21 && !fillsWholeLevels(r.Filter, user, client)) {
			continue
		}
		if user != "" || !strings.Contains(r.Filter, "%u") {
			add(r, names.Replace(r.Filter))
		}
	}
	if widens && a.patterns.len() > 0 {
		return append(list, denyAll)
	}
	return list
}

// rulesOfAnyClient returns a user's rules with %c for the client ID.
func (a *acl) rulesOfAnyClient(v Version, user string) []users.Rule {
	client := rand.Text() // no filter contains it
	list := a.rules(v, user, client)
	for i := range list {
		list[i].Filter = strings.ReplaceAll(list[i].Filter, client, "%c")
	}
	return list
}

// denyAll ends a list whose remaining rules cannot be applied safely. It denies all that # matches,
// even if the default is allow.
var denyAll = users.Rule{Publish: true, Subscribe: true, Filter: "#"}

// fillsWholeLevels reports whether each placeholder of a pattern is a whole topic level, and is
// replaced by a name that is one level.
func fillsWholeLevels(pattern, user, client string) bool {
	for level := range strings.SplitSeq(pattern, "/") {
		name, whole := map[string]string{"%u": user, "%c": client}[level]
		if whole && (name == "" || strings.Contains(name, "/")) || !whole && hasPlaceholder(level) {
			return false
		}
	}
	return true
}

func hasPlaceholder(s string) bool { return strings.Contains(s, "%u") || strings.Contains(s, "%c") }

// partial returns the first allowing pattern in which a placeholder is only part of a topic level,
// or "".
func (a *acl) partial() string {
	return container.Find(a.patterns.allowed,
		func(r users.Rule) bool { return !fillsWholeLevels(r.Filter, "user", "client") }).Filter
}

// literal prepares a rule whose placeholders have been filled in, and reports whether the rule
// should be kept. If the filter still contains %u or %c, users.Rule would take them for
// placeholders. Then an allow rule is left out, and in a deny rule those levels become +.
func literal(r *users.Rule) bool {
	if hasPlaceholder(r.Filter) {
		if r.Allow {
			return false
		}
		r.Filter = users.Widen(r.Filter, "%u", "%c")
	}
	return topic.ValidFilter(r.Filter) && !strings.HasPrefix(r.Filter, "$share/")
}
