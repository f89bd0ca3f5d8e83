package sources

import (
	"encoding/json"
	"strconv"
)

// profile is what the answer of an HTTP service, or a token, says about a client, in the words of EMQX. Numbers are json.Number.
type profile struct {
	Superuser  any             `json:"is_superuser"`
	ACL        json.RawMessage `json:"acl"`
	Attributes any             `json:"client_attrs"`
	ClientID   any             `json:"clientid_override"` // counts in rules only
	Zone       any             `json:"zone_override"`     // likewise
}

// addTo gives a grant the rights of the profile.
func (p *profile) addTo(g *Grant, l *Login) error {
	who := &subject{Login: l, user: g.User}
	who.attributes, _ = p.Attributes.(map[string]any)
	who.client, _ = p.ClientID.(string)
	who.zone, _ = p.Zone.(string)
	text, _ := textOf(p.Superuser)
	g.Superuser = text == "true" || isPositive(text) // anything else is no, as in EMQX
	if err := g.readRights(p.ACL, who); err != nil {
		return badRule{err}
	}
	return nil
}

// isPositive reports whether a text is an integer above 0.
func isPositive(text string) bool {
	n, err := strconv.Atoi(text)
	return err == nil && n > 0
}

// textOf returns a JSON text, number or boolean as a text.
func textOf(value any) (text string, ok bool) {
	switch v := value.(type) {
	case string:
		return v, true
	case json.Number:
		return v.String(), true
	case bool:
		return strconv.FormatBool(v), true
	}
	return "", false
}
