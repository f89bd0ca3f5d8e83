package sources

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/users"
)

// subject is the client for which a source's rules are read. It is nil for a user of the cluster,
// whose rules are stored once for all clients.
type subject struct {
	*Login
	user       string         // the user name according to the source; "" means Login.User
	client     string         // the client id according to the source; "" means Login.ClientID
	zone       string         // the client's EMQX zone according to the source; "" means defaultZone
	attributes map[string]any // the source's client_attrs, for ${client_attrs.NAME}
}

// defaultZone is the zone that EMQX gives a client unless it is configured otherwise.
const defaultZone = "default"

var errNoValue = errors.New("has no value that can be used as one topic level")

// fill replaces EMQX's placeholders in a filter. Those for the user name and the client id
// become %u and %c. The error is errNoValue if a placeholder is known but has no usable value
// for this client.
func (s *subject) fill(filter string) (string, error) {
	var unknown, unfit error
	if strings.Contains(placeholder.ReplaceAllString(filter, "_"), "${") {
		return "", errors.New("a placeholder has no closing }")
	}
	filter = strings.ReplaceAll(filter, "%c", "${clientid}") // so that the source's client id replaces both spellings
	filled := placeholder.ReplaceAllStringFunc(filter, func(written string) string {
		name := strings.TrimPrefix(written[2:len(written)-1], ".")
		switch {
		case name == "$":
			return name
		case name == "username":
			return "%u"
		case name == "clientid" && (s == nil || s.client == ""):
			return "%c"
		}
		value, known := s.value(name)
		if !known {
			unknown = fmt.Errorf("unknown placeholder %s", written)
		} else if !users.FitsLevel(value) || looksLikeName.MatchString(value) {
			unfit = fmt.Errorf("%s %w", written, errNoValue)
		}
		return value
	})
	if s == nil && strings.Contains(filled, "${") { // WriteACL would turn it into a placeholder
		return "", errors.New(`${$}{ would be taken for a placeholder; write "eq TOPIC" for a topic that contains ${`)
	}
	return filled, cmp.Or(unknown, unfit)
}

// looksLikeName matches values that users.Rule could take for the placeholders %u and %c. A final %
// counts, since u or c may follow it.
var looksLikeName = regexp.MustCompile(`%([uc]|$)`)

// value returns the value of a placeholder, or "" if the client has none. The result known is false
// for an unsupported placeholder.
func (s *subject) value(name string) (value string, known bool) {
	attribute, isAttribute := strings.CutPrefix(name, "client_attrs.")
	switch {
	case s == nil:
		return "", false
	case isAttribute:
		value, _ = textOf(s.attributes[attribute])
		return value, true
	case name == "clientid":
		return s.client, true
	case name == "zone":
		return cmp.Or(s.zone, defaultZone), true
	case name == "cert_common_name":
		return values[certificateName](s.Login), true
	}
	return "", false
}

// conditions limit an entry of an access list to some clients. EMQX's conditions listener and
// listener_re are not supported, since FoxMQ's listeners have other names.
type conditions struct {
	UserPattern   *string `json:"username_re,omitempty"`
	ClientPattern *string `json:"clientid_re,omitempty"`
	ZonePattern   *string `json:"zone_re,omitempty"`
	Zone          *string `json:"zone,omitempty"`
	Network       *string `json:"ipaddr,omitempty"` // an address, or a network such as 10.0.0.0/8
}

// metBy reports whether a client meets all conditions.
func (c *conditions) metBy(s *subject) (bool, error) {
	if *c == (conditions{}) {
		return true, nil
	}
	zone := cmp.Or(s.zone, defaultZone)
	met := c.Zone == nil || *c.Zone == zone
	for _, one := range []struct {
		pattern *string
		text    string
	}{{c.UserPattern, cmp.Or(s.user, s.User)}, {c.ClientPattern, cmp.Or(s.client, s.ClientID)}, {c.ZonePattern, zone}} {
		if one.pattern == nil {
			continue
		}
		if *one.pattern == "" {
			return false, errors.New("a regular expression is empty; leave it out, or write .* to match everything")
		}

		matches, err := regexp.MatchString(*one.pattern, one.text)
		if err != nil {
			return false, fmt.Errorf("%q is not a regular expression in Go's syntax", *one.pattern)
		}
		met = met && matches
	}

	if c.Network == nil {
		return met, nil
	}
	network, err := config.ParseNetwork(*c.Network)
	if err != nil {
		return false, errors.New("ipaddr is neither an address nor a network such as 10.0.0.0/8")
	}
	return met && network.Contains(s.Address.Unmap().WithZone("")), nil
}

// template is a text with placeholders such as ${username}.
type template string

var placeholder = regexp.MustCompile(`\$\{[^}]*\}`)

// values maps each placeholder to a function that returns its value for a login.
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

func (t template) hasClientID() bool { return strings.Contains(string(t), "${clientid}") }

func (t template) check() error {
	for _, name := range placeholder.FindAllString(string(t), -1) {
		if values[name] == nil {
			return fmt.Errorf("unknown placeholder %s; there are %s",
				name, strings.Join(slices.Sorted(maps.Keys(values)), ", "))
		}
	}
	return nil
}

// fill replaces the placeholders by a login's values. Placeholders within those values, which come
// from the client, are not replaced.
func (t template) fill(l *Login) string {
	return placeholder.ReplaceAllStringFunc(string(t), func(name string) string { return values[name](l) })
}
