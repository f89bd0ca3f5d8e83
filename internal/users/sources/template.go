package sources

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// template is a text with placeholders such as ${username}.
type template string

var placeholder = regexp.MustCompile(`\$\{[^}]*\}`)

// values has what each placeholder stands for.
var values = map[string]func(l *Login) string{
	"${clientid}": func(l *Login) string { return l.ClientID },
	"${username}": func(l *Login) string { return l.User },
	"${password}": func(l *Login) string { return string(l.Password) },
	"${peerhost}": func(l *Login) string {
		if !l.Address.IsValid() {
			return ""
		}
		return l.Address.String()
	},
	certificateName: func(l *Login) string {
		if !l.Certified {
			return ""
		}
		return l.User
	},
}

const certificateName = "${cert_common_name}"

func (t template) check() error {
	for _, name := range placeholder.FindAllString(string(t), -1) {
		if values[name] == nil {
			return fmt.Errorf("unknown placeholder %s; there are %s", name, strings.Join(slices.Sorted(maps.Keys(values)), ", "))
		}
	}
	return nil
}

// fill returns the text for a login. What a client has typed is not searched for placeholders.
func (t template) fill(l *Login) string {
	return placeholder.ReplaceAllStringFunc(string(t), func(name string) string { return values[name](l) })
}
