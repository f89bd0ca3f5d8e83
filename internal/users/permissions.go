package users

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// permissionsFile is the structure of permissions.toml.
type permissionsFile struct {
	Default     tomlfile.Located[string] `toml:"default" spelling:"one"`
	Permissions map[string]struct {
		Superuser tomlfile.Located[bool] `toml:"superuser" spelling:"one"`
		Topic     []topicEntry           `toml:"topic" spelling:"one"`
	} `toml:"permissions"`
}

type topicEntry struct {
	Filter  tomlfile.Located[string] `toml:"filter" spelling:"one"`
	Exact   bool                     `toml:"exact" spelling:"one"`
	Allowed []string                 `toml:"allowed" spelling:"one"`
	Denied  []string                 `toml:"denied" spelling:"one"`
	QoS     []int                    `toml:"qos" spelling:"one"`
	Retain  *bool                    `toml:"retain" spelling:"one"`
}

// actions are the words of allowed and denied. The rule for "first" must come before that for
// "publish", which includes bids.
var actions = []string{"first", "publish", "subscribe"}

func (e *topicEntry) names(action string) bool {
	return slices.Contains(e.Allowed, action) || slices.Contains(e.Denied, action)
}

func (e *topicEntry) allows(action string) bool {
	return slices.Contains(e.Allowed, action) && !slices.Contains(e.Denied, action)
}

// partial reports whether the entry leaves the actions that it does not name to later entries.
func (e *topicEntry) partial() bool { return e.Exact || e.QoS != nil || e.Retain != nil }

// needsRule reports whether the entry stands for a rule about the action.
func (e *topicEntry) needsRule(action string) bool {
	if action == "first" {
		included := e.allows("first") && e.allows("publish")
		return e.names("first") && !included
	}
	return e.names(action) || !e.partial()
}

// permissions is the content of permissions.toml. It is immutable.
type permissions struct {
	file   string
	text   []byte
	users  map[string]*Rules
	others *Rules // for users without an entry

	special      []placedEntry // the entries that NoEffect may find fault with
	emptyDefault int           // the line of default = "", or 0
}

// placedEntry has the rules that one entry of the file stands for.
type placedEntry struct {
	rules []Rule
	line  int
}

// of returns the user's rules, or the rules for users without an entry.
func (p *permissions) of(user string) *Rules {
	return cmp.Or(p.users[Normal(user)], p.others)
}

// Permissions returns the rules in force of each entry of permissions.toml, and of all other users.
func (s *Store) Permissions() (byUser map[string]*Rules, others *Rules) {
	p := s.permissions.Load()
	return maps.Clone(p.users), p.others
}

// PermissionsText returns the text of permissions.toml that is in force. It must not be changed.
func (s *Store) PermissionsText() []byte { return s.permissions.Load().text }

func parsePermissions(path string, data []byte) (*permissions, error) {
	var f permissionsFile
	if err := tomlfile.Decode(path, data, &f); err != nil {
		return nil, err
	}
	wrong := errorList{path: path, data: data}
	if d := f.Default.Value; d != "" && d != "allow" && d != "deny" {
		wrong.add("default", errors.New(`default is "allow" or "deny"`))
	}
	otherwise := check{allow: f.Default.Value != "deny", origin: f.Default.Line}
	p := &permissions{
		file:   path,
		text:   data,
		users:  make(map[string]*Rules, len(f.Permissions)),
		others: &Rules{otherwise: otherwise},
	}
	if f.Default.Value == "" {
		p.emptyDefault = f.Default.Line
	}
	p.others.unconfigured = f.Default.Value == "" && len(f.Permissions) == 0
	for _, user := range slices.Sorted(maps.Keys(f.Permissions)) {
		name := Normal(user)
		entry := f.Permissions[user]
		key := "permissions." + user
		if p.users[name] == nil { // two entries whose names differ only in Unicode normalization are merged
			p.users[name] = &Rules{otherwise: otherwise}
		}
		rules := p.users[name]
		if entry.Superuser.Value {
			rules.otherwise = check{allow: true, origin: entry.Superuser.Line}
			for _, rule := range SuperuserRules() {
				_ = rules.add(&rule, rules.otherwise.origin) // its filter is valid
			}
			if len(entry.Topic) > 0 {
				wrong.add(key+".superuser",
					fmt.Errorf("permissions of %q: a superuser may do everything; remove superuser or the topics",
						user))
			}
		}
		for i := range entry.Topic {
			if field, err := p.addEntry(&entry.Topic[i], rules); err != nil {
				wrong.add(fmt.Sprintf("%s.topic[%d].%s", key, i, field), fmt.Errorf("permissions of %q: %w", user, err))
			}
		}
	}
	if err := wrong.err(); err != nil {
		return nil, err
	}
	p.others = cmp.Or(p.users[Everyone], p.others)
	return p, nil
}

// addEntry adds the rules of an entry. An action that is neither allowed nor denied is denied,
// unless the entry sets `exact`, `qos` or `retain`. With an error it also returns the TOML key
// that is wrong.
func (p *permissions) addEntry(e *topicEntry, rules *Rules) (key string, err error) {
	r := Rule{Filter: e.Filter.Value, Exact: e.Exact}
	if e.QoS != nil {
		r.QoS, err = QoSList(e.QoS)
		if err != nil {
			return "qos", err
		}
	}
	if e.Retain != nil {
		r.Retained, r.Unretained = *e.Retain, !*e.Retain
	}

	named := slices.Concat(e.Allowed, e.Denied)
	unknown := func(action string) bool { return !slices.Contains(actions, action) }
	switch {
	case slices.ContainsFunc(named, unknown):
		return "allowed", errors.New(`allowed and denied are lists of "publish", "subscribe" and "first"`)
	case e.partial() && len(named) == 0:
		return "filter", errors.New("an entry with exact, qos or retain needs allowed or denied")
	case e.Retain != nil && e.names("subscribe"):
		return "retain", errors.New(`retain is about "publish" only; write another entry for "subscribe"`)
	case r.Unretained && e.names("first"):
		return "retain", errUnretainedBid
	}

	var added []Rule
	for _, action := range actions {
		if !e.needsRule(action) {
			continue
		}
		r.First = action == "first"
		r.Publish = action == "publish"
		r.Subscribe = action == "subscribe"
		r.Allow = e.allows(action)
		if err := rules.add(&r, e.Filter.Line); err != nil {
			return "filter", err
		}
		added = append(added, r)
	}

	if r.Exact || strings.HasPrefix(r.Filter, "$") {
		p.special = append(p.special, placedEntry{added, e.Filter.Line})
	}
	return "", nil
}

// errorList collects the first maxNamed errors of a file.
type errorList struct {
	path  string
	data  []byte
	lines map[string]int // nil until the first error
	errs  []*tomlfile.Error
}

// add adds an error with the line of the key, or of the nearest enclosing table if the key
// is missing.
func (l *errorList) add(key string, err error) {
	if len(l.errs) == maxNamed {
		return
	}
	if l.lines == nil {
		l.lines = tomlfile.Lines(l.data)
	}
	for l.lines[key] == 0 && strings.Contains(key, ".") {
		key, _, _ = strings.CutLast(key, ".")
	}
	l.errs = append(l.errs, &tomlfile.Error{File: l.path, Line: l.lines[key], Err: err})
}

// err returns all errors joined into one, sorted by line, or nil.
func (l *errorList) err() error {
	slices.SortStableFunc(l.errs, func(a, b *tomlfile.Error) int { return a.Line - b.Line })
	all := container.Map(l.errs, func(err *tomlfile.Error) error { return err })
	return errors.Join(all...)
}
