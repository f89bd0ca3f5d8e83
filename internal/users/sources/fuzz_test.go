package sources

import (
	"crypto/rsa"
	"errors"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
)

// FuzzReply checks that only "allow" admits a client, and that neither an expiry nor a form's
// access list is overlooked. It also reads the body as the other things that a source may send: an
// access list, a database row and a key set.
func FuzzReply(f *testing.F) {
	f.Add(jsonType,
		`{"result":"allow","expire_at":1900000000000,"is_superuser":"0","acl":{"pub":["a/${clientid}"],"all":[]}}`)
	f.Add(jsonType,
		`{"result":"allow","acl":[{"permission":"deny","topics":["$share/g/${zone}"],"ipaddr":"::/0","username_re":"^a"}]}`)
	f.Add(jsonType+"; charset=utf-8", `{"result":"deny"}`)
	f.Add(formType, "result=allow&expire_at=-1&is_superuser=true\n")
	f.Add(formType, "result=allow&acl%5B0%5D%5Bpermission%5D=deny&acl[0][topic]=a") // as PHP writes a list

	// The zero time.Time, which would mean never.
	f.Add(formType, "result=allow&expire_at=-62135596800")
	f.Add("", `[{"permission":"deny","action":"pub","topics":["eq a/#","${username}/%c"],"qos":[0,2],"retain":"0"}]`)
	f.Add("", `[{"permission":"allow","topic":"${$}SYS/${clientid}","qos":"1, 2"}]`)
	f.Add("", `[{"permission":"deny","topic":"${$}{username}"}]`)
	f.Add("", "permission=deny&action=all&topic=$share/g/${zone}&qos=0,1&retain=all")
	f.Add("", "access=0&topic=a/${username}")
	f.Add("", `{"keys":[{"kty":"RSA","alg":"PS256","e":"AQAB","n":"`+strings.Repeat("_", 344)+
		`"},{"kty":"oct","alg":"HS256","k":"AA"}]}`)
	f.Add("", `{"keys":[{"kty":"OKP","crv":"Ed25519","use":"sig","kid":"a","x":"`+strings.Repeat("B", 43)+`="}]}`)
	f.Add("",
		`{"keys":[{"kty":"EC","crv":"P-256","x":"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY","y":"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}]}`)
	f.Fuzz(func(t *testing.T, contentType, body string) {
		checkACL(t, body)
		checkRow(t, body)
		checkKeySet(t, body)
		r, err := readReply(contentType, []byte(body))
		if err != nil {
			return
		}
		g, err := r.grant(alice("p"))
		if err != nil {
			return
		}
		if r.Result != "allow" || g.Expires.IsZero() != (r.ExpireAt == nil) || g.Expires.Unix() > lastSecond {
			t.Errorf("%+v grants %+v", r, g)
		}
		form, _ := url.ParseQuery(body)
		for key := range form {
			if name, _, _ := strings.Cut(key, "["); name == "acl" && mediaType(contentType) == formType {
				t.Errorf("%s is ignored", key)
			}
		}
	})
}

// checkACL checks that an access list keeps its meaning when it is written and read again.
func checkACL(t *testing.T, text string) {
	rules, err := ReadACL([]byte(text))
	if err != nil {
		return
	}
	if again, err := ReadACL(WriteACL(rules)); err != nil || !reflect.DeepEqual(again, rules) {
		t.Errorf("%+v is read back as %+v, %v", rules, again, err)
	}
}

// checkRow checks that a row, given as a form, allows nothing unless it says so.
func checkRow(t *testing.T, text string) {
	form, _ := url.ParseQuery(text)
	row := fields{}
	for name := range form {
		row[name] = form.Get(name)
	}
	var g Grant
	if g.addStored([]fields{row}, &subject{Login: alice("p")}) != nil {
		return
	}
	allows := row["permission"] == "allow" || row["permission"] == "" && strings.Trim(row["access"], "0") != ""
	for _, r := range g.Rules {
		if r.Allow && !allows {
			t.Errorf("%v gives %+v", row, r)
		}
	}
}

// checkKeySet checks that each key is strong enough, and is used only with algorithms for its type.
func checkKeySet(t *testing.T, text string) {
	keys, _, _ := parseKeySet([]byte(text))
	for _, k := range keys {
		if public, ok := k.key.(*rsa.PublicKey); ok && public.N.BitLen() < minRSABits {
			t.Errorf("an RSA key has %d bits", public.N.BitLen())
		}
		for _, name := range k.algorithms {
			err := jwt.GetSigningMethod(name).Verify("text", nil, k.key)
			if err == nil || errors.Is(err, jwt.ErrInvalidKeyType) ||
				errors.Is(err, jwt.ErrInvalidKey) || strings.HasPrefix(name, "HS") {
				t.Errorf("%s with a %T and no signature: %v", name, k.key, err)
			}
		}
	}
}
