package sources

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// observed loads sources, and returns a function that takes what they have logged since.
func observed(t *testing.T, text string) (*Sources, func() string) {
	t.Helper()
	core, logs := observer.New(zap.InfoLevel)
	s, err := Load(write(t, "foxmq.toml", text), zap.New(core))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s, func() string {
		var all strings.Builder
		for _, line := range logs.TakeAll() {
			fmt.Fprintln(&all, line.Level, line.Message, line.ContextMap())
		}
		return all.String()
	}
}

func secretTable(t *testing.T, name, secret string) string {
	return fmt.Sprintf("[[source]]\ntype = 'jwt'\nname = '%s'\nsecret = { file = '%s' }\n",
		name, write(t, "secret", secret))
}

func TestTheLogSaysWhichClaimFailed(t *testing.T) {
	table := secretTable(t, "jwt", testSecret) + `user-claim = "user.name"
claims = { serial = "${username}", level = 3, verified = true, scope = "mqtt", ` +
		`realm.roles = "device", "https://a.example/t" = "x" }`
	for _, test := range []struct {
		change jwt.MapClaims
		reason string // "": the client gets in
	}{
		{nil, ""},
		{jwt.MapClaims{"scope": []string{"mqtt"}, "level": "3", "exp": "99999999999", "nbf": 0}, ""},
		{jwt.MapClaims{"exp": 1e300}, ""},
		{jwt.MapClaims{"serial": int64(9007199254740992)}, `claim serial does not match "${username}"`},
		{jwt.MapClaims{"level": 4}, `claim level does not match "3"`},
		{jwt.MapClaims{"verified": false}, "claim verified does not match"},
		{jwt.MapClaims{"scope": "openid mqtt:read"}, "claim scope does not match"},
		{jwt.MapClaims{"https://a.example/t": "x y"}, "claim https://a.example/t does not match"},
		{jwt.MapClaims{"realm": "device"}, "claim realm.roles is missing"},
		{jwt.MapClaims{"user": nil}, "claim user.name is missing"},
		{jwt.MapClaims{"user": map[string]any{"name": "local"}}, `user "local" is in users.toml`},
		{jwt.MapClaims{"exp": 1700000000}, "claim exp has passed: 2023-11-14T22:13:20Z"},
		{jwt.MapClaims{"exp": "NaN"}, "claim exp is not a Unix time"},
		{jwt.MapClaims{"nbf": 1e19}, "claim nbf is in the future"},
		{jwt.MapClaims{"nbf": -1e300}, "claim nbf is not a Unix time"},
		{jwt.MapClaims{"iat": 1e300}, "claim iat is in the future"},
	} {
		s, logged := observed(t, table)
		claims := jwt.MapClaims{
			"user":                map[string]any{"name": "bob"},
			"serial":              int64(9007199254740993),
			"level":               3,
			"verified":            true,
			"scope":               "openid mqtt",
			"realm":               map[string]any{"roles": []string{"other", "device"}},
			"https://a.example/t": "x",
		}
		maps.Copy(claims, test.change)
		l := &Login{
			User:     "9007199254740993",
			Password: []byte(sign(t, jwt.SigningMethodHS256, []byte(testSecret), claims, nil)),
		}
		_, err := s.Authenticate(t.Context(), l, func(user string) bool { return user == "local" })
		log := logged()
		if test.reason == "" && (err != nil || log != "") ||
			test.reason != "" && (outcome(err) != "wrong" || !strings.Contains(log, test.reason)) {
			t.Errorf("%v: %v, and the log has %q, want %q", test.change, err, log, test.reason)
		}
		if strings.Contains(log, l.User) || strings.Contains(log, string(l.Password)) {
			t.Errorf("the log has what the client sent: %s", log)
		}
	}
	_, err := load(t, secretTable(t, "jwt", testSecret)+"claims = { a.b = [1] }")
	if err == nil || !strings.Contains(err.Error(), "claims.a.b: want") {
		t.Errorf("a list as a claim gives %v", err)
	}
}

func TestTheLogNamesTheKeyOnlyIfNoSourceHasIt(t *testing.T) {
	s, logged := observed(t, secretTable(t, "first", testSecret+"1")+secretTable(t, "second", testSecret))
	for secret, want := range map[string]int{testSecret: 0, testSecret + "2": 2} {
		token := sign(t, jwt.SigningMethodHS256, []byte(secret),
			jwt.MapClaims{"sub": "bob"}, map[string]any{"kid": "k7"})
		_, err := s.Authenticate(t.Context(), bearer(token), nobody)
		if log := logged(); strings.Count(log, `the signature is not that of key "k7"`) != want {
			t.Errorf("%v, and the log has %q", err, log)
		}
	}
}

func TestAnUncheckedAudienceIsWarnedOfOnce(t *testing.T) {
	token := sign(t, jwt.SigningMethodHS256, []byte(testSecret), jwt.MapClaims{"sub": "bob", "aud": "shop"}, nil)
	for claims, want := range map[string]int{"": 1, "claims.aud = 'shop'": 0} {
		s, logged := observed(t, secretTable(t, "jwt", testSecret)+claims)
		for range 2 {
			if _, err := s.Authenticate(t.Context(), bearer(token), nobody); err != nil {
				t.Fatal(err)
			}
		}
		if log := logged(); strings.Count(log, "warn tokens for any audience") != want {
			t.Errorf("with %q the log has %q", claims, log)
		}
	}
}

func TestATokenHasAttributes(t *testing.T) {
	token := sign(t, jwt.SigningMethodHS256, []byte(testSecret), jwt.MapClaims{
		"sub": "bob", "client_attrs": map[string]any{"site": "north"},
		"acl": []map[string]any{{
			"permission": "deny", "topic": "${client_attrs.site}/#", "qos": 1, "username_re": "^bob$",
		}},
	}, nil)
	got := shown(withSecret(t, "default = 'allow'").Authenticate(t.Context(), bearer(token), nobody))
	if got != "deny ps north/# at [false true false]" {
		t.Errorf("the rules are %q", got)
	}
}

func TestKeysAreTakenOrNamed(t *testing.T) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	point, err := private.PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	set := fmt.Sprintf(
		`{"keys": [{"kty": "EC", "kid": "padded", "crv": "P-256", "x": %q, "y": %q}, {"kty": "RSA", "n": "!", "kid": "broken"}]}`,
		base64.URLEncoding.EncodeToString(point[1:33]),
		base64.StdEncoding.EncodeToString(append([]byte{0}, point[33:]...)))
	s, logged := observed(t, "[[source]]\ntype = 'jwt'\nurl = '"+serve(t, answering(200, set)).URL+"'\n")
	for _, test := range []struct{ id, want, log string }{
		{"padded", "in", `key 2, "broken": illegal base64`},
		{"broken", "unknown", `there is no key "broken" for algorithm ES256`},
	} {
		token := sign(t, jwt.SigningMethodES256, private, jwt.MapClaims{"sub": "bob"}, map[string]any{"kid": test.id})
		_, err := s.Authenticate(t.Context(), bearer(token), nobody)
		if log := logged(); outcome(err) != test.want || !strings.Contains(log, test.log) {
			t.Errorf("%s: %v, and the log has %q", test.id, err, log)
		}
	}
}
