package sources

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/foxmq/foxmq/internal/users"
)

// subject is the client that a source's rules are read for. It is nil for the rules of a user of the cluster, which are stored for all
// of that user's clients.
type subject struct {
	*Login
	user       string         // as the source names it; "" is Login.User
	client     string         // the id that the source gives the client; "" is Login.ClientID
	zone       string         // likewise; "" is defaultZone
	attributes map[string]any // client_attrs
}

// defaultZone is the zone of all clients of an EMQX that has no others.
const defaultZone = "default"

var errNoValue = errors.New("has no value that is one topic level")

// fill replaces the placeholders that EMQX has in topics. The user name and the client id become those of users.Rule. The error is
// errNoValue if the placeholders are known, but one cannot be filled in for this client.
func (s *subject) fill(filter string) (string, error) {
	var unknown, unfit error
	if strings.Contains(placeholder.ReplaceAllString(filter, "_"), "${") {
		return "", errors.New("a placeholder has no closing }")
	}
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
	return filled, cmp.Or(unknown, unfit)
}

// looksLikeName matches values that users.Rule could take for its own placeholders, alone or with what follows them.
var looksLikeName = regexp.MustCompile(`%([uc]|$)`)

// value returns what a placeholder stands for, or "" if the client has no such thing.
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

// conditions narrow an entry of an access list to some clients. EMQX also has listener and listener_re, but the listeners here do not
// have its names.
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
		matches, err := regexp.MatchString(*one.pattern, one.text)
		if err != nil || *one.pattern == "" {
			return false, fmt.Errorf("%q is not a regular expression in Go's syntax", *one.pattern)
		}
		met = met && matches
	}
	if c.Network == nil {
		return met, nil
	}
	network, err := netip.ParsePrefix(*c.Network)
	if address, notOne := netip.ParseAddr(*c.Network); notOne == nil {
		network, err = address.Unmap().Prefix(address.Unmap().BitLen())
	}
	if err != nil {
		return false, errors.New("ipaddr is neither an address nor a network such as 10.0.0.0/8")
	}
	return met && network.Contains(s.Address.Unmap().WithZone("")), nil
}
