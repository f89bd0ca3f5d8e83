package sources

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/users"
)

// jwtTable has the settings of a source of type jwt. One of Secret, PublicKeyFile and URL is set.
type jwtTable struct {
	Common
	Remote                         // the server of a JSON Web Key Set
	RefreshInterval Time           `toml:"refresh-interval"`
	Secret          *Secret        `toml:"secret"`        // for HMAC
	SecretBase64    bool           `toml:"secret-base64"` // the secret is written in Base64
	PublicKeyFile   string         `toml:"public-key-file"`
	UserClaim       string         `toml:"user-claim"` // default: sub
	Claims          map[string]any `toml:"claims"`     // the required values of claims
}

// jwtSource admits clients whose password is a signed JSON Web Token [RFC 7519]. In this file, a
// claim is a field of such a token.
type jwtSource struct {
	keys         keyring
	parser       *jwt.Parser
	user         string
	requirements []requirement
	log          *zap.Logger
	warn         sync.Once // warns that the audience is not checked
}

// keyring has the keys that sign tokens.
type keyring interface {
	current() fixedKeys  // never waits for a server
	refreshError() error // why the last request for the keys failed, or nil
	Close()
}

// An HMAC secret of fewer than shortSecret bytes may be found by brute force from any one token
// [RFC 7518, section 3.2].
const shortSecret = 32

func newJWT(t *table, c *jwtTable) (_ Source, err error) {
	registerEd25519()
	j := &jwtSource{user: cmp.Or(c.UserClaim, "sub"), log: t.log, parser: jwt.NewParser(
		jwt.WithValidMethods(slices.Concat(hmacMethods, rsaMethods, edMethods, []string{"ES256", "ES384", "ES512"})),
		// Our function validity checks the times; the library overflows on large ones.
		jwt.WithJSONNumber(), jwt.WithoutClaimsValidation(),
	)}
	j.requirements, err = t.readRequirements(nil, c.Claims)
	if err != nil {
		return nil, err
	}
	j.keys, err = t.keyring(c)
	return j, err
}

func (t *table) keyring(c *jwtTable) (keyring, error) {
	switch {
	case c.Secret != nil && c.PublicKeyFile == "" && c.URL == "":
		secret, err := t.secret(*c.Secret)
		key := []byte(secret)
		if err == nil && c.SecretBase64 {
			key, err = base64.StdEncoding.DecodeString(secret)
			if err != nil {
				err = errors.New("the secret is not Base64") // the decoder's error could reveal a part of the secret
			}
		}
		if err != nil {
			return nil, t.fail("secret", "%w", err)
		}
		if len(key) < shortSecret {
			t.log.Warn("secret for tokens is short and may be guessed; use 32 random bytes", zap.Int("bytes", len(key)))
		}
		return fixedKeys{{key: key, algorithms: hmacMethods}}, nil
	case c.Secret == nil && c.PublicKeyFile != "" && c.URL == "":
		k, err := t.readPublicKey(t.path(c.PublicKeyFile))
		if err != nil {
			return nil, t.fail("public-key-file", "%w", err)
		}
		return fixedKeys{k}, nil
	case c.Secret == nil && c.PublicKeyFile == "" && c.URL != "":
		return t.newKeySet(c)
	}
	return nil, t.fail("type", "a source of type jwt has one of secret, public-key-file and url")
}

// Close stops fetching keys, and closes idle connections.
func (j *jwtSource) Close() { j.keys.Close() }

// Ask implements Source. A password that is not a token signed by one of the keys gives ErrUnknown,
// since another source may accept it.
func (j *jwtSource) Ask(ctx context.Context, l *Login) (*Grant, error) {
	if l.Certified {
		return nil, ErrUnknown
	}
	claims, err := j.verify(ctx, l)
	if err != nil {
		return nil, err
	}
	g, err := j.checkClaims(claims, l)
	if err != nil {
		return nil, err
	}

	j.warnOfAudience(claims["aud"])
	p := profile{
		Superuser:  claims["is_superuser"],
		Attributes: claims["client_attrs"],
		ClientID:   claims["clientid_override"],
	}
	p.ACL, _ = json.Marshal(claims["acl"]) // cannot fail: the value was decoded from JSON
	if err := p.addTo(g, l); err != nil {
		return nil, fmt.Errorf("token of %q: %w", g.User, err)
	}
	return g, nil
}

// checkClaims returns the user and the end of the login that a token's claims allow, or ErrWrong.
func (j *jwtSource) checkClaims(claims map[string]any, l *Login) (*Grant, error) {
	expires, err := validity(claims, time.Now())
	if err != nil {
		return nil, err
	}
	for _, d := range j.requirements {
		if err := d.check(claims, l); err != nil {
			return nil, err
		}
	}

	user, _ := claimIn(claims, j.user).(string)
	if users.CheckName(user) != nil {
		return nil, because(ErrWrong, "claim %s is missing or is not a user name; see user-claim", j.user)
	}
	return &Grant{User: user, Expires: expires}, nil
}

// Kinds of ErrUnknown for a token that no current key has signed.
var (
	errNoKey    = fmt.Errorf("%w", ErrUnknown) // no key has its id and algorithm
	errOtherKey = fmt.Errorf("%w", ErrUnknown) // the signature is not that of the keys that have them
	errMaybeNew = fmt.Errorf("%w", ErrUnknown) // its key may be newer than the key set; see Sources.Authenticate
)

// verify returns the claims of a token that one of the keys has signed. The errors are those
// of Ask.
func (j *jwtSource) verify(ctx context.Context, l *Login) (map[string]any, error) {
	claims, err := j.parse(string(l.Password))

	set, hasServer := j.keys.(*keySet)
	mayBeNew := errors.Is(err, errNoKey) || errors.Is(err, errOtherKey)
	if !hasServer || !mayBeNew {
		return claims, err
	}

	// An issuer may also replace a key and keep its id, or use no ids, so each of these tokens may cause
	// a request. But a failure of the server excuses only those that a missing key would admit: the
	// others must count for bans.
	key, mayBeValid := j.readUnverified(l)
	if errors.Is(err, errOtherKey) || !mayBeValid {
		_ = set.update(ctx, l, set.pause())
		return j.parse(string(l.Password))
	}

	problem := set.lookUp(ctx, l, key)
	claims, err = j.parse(string(l.Password))
	switch {
	case problem == nil || !errors.Is(err, errNoKey):
		return claims, err
	case errors.Is(problem, errMaybeNew):
		return nil, because(errMaybeNew, "key %.64q could not be looked up in time", key.id)
	}
	return nil, problem
}

// keyName is what a token says about its key.
type keyName struct{ algorithm, id string }

// readUnverified returns the key that a login's token names, and whether its claims would admit it.
func (j *jwtSource) readUnverified(l *Login) (_ keyName, mayBeValid bool) {
	claims := jwt.MapClaims{}
	token, _, err := j.parser.ParseUnverified(string(l.Password), claims)
	if err != nil {
		return keyName{}, false
	}

	id, _ := token.Header["kid"].(string)
	_, err = j.checkClaims(claims, l)
	return keyName{token.Method.Alg(), id}, err == nil
}

// parse is verify with the current keys. Each error is an ErrUnknown.
func (j *jwtSource) parse(text string) (map[string]any, error) {
	var refusal error
	var id string
	var asked bool // the token's algorithm is one that FoxMQ accepts
	claims := jwt.MapClaims{}
	token, err := j.parser.ParseWithClaims(text, claims, func(token *jwt.Token) (any, error) {
		asked = true
		id, _ = token.Header["kid"].(string)
		algorithm := token.Method.Alg()
		keys := j.keys.current().find(algorithm, id)

		switch {
		case token.Header["crit"] != nil:
			refusal = because(ErrUnknown, "the token has critical extensions")
		case len(keys) == 0 && slices.Contains(hmacMethods, algorithm): // no key set can have a secret
			refusal = because(ErrUnknown, "there is no key %.64q for algorithm %s", id, algorithm)
		case len(keys) == 0:
			refusal = because(errNoKey, "there is no key %.64q for algorithm %s", id, algorithm)
		}
		return jwt.VerificationKeySet{Keys: keys}, refusal
	})

	switch {
	case err == nil:
		return claims, nil
	case refusal != nil:
		return nil, refusal
	case errors.Is(err, jwt.ErrTokenSignatureInvalid):
		verdict := errOtherKey
		if !asked { // the library gives the same error for the algorithm "none"
			verdict = ErrUnknown
		}
		return nil, because(verdict, "the signature is not that of key %.64q with algorithm %s", id, token.Method.Alg())
	case errors.Is(err, jwt.ErrTokenUnverifiable):
		return nil, because(ErrUnknown, "the token's algorithm is unknown")
	}
	return nil, ErrUnknown // most likely a password
}

// warnOfAudience logs once that tokens are accepted whichever service they were issued for [RFC
// 7519, section 4.1.3].
func (j *jwtSource) warnOfAudience(audience any) {
	if audience != nil && !slices.ContainsFunc(j.requirements, func(d requirement) bool { return d.name() == "aud" }) {
		j.warn.Do(func() {
			j.log.Warn("tokens for any audience are accepted; require yours with claims.aud",
				zap.String("aud", asField(audience)))
		})
	}
}

// clockSkew is how far the clock of the tokens' issuer may be ahead.
const clockSkew = 10 * time.Second

// requirement is the value that the configuration requires one claim of a token to have.
type requirement struct {
	path []string // the claim's name; several names for a nested claim
	want template
}

// readRequirements reads the TOML table "claims" of a source's settings, or a table nested in it
// at path.
func (t *table) readRequirements(path []string, claims map[string]any) (all []requirement, err error) {
	for _, name := range slices.Sorted(maps.Keys(claims)) {
		d := requirement{path: append(slices.Clone(path), name)}
		switch want := claims[name].(type) {
		case string, bool, int64, float64:
			d.want = template(fmt.Sprint(want))
			all, err = append(all, d), d.want.check()
		case map[string]any:
			inner, err := t.readRequirements(d.path, want)
			if err != nil {
				return nil, err
			}
			all = append(all, inner...)
		default:
			err = errors.New("want a text, a number, true or false")
		}
		if err != nil {
			return nil, t.fail("claims."+d.name(), "%w", err)
		}
	}
	return all, nil
}

func (r *requirement) name() string { return strings.Join(r.path, ".") }

// check returns ErrWrong unless the claim has the wanted value, or is a list that contains it. The
// error quotes the unfilled template, since the filled one may contain a credential.
func (r *requirement) check(claims map[string]any, l *Login) error {
	var claim any = claims
	for _, name := range r.path {
		claim = claimIn(claim, name)
	}
	list, several := claim.([]any)
	if !several {
		list = []any{claim}
	}
	want, scope := r.want.fill(l), r.name() == "scope" || r.name() == "scp"
	for _, one := range list {
		// A scope is a list of words in one text [RFC 8693, section 4.2].
		if text, ok := textOf(one); ok && (text == want || scope && slices.Contains(strings.Fields(text), want)) {
			return nil
		}
	}
	if claim == nil {
		return because(ErrWrong, "claim %s is missing", r.name())
	}
	return because(ErrWrong, "claim %s does not match %q", r.name(), r.want)
}

// claimIn returns a field of an object, or nil. A name with dots, such as a URL, is read as a path
// only if no field has that name.
func claimIn(object any, name string) any {
	byName, _ := object.(map[string]any)
	if claim, ok := byName[name]; ok {
		return claim
	}
	if outer, inner, ok := strings.Cut(name, "."); ok && byName[outer] != nil {
		return claimIn(byName[outer], inner)
	}
	return nil
}

// validity checks the times in a token, and returns when it expires; zero: never.
func validity(claims map[string]any, now time.Time) (expires time.Time, err error) {
	for _, name := range []string{"exp", "nbf", "iat"} {
		claim, given := claims[name]
		if !given {
			continue
		}
		text, _ := textOf(claim)
		seconds, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(seconds) || math.IsInf(seconds, 0) || seconds < 0 {
			return expires, because(ErrWrong, "claim %s is not a Unix time", name)
		}
		at := time.Unix(int64(min(seconds, lastSecond)), 0).UTC() // more would overflow
		switch {
		case name == "exp" && !now.Before(at):
			return expires, because(ErrWrong, "claim exp has passed: %s", at.Format(time.RFC3339))
		case name == "exp":
			expires = at
		case at.After(now.Add(clockSkew)):
			return expires, because(ErrWrong, "claim %s is in the future: %s", name, at.Format(time.RFC3339))
		}
	}
	return expires, nil
}
