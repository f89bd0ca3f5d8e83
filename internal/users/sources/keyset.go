package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"go.uber.org/zap"
	"golang.org/x/sync/singleflight"
)

const (
	defaultRefresh = 5 * time.Minute
	minRefresh     = time.Second
	// retryAfter is the least time before the key set is fetched again after a failure, or because a token names an unknown key.
	retryAfter = 10 * time.Second
	// keepKeys is how long keys are used while their server is unreachable.
	keepKeys = 24 * time.Hour
	// maxLeftOut is how many unusable keys the log names.
	maxLeftOut = 100
)

// keySet is a JSON Web Key Set on a server. It is fetched when a token is to be verified and the last copy is too old.
type keySet struct {
	*client
	at      *url.URL
	refresh time.Duration
	log     *zap.Logger
	fetches singleflight.Group
	leftOut []string // as last logged; only fetch uses it

	mu      sync.Mutex
	keys    fixedKeys // guarded by mu, as are all below
	fetched time.Time // when they came; zero: never
	tried   time.Time // when the last request ended
	problem error     // of the last request
}

func (t *table) newKeySet(c *jwtTable) (keyring, error) {
	s := &keySet{refresh: cmp.Or(time.Duration(c.RefreshInterval), defaultRefresh), log: t.log}
	if s.refresh < minRefresh {
		return nil, t.fail("refresh-interval", "want a time from %v to 1d", minRefresh)
	}
	var err error
	s.client, s.at, err = t.newClient(&c.Remote)
	return s, err
}

// find implements keyring. It fetches the set first if that is too old or lacks the key.
func (s *keySet) find(ctx context.Context, algorithm, id string) ([]jwt.VerificationKey, error) {
	found, due, err := s.cached(ctx, algorithm, id)
	if !due {
		return found, err
	}
	select {
	case <-s.fetches.DoChan("", func() (any, error) { s.fetch(context.WithoutCancel(ctx)); return nil, nil }):
	case <-ctx.Done():
	}
	found, _, err = s.cached(ctx, algorithm, id)
	return found, err
}

// cached returns the matching keys that are known, and whether the set should be fetched first.
func (s *keySet) cached(ctx context.Context, algorithm, id string) (found []jwt.VerificationKey, due bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found, _ = s.keys.find(ctx, algorithm, id) // never fails
	age := time.Since(s.fetched)
	due = (age >= s.refresh || len(found) == 0) && time.Since(s.tried) >= min(s.refresh, retryAfter)
	switch {
	case age < keepKeys && (len(found) > 0 || s.problem == nil):
		return found, due, nil
	case s.problem != nil: // the key may be a new one
		return nil, due, s.problem
	}
	return nil, due, errors.New("the key set has not come in time")
}

// fetch asks the server once. It outlives the client that waits for it, since others may wait, too.
func (s *keySet) fetch(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	keys, err := s.request(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tried, s.problem = time.Now(), err
	if err != nil {
		s.log.Warn("key set not fetched; old keys stay in force for a day", zap.Error(err))
		return
	}
	s.keys, s.fetched = keys, s.tried
}

func (s *keySet) request(ctx context.Context) (fixedKeys, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.at.String(), http.NoBody)
	if err != nil {
		return nil, err
	}
	response, body, err := s.do(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the answer has status %d", response.StatusCode)
	}
	keys, leftOut, err := parseKeySet(body)
	if err == nil {
		s.logLeftOut(leftOut[:min(len(leftOut), maxLeftOut)])
	}
	return keys, err
}

// logLeftOut names the keys that are left out, unless they are the same as the last time.
func (s *keySet) logLeftOut(keys []error) {
	all, level := make([]string, len(keys)), zap.InfoLevel
	for i, err := range keys {
		if all[i] = err.Error(); !errors.Is(err, errOtherUse) { // many providers also publish keys for encryption
			level = zap.WarnLevel
		}
	}
	if len(all) > 0 && !slices.Equal(all, s.leftOut) {
		s.log.Log(level, "keys of a key set are left out", zap.String("host", s.at.Host), zap.Strings("keys", all))
	}
	s.leftOut = all
}
