package sources

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"go.uber.org/zap"
)

// signingKey is an issuer's key. Keys with the same seed have the same material.
type signingKey struct{ id, seed, algorithm string }

var (
	oldKey   = signingKey{id: "1", seed: "old"}
	addedKey = signingKey{id: "2", seed: "added"}
)

func (k signingKey) private() ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(k.seed))
	return ed25519.NewKeyFromSeed(seed[:])
}

func (k signingKey) token(t *testing.T) string {
	header := map[string]any{}
	if k.id != "" {
		header["kid"] = k.id
	}
	if k.algorithm != "" {
		header["alg"] = k.algorithm
	}
	return sign(t, jwt.SigningMethodEdDSA, k.private(), jwt.MapClaims{"sub": "bob"}, header)
}

func publishing(keys ...signingKey) http.HandlerFunc {
	var all []string
	for _, k := range keys {
		all = append(all, fmt.Sprintf(`{"kty": "OKP", "crv": "Ed25519", "kid": %q, "alg": %q, "x": %q}`,
			k.id, k.algorithm, encoded(k.private()[ed25519.SeedSize:])))
	}
	return answering(http.StatusOK, `{"keys": [`+strings.Join(all, ",")+`]}`)
}

func hanging(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// provider is the server of a key set. It is an http.RoundTripper, so that it works with synctest.
type provider struct {
	handler atomic.Pointer[http.HandlerFunc]
	asked   atomic.Int64
}

func (p *provider) set(h http.HandlerFunc) { p.handler.Store(&h) }

func (p *provider) RoundTrip(r *http.Request) (*http.Response, error) {
	p.asked.Add(1)
	w := httptest.NewRecorder()
	(*p.handler.Load())(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// newProvider returns a provider, and a source that asks it.
func newProvider(t *testing.T, h http.HandlerFunc) (*provider, *managed) {
	t.Helper()
	settings := "[[source]]\ntype = 'jwt'\nurl = 'http://127.0.0.1:1/'\ntimeout = '2s'\n"
	m, err := (&table{file: "f", data: []byte(settings), log: zap.NewNop()}).build()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.close)

	p := &provider{}
	p.set(h)
	m.source.(*jwtSource).keys.(*keySet).http.Transport = p
	return p, m
}

func inOrder(list ...*managed) *Sources {
	s := &Sources{}
	s.list.Store(&list)
	return s
}

// withKey runs a test on a source that has just fetched a set with one key.
func withKey(t *testing.T, name string, k signingKey, test func(*testing.T, *provider, *Sources)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			p, m := newProvider(t, publishing(k))
			s := inOrder(m)
			expectLogin(t, s, k, "in")
			test(t, p, s)
		})
	})
}

func expectLogin(t *testing.T, s *Sources, k signingKey, want string) {
	t.Helper()
	if _, err := s.Authenticate(t.Context(), bearer(k.token(t)), nobody); outcome(err) != want {
		t.Errorf("a token of %+v: %v, want %s", k, err, want)
	}
}

// advance moves the bubble's clock, and lets the requests run that are due.
func advance(d time.Duration) {
	synctest.Sleep(d)
}

func TestKnownKeysWorkForADayWhileTheirServerFails(t *testing.T) {
	for name, failure := range map[string]http.HandlerFunc{
		"hangs":     hanging,
		"503":       answering(http.StatusServiceUnavailable, ""),
		"garbage":   answering(http.StatusOK, "<html>"),
		"no body":   answering(http.StatusOK, ""),
		"no set":    answering(http.StatusOK, "{}"),
		"discovery": answering(http.StatusOK, `{"jwks_uri": "https://id.example.org/keys"}`),
	} {
		withKey(t, name, oldKey, func(t *testing.T, p *provider, s *Sources) {
			p.set(failure)
			advance(defaultRefresh)

			// Unknown keys may wait for the server, but must not hold up the known one.
			var logins sync.WaitGroup
			for range 4 * defaultRequests {
				logins.Go(func() { expectLogin(t, s, addedKey, "no answer") })
			}
			synctest.Wait()
			waiting := s.Status()[0].Asking
			expectLogin(t, s, oldKey, "in")
			if now := s.Status()[0].Asking; now != waiting {
				t.Errorf("the known key has waited for %d other logins", waiting-now)
			}
			logins.Wait()

			advance(keepKeys - 2*defaultRefresh)
			expectLogin(t, s, oldKey, "in")
			if got := s.Status()[0]; !got.Failing || got.Problem == "" {
				t.Errorf("with old keys, the status is %+v", got)
			}

			advance(defaultRefresh)
			expectLogin(t, s, oldKey, "no answer")

			p.set(publishing(oldKey))
			advance(maxTimeout + retryAfter)
			expectLogin(t, s, oldKey, "in")
		})
	}
}

func TestASlowKeySetServesTheNextLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := make(chan struct{})
		_, m := newProvider(t, func(w http.ResponseWriter, r *http.Request) {
			<-answer
			publishing(oldKey)(w, r)
		})
		expectLogin(t, inOrder(m), oldKey, "no answer")
		close(answer)
		expectLogin(t, inOrder(m), oldKey, "in")
	})
}

func TestANewKeyIsNoWrongPassword(t *testing.T) {
	withKey(t, "just after a request", oldKey, func(t *testing.T, p *provider, s *Sources) {
		p.set(publishing(addedKey))
		var logins sync.WaitGroup
		for range 4 * defaultRequests {
			logins.Go(func() { expectLogin(t, s, addedKey, "in") })
		}
		logins.Wait()
		expectLogin(t, s, oldKey, "unknown")

		p.set(publishing(oldKey))
		advance(retryAfter)
		expectLogin(t, s, oldKey, "in")
	})
	withKey(t, "during an outage", oldKey, func(t *testing.T, p *provider, s *Sources) {
		p.set(answering(http.StatusBadGateway, ""))
		for range 10 {
			expectLogin(t, s, addedKey, "no answer")
			advance(lookUpAfter)
		}
		if asked := p.asked.Load(); asked > 3 {
			t.Errorf("%d requests to a failing server", asked)
		}

		p.set(publishing(addedKey))
		advance(retryAfter)
		expectLogin(t, s, addedKey, "in")
	})
	withKey(t, "no time to wait", oldKey, func(t *testing.T, p *provider, s *Sources) {
		s.all()[0].timeout = lookUpAfter / 2
		p.set(publishing(addedKey))
		expectLogin(t, s, addedKey, "no answer")
		if got := s.Status()[0]; got.Failing {
			t.Errorf("the server answers, but the status is %+v", got)
		}

		advance(lookUpAfter)
		expectLogin(t, s, addedKey, "in")
	})
}

func TestAWrongSignatureIsAWrongPasswordAndRefreshesTheKeys(t *testing.T) {
	for name, keys := range map[string][2]signingKey{
		"same id": {oldKey, {id: oldKey.id, seed: "added"}},
		"no id":   {{seed: "old"}, {seed: "added"}},
	} {
		withKey(t, name, keys[0], func(t *testing.T, p *provider, s *Sources) {
			expectLogin(t, s, keys[1], "unknown")
			p.set(hanging)
			advance(retryAfter)
			expectLogin(t, s, keys[1], "unknown")

			p.set(publishing(keys[1]))
			advance(maxTimeout + retryAfter)
			expectLogin(t, s, keys[1], "in")

			p.set(publishing(keys[0]))
			advance(retryAfter)
			expectLogin(t, s, keys[0], "in")
		})
	}
}

func TestAnOutageExcusesNoTokenWithWrongClaims(t *testing.T) {
	withKey(t, "503", oldKey, func(t *testing.T, p *provider, s *Sources) {
		s.all()[0].source.(*jwtSource).requirements = []requirement{{path: []string{"iss"}, want: "us"}}
		p.set(answering(http.StatusServiceUnavailable, ""))
		advance(defaultRefresh)

		for _, c := range []struct {
			claims jwt.MapClaims
			want   string
		}{
			{jwt.MapClaims{"sub": "bob", "iss": "us"}, "no answer"},
			{jwt.MapClaims{"sub": "bob", "iss": "us", "exp": 1}, "unknown"},
			{jwt.MapClaims{"sub": "bob", "iss": "them"}, "unknown"},
			{jwt.MapClaims{"iss": "us"}, "unknown"},
		} {
			token := sign(t, jwt.SigningMethodEdDSA, addedKey.private(), c.claims, map[string]any{"kid": addedKey.id})
			if _, err := s.Authenticate(t.Context(), bearer(token), nobody); outcome(err) != c.want {
				t.Errorf("%v: %v, want %s", c.claims, err, c.want)
			}
		}
	})
}

func TestAWithdrawnKeyEndsOnAnIdleNode(t *testing.T) {
	withKey(t, "empty set", oldKey, func(t *testing.T, p *provider, s *Sources) {
		p.set(publishing())
		advance(defaultRefresh + retryAfter)
		expectLogin(t, s, oldKey, "unknown")
	})
	withKey(t, "after an outage", oldKey, func(t *testing.T, p *provider, s *Sources) {
		p.set(hanging)
		advance(3 * time.Hour)
		p.set(publishing(addedKey))
		advance(maxTimeout + 2*retryAfter)
		expectLogin(t, s, oldKey, "unknown")
	})
}

func TestInventedKeysAreWrongPasswordsAndCauseFewRequests(t *testing.T) {
	withKey(t, "flood", oldKey, func(t *testing.T, p *provider, s *Sources) {
		invented := func(i int) signingKey { return signingKey{id: "x" + strconv.Itoa(i)} }

		// One request decides about all keys that were named before it.
		var logins sync.WaitGroup
		for i := range 100 {
			logins.Go(func() { expectLogin(t, s, invented(i), "unknown") })
		}
		logins.Wait()
		for i := range 100 {
			expectLogin(t, s, invented(i), "unknown")
		}
		if asked := p.asked.Load(); asked != 2 {
			t.Errorf("%d requests, want 2", asked)
		}

		for i := range 20 {
			expectLogin(t, s, invented(100+i), "unknown")
		}
		if got := s.Status()[0]; got.Failing {
			t.Errorf("the server answers, but the status is %+v", got)
		}

		set := s.all()[0].source.(*jwtSource).keys.(*keySet)
		for i := range maxMissing {
			set.firstSeen(keyName{id: strconv.Itoa(i)})
		}
		if n := len(set.missing); n > maxMissing {
			t.Errorf("%d keys are remembered", n)
		}
	})
}

func TestATokenOfAnotherIssuerReachesItsSource(t *testing.T) {
	withKey(t, "tokens", oldKey, func(t *testing.T, _ *provider, s *Sources) {
		_, second := newProvider(t, publishing(addedKey))
		both := inOrder(s.all()[0], second)
		expectLogin(t, both, addedKey, "in")

		expired := sign(t, jwt.SigningMethodEdDSA, addedKey.private(), jwt.MapClaims{"sub": "bob", "exp": 1}, nil)
		if _, err := both.Authenticate(t.Context(), bearer(expired), nobody); outcome(err) != "wrong" {
			t.Errorf("an expired token: %v", err)
		}
	})
	withKey(t, "passwords", oldKey, func(t *testing.T, _ *provider, s *Sources) {
		_, second := newProvider(t, nil)
		second.source = refusing{}
		both := inOrder(s.all()[0], second)
		expectLogin(t, both, addedKey, "wrong")

		s.all()[0].timeout = lookUpAfter / 2 // too short to look a key up
		expectLogin(t, both, signingKey{id: "3"}, "wrong")
	})
}

type refusing struct{}

func (refusing) Ask(context.Context, *Login) (*Grant, error) { return nil, ErrWrong }

func TestAClosedKeySetAsksNoMore(t *testing.T) {
	for name, before := range map[string]time.Duration{"idle": 0, "during a request": defaultRefresh} {
		withKey(t, name, oldKey, func(t *testing.T, p *provider, s *Sources) {
			p.set(hanging)
			advance(before)
			s.Close()

			asked := p.asked.Load()
			advance(time.Hour)
			expectLogin(t, s, addedKey, "no answer")
			if more := p.asked.Load() - asked; more != 0 {
				t.Errorf("%d more requests", more)
			}
		})
	}
}

func TestEd25519HasTwoNames(t *testing.T) {
	named := func(algorithm string) signingKey { return signingKey{id: "1", algorithm: algorithm} }
	der, err := x509.MarshalPKIXPublicKey(named("").private().Public())
	if err != nil {
		t.Fatal(err)
	}
	file := write(t, "key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})))

	all := []*Sources{mustLoad(t, "[[source]]\ntype = 'jwt'\npublic-key-file = '"+file+"'\n")}
	for _, algorithm := range []string{"", "EdDSA", "Ed25519"} {
		_, m := newProvider(t, publishing(named(algorithm)))
		all = append(all, inOrder(m))
	}
	for _, s := range all {
		expectLogin(t, s, named("EdDSA"), "in")
		expectLogin(t, s, named("Ed25519"), "in")
		for _, other := range []string{"Ed448", "HS256", "none"} {
			expectLogin(t, s, named(other), "unknown")
		}
	}
	expectLogin(t, withSecret(t, ""), named("Ed25519"), "unknown")
}
