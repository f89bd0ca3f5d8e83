package sources

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"net/http"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/foxmq/foxmq/internal/users"
)

const testSecret = "0123456789abcdef0123456789abcdef"

// sign makes a token; header has what stands in it beside the algorithm.
func sign(t *testing.T, method jwt.SigningMethod, key any, claims jwt.MapClaims, header map[string]any) string {
	t.Helper()
	token := jwt.NewWithClaims(method, claims)
	for name, value := range header {
		token.Header[name] = value
	}
	text, err := token.SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func bearer(token string) *Login {
	return &Login{ClientID: "c1", User: "typed", Password: []byte(token)}
}

// withSecret is a source whose tokens are signed with testSecret.
func withSecret(t *testing.T, more string) *Sources {
	return mustLoad(t, "[[source]]\ntype = 'jwt'\nsecret = { file = '"+write(t, "secret", testSecret+"\n")+"' }\n"+more)
}

func TestClaims(t *testing.T) {
	s := withSecret(t, "claims = { aud = 'mqtt', id = '${clientid}' }\n")
	now := time.Now()
	for name, test := range map[string]struct {
		change jwt.MapClaims
		want   string
	}{
		"good":      {nil, "in"},
		"in a list": {jwt.MapClaims{"aud": []string{"web", "mqtt"}}, "in"},
		"still valid": {
			jwt.MapClaims{"exp": now.Add(time.Hour).Unix(), "nbf": now.Unix(), "iat": now.Unix()}, "in",
		},
		"expired":          {jwt.MapClaims{"exp": now.Add(-time.Second).Unix()}, "wrong"},
		"bad expiry":       {jwt.MapClaims{"exp": "never"}, "wrong"},
		"not yet valid":    {jwt.MapClaims{"nbf": now.Add(time.Hour).Unix()}, "wrong"},
		"of the future":    {jwt.MapClaims{"iat": now.Add(time.Hour).Unix()}, "wrong"},
		"for others":       {jwt.MapClaims{"aud": "web"}, "wrong"},
		"of another":       {jwt.MapClaims{"id": "c2"}, "wrong"},
		"without a name":   {jwt.MapClaims{"sub": ""}, "wrong"},
		"name no text":     {jwt.MapClaims{"sub": 7}, "wrong"},
		"of a local user":  {jwt.MapClaims{"sub": "local"}, "wrong"},
		"with a bad list":  {jwt.MapClaims{"acl": "all"}, "no answer"},
		"missing audience": {jwt.MapClaims{"aud": nil}, "wrong"},
	} {
		claims := jwt.MapClaims{"sub": "bob", "aud": "mqtt", "id": "c1"}
		for k, v := range test.change {
			claims[k] = v
		}
		login := bearer(sign(t, jwt.SigningMethodHS384, []byte(testSecret), claims, nil))
		g, err := s.Authenticate(t.Context(), login, func(user string) bool { return user == "local" })
		if outcome(err) != test.want || err == nil && g.User != "bob" {
			t.Errorf("%s: %+v, %v, want %s", name, g, err, test.want)
		}
	}
}

func TestRightsInATokenAndAnotherClaimForTheUser(t *testing.T) {
	s := withSecret(t, "user-claim = 'name'\n")
	claims := jwt.MapClaims{"sub": "7", "name": "bob", "acl": map[string]any{"pub": []string{"a/${username}"}}}
	g, err := s.Authenticate(t.Context(),
		bearer(sign(t, jwt.SigningMethodHS256, []byte(testSecret), claims, nil)), nobody)
	if err != nil || g.User != "bob" ||
		!reflect.DeepEqual(g.Rules, []users.Rule{{Allow: true, Publish: true, Filter: "a/%u"}}) {
		t.Errorf("%+v, %v", g, err)
	}
}

// TestKeysDecideTheAlgorithm shows that nothing in a token chooses how it is verified.
func TestKeysDecideTheAlgorithm(t *testing.T) {
	var asked atomic.Bool
	elsewhere := serve(t, func(http.ResponseWriter, *http.Request) { asked.Store(true) })
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(&private.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	public := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
	s := mustLoad(t, "[[source]]\ntype = 'jwt'\npublic-key-file = '"+write(t, "key.pem", string(public))+"'\n")
	other, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	claims := jwt.MapClaims{"sub": "bob"}
	for name, test := range map[string]struct{ token, want string }{
		"RS256": {sign(t, jwt.SigningMethodRS256, private, claims, nil), "in"},
		"PS512": {sign(t, jwt.SigningMethodPS512, private, claims, nil), "in"},
		"none": {
			sign(t, jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, claims, nil), "unknown",
		},
		"public key as HMAC": {sign(t, jwt.SigningMethodHS256, public, claims, nil), "unknown"},
		"another key": {
			sign(t, jwt.SigningMethodRS256, other, claims, map[string]any{"jku": elsewhere.URL, "x5u": elsewhere.URL}),
			"unknown",
		},
		"critical extensions": {
			sign(t, jwt.SigningMethodRS256, private, claims, map[string]any{"crit": []string{"x"}}), "unknown",
		},
		"a password": {"secret", "unknown"},
	} {
		if _, err := s.Authenticate(t.Context(), bearer(test.token), nobody); outcome(err) != test.want {
			t.Errorf("%s: %v, want %s", name, err, test.want)
		}
	}
	if asked.Load() {
		t.Error("a server that a token names was asked")
	}
}

func encoded(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

func TestKeySets(t *testing.T) {
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	ecKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	point, err := ecKey.PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	edPublic, edKey, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	set, err := json.Marshal(map[string]any{"keys": []map[string]string{
		{
			"kty": "RSA",
			"kid": "r",
			"alg": "RS256",
			"n":   encoded(rsaKey.N.Bytes()),
			"e":   encoded(big.NewInt(int64(rsaKey.E)).Bytes()),
		},
		{"kty": "EC", "kid": "e", "use": "sig", "crv": "P-256", "x": encoded(point[1:33]), "y": encoded(point[33:])},
		{"kty": "OKP", "kid": "o", "crv": "Ed25519", "x": encoded(edPublic)},
		{"kty": "oct", "kid": "s", "k": encoded([]byte(testSecret))},
		{"kty": "EC", "kid": "bad", "crv": "P-256", "x": encoded(point[1:33]), "y": encoded(point[1:33])},
	}})
	if err != nil {
		t.Fatal(err)
	}
	settings := "[[source]]\ntype = 'jwt'\nurl = '" + serve(t, answering(200, string(set))).URL + "'\n"
	for name, test := range map[string]struct {
		method jwt.SigningMethod
		key    any
		id     string
		want   string
	}{
		"RSA":               {jwt.SigningMethodRS256, rsaKey, "r", "in"},
		"RSA, other method": {jwt.SigningMethodRS512, rsaKey, "r", "unknown"},
		"ECDSA":             {jwt.SigningMethodES256, ecKey, "e", "in"},
		"Ed25519":           {jwt.SigningMethodEdDSA, edKey, "o", "in"},
		"wrong id":          {jwt.SigningMethodES256, ecKey, "o", "unknown"},
		"secret":            {jwt.SigningMethodHS256, []byte(testSecret), "s", "unknown"},
	} {
		token := sign(t, test.method, test.key, jwt.MapClaims{"sub": "bob"}, map[string]any{"kid": test.id})
		s := mustLoad(t, settings) // a new source fetches the keys for this token
		if _, err := s.Authenticate(t.Context(), bearer(token), nobody); outcome(err) != test.want {
			t.Errorf("%s: %v, want %s", name, err, test.want)
		}
	}
}
