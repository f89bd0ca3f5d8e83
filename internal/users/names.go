package users

import "strings"

// names are a client's names, which replace %u and %c in permissions.
type names struct {
	user   string // %u; "" if anonymous
	client string // %c
}

// fit reports whether the names can replace the placeholders of a filter. A name that is empty, has a slash or a
// wildcard, or begins with $ could widen the filter.
func (n names) fit(filter string) bool {
	if strings.IndexByte(filter, '%') < 0 { // most filters
		return true
	}
	return (!strings.Contains(filter, "%u") || FitsLevel(n.user)) && (!strings.Contains(filter, "%c") || FitsLevel(n.client))
}

// FitsLevel reports whether a name can replace a placeholder without changing the shape of the filter.
func FitsLevel(name string) bool {
	return name != "" && name[0] != '$' && !strings.ContainsAny(name, "/+#")
}

// fill returns the filter with the names in place of its placeholders, whether they fit or not.
func (n names) fill(filter string) string {
	parts := strings.Split(filter, "%u") // so that a %c in the user name stays
	for i, part := range parts {
		parts[i] = strings.ReplaceAll(part, "%c", n.client)
	}
	return strings.Join(parts, n.user)
}

// foreignPlaceholder begins a placeholder of other brokers, such as ${username}. Only sources fill those in.
const foreignPlaceholder = "${"

// widenUnknown replaces each level that has a foreign placeholder by +, for a rule that denies. Taken literally, it would deny nothing.
func widenUnknown(filter string) string {
	if !strings.Contains(filter, foreignPlaceholder) {
		return filter
	}
	levels := strings.Split(filter, "/")
	for i, level := range levels {
		if strings.Contains(level, foreignPlaceholder) {
			levels[i] = "+"
		}
	}
	return strings.Join(levels, "/")
}

// spell reports whether a level of a filter, with the names filled in, equals text. It does not allocate.
func (n names) spell(level, text string) bool {
	for {
		at := strings.IndexByte(level, '%')
		if at < 0 || at+1 == len(level) {
			return level == text
		}
		literal, rest := level[:at], level[at+2:]
		var name string
		switch level[at+1] {
		case 'u':
			name = n.user
		case 'c':
			name = n.client
		default: // a literal %, which may be followed by a placeholder
			literal, rest = level[:at+1], level[at+1:]
		}
		if !strings.HasPrefix(text, literal) || !strings.HasPrefix(text[len(literal):], name) {
			return false
		}
		level, text = rest, text[len(literal)+len(name):]
	}
}
