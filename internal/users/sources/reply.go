package sources

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// The media types of requests and answers.
const (
	jsonType = "application/json"
	formType = "application/x-www-form-urlencoded"
)

const (
	// lastSecond is the end of the year 9999 as a Unix time.
	lastSecond = 253_402_300_799
	// Some services send expire_at in milliseconds. A value of at least inMilliseconds (the year
	// 2001 in that unit) is read that way.
	inMilliseconds = 1_000_000_000_000
)

// reply is a service's answer about a login.
type reply struct {
	Result   string       `json:"result"`
	ExpireAt *json.Number `json:"expire_at"`
	profile
}

// readReply reads a body that is JSON or a form.
func readReply(contentType string, body []byte) (r reply, err error) {
	switch mediaType(contentType) {
	case jsonType:
		if !json.Valid(body) { // a Decoder would ignore any data after the first value
			return r, errors.New("it is not valid JSON")
		}
		d := json.NewDecoder(bytes.NewReader(body))
		d.UseNumber()
		err = d.Decode(&r)
	case formType:
		var form url.Values
		form, err = url.ParseQuery(strings.TrimSpace(string(body)))
		r.Result, r.Superuser = form.Get("result"), form.Get("is_superuser")
		if form.Has("expire_at") {
			r.ExpireAt = new(json.Number(form.Get("expire_at")))
		}
		if form.Has("acl") || strings.Contains("&"+form.Encode(), "&acl%5B") { // PHP and Rails write a list as acl[…]=…
			err = errors.New("a form cannot have acl; answer with JSON")
		}
	default:
		err = errors.New("it is neither application/json nor a form")
	}
	return r, err
}

func mediaType(contentType string) string {
	kind, _, _ := mime.ParseMediaType(contentType) // "" if it is invalid
	return kind
}

// grant converts the reply to the results of Source.Ask.
func (r *reply) grant(l *Login) (*Grant, error) {
	switch r.Result {
	case "allow":
	case "deny":
		return nil, ErrWrong
	case "ignore":
		return nil, ErrUnknown
	default:
		return nil, errors.New("the answer's result is neither allow, deny nor ignore")
	}
	g := &Grant{}
	if r.ExpireAt != nil {
		at, err := r.ExpireAt.Int64()
		if err != nil {
			return nil, errors.New("the answer's expire_at is not a Unix time in whole seconds")
		}
		if at >= inMilliseconds {
			at /= 1000
		}
		g.Expires = time.Unix(min(max(at, 0), lastSecond), 0)
	}
	return g, r.addTo(g, l)
}

// profile holds the data about a client in an HTTP answer or a token, with EMQX's field names.
// Numbers are json.Number.
type profile struct {
	Superuser  any             `json:"is_superuser"`
	ACL        json.RawMessage `json:"acl"`
	Attributes any             `json:"client_attrs"`
	ClientID   any             `json:"clientid_override"` // used only in rules
	Zone       any             `json:"zone_override"`     // used only in rules
}

func (p *profile) addTo(g *Grant, l *Login) error {
	who := &subject{Login: l, user: g.User}
	who.attributes, _ = p.Attributes.(map[string]any)
	who.client, _ = textOf(p.ClientID)
	who.zone, _ = p.Zone.(string)
	text, _ := textOf(p.Superuser)
	g.Superuser = text == "true" || isPositive(text) // any other value means false, as in EMQX
	if err := g.readRights(p.ACL, who); err != nil {
		return badEntry{err}
	}
	return nil
}

func isPositive(text string) bool {
	n, err := strconv.Atoi(text)
	return err == nil && n > 0
}

// textOf returns a JSON text, number or boolean as a text.
func textOf(value any) (text string, ok bool) {
	switch value.(type) {
	case string, json.Number, bool:
		return fmt.Sprint(value), true
	}
	return "", false
}
