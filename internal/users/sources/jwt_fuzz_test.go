package sources

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"go.uber.org/zap"
)

// FuzzClaims signs any text as a token's claims. A client gets in only with the required claim,
// under the name in the token, and with the token's expiry.
func FuzzClaims(f *testing.F) {
	f.Add(`{"user":{"name":"bob"},"scope":"openid mqtt","exp":9e9,"nbf":"0","is_superuser":1}`)
	f.Add(
		`{"user.name":"bob","scope":[7,"mqtt"],"exp":1e300,"client_attrs":{"a":"b"},"acl":{"pub":["${client_attrs.a}/#"]}}`,
	)
	f.Add(`{"user.name":"bob","scope":"mqtt:read"}`)
	f.Add(`{"user.name":"bob","scope":"mqtt","exp":null}`)
	f.Add(`{"user.name":"bob","scope":"mqtt","exp":0}`)
	source := &jwtSource{
		keys:   fixedKeys{{key: []byte(testSecret), algorithms: hmacMethods}},
		parser: jwt.NewParser(jwt.WithJSONNumber(), jwt.WithoutClaimsValidation()),
		user:   "user.name", requirements: []requirement{{path: []string{"scope"}, want: "mqtt"}}, log: zap.NewNop(),
	}
	encode, past := base64.RawURLEncoding.EncodeToString, time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	f.Fuzz(func(t *testing.T, text string) {
		signed := encode([]byte(`{"alg":"HS256"}`)) + "." + encode([]byte(text))
		signature, err := jwt.SigningMethodHS256.Sign(signed, []byte(testSecret))
		if err != nil {
			t.Fatal(err)
		}
		g, err := source.Ask(t.Context(), bearer(signed+"."+encode(signature)))
		if err != nil {
			return
		}
		var claims map[string]any
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		if err := decoder.Decode(&claims); err != nil {
			t.Fatal(err)
		}
		if scopes := strings.Fields(strings.Trim(fmt.Sprint(claims["scope"]), "[]")); !slices.Contains(scopes, "mqtt") {
			t.Errorf("admitted with the scopes %q", scopes)
		}
		if user, _ := claims["user"].(map[string]any); g.User != user["name"] && g.User != claims["user.name"] {
			t.Errorf("admitted as %q", g.User)
		}
		_, expires := claims["exp"]
		if expires != g.Expires.After(past) || g.Superuser && claims["is_superuser"] == nil {
			t.Errorf("granted %+v", g)
		}
	})
}
