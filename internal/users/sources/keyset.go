package sources

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	defaultRefresh = 5 * time.Minute
	minRefresh     = time.Second
	// retryAfter is the least time before the key set is fetched again after a failure, or because
	// none of its keys has signed a token.
	retryAfter = 10 * time.Second
	// lookUpAfter replaces retryAfter for a key that no token has named before, while the server answers.
	// A login can wait that long, so a new key is told from a forged one without a refusal.
	lookUpAfter = time.Second
	// keepKeys is how long keys are used while their server is unreachable.
	keepKeys = 24 * time.Hour
	// maxLeftOut is how many unusable keys the log names.
	maxLeftOut = 100
	// maxMissing is how many names of missing keys a keySet remembers.
	maxMissing = 4096
)

var (
	errKeysLate   = errors.New("the key set has not arrived in time")
	errKeysClosed = errors.New("the source has been replaced")
)

// keySet is a JSON Web Key Set on a server. It is fetched for the first token, and from then on in the
// background. A timer does that, and not the next login: an idle node would otherwise accept a key that
// was withdrawn hours ago.
type keySet struct {
	*client
	at      *url.URL
	refresh time.Duration
	log     *zap.Logger
	leftOut []string // the unusable keys that were last logged; only fetch uses it

	mu      sync.Mutex
	keys    fixedKeys // mu guards this field and all that follow
	fetched time.Time // when the keys were fetched; zero if never
	tried   time.Time // when the last request ended
	problem error     // the error of the last request
	warned  time.Time // when a failure was last logged

	started  uint64 // the number of the last request; the first is 1
	answered uint64 // the number of the request that gave the keys

	// For keys that the set lacks, the value of started when a token first named each.
	missing map[[sha256.Size]byte]uint64

	running chan struct{}      // closed when the request ends; nil if there is none
	cancel  context.CancelFunc // ends the running request
	next    *time.Timer        // starts the next request; nil before the first has ended
	closed  bool
}

func (t *table) newKeySet(c *jwtTable) (keyring, error) {
	s := &keySet{
		refresh: cmp.Or(time.Duration(c.RefreshInterval), defaultRefresh),
		log:     t.log,
		missing: map[[sha256.Size]byte]uint64{},
	}
	if s.refresh < minRefresh {
		return nil, t.fail("refresh-interval", "want a time from %v to 1d", minRefresh)
	}
	var err error
	s.client, s.at, err = t.newClient(&c.Remote)
	return s, err
}

// current implements keyring.
func (s *keySet) current() fixedKeys {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.fetched) >= keepKeys {
		return nil
	}
	return s.keys
}

// refreshError implements keyring.
func (s *keySet) refreshError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.problem
}

// Close stops the requests, and waits until a running one has ended.
func (s *keySet) Close() {
	s.mu.Lock()
	s.closed = true
	if s.next != nil {
		s.next.Stop()
	}
	running, cancel := s.running, s.cancel
	s.mu.Unlock()

	if running != nil {
		cancel()
		<-running
	}
	s.client.Close()
}

// pause returns the least time between two requests.
func (s *keySet) pause() time.Duration { return min(s.refresh, retryAfter) }

// update fetches the set for a login, unless the last request ended less than a pause ago, and waits
// for any running request. The error says why the server has not answered.
func (s *keySet) update(ctx context.Context, l *Login, pause time.Duration) error {
	s.mu.Lock()
	if time.Since(s.tried) >= pause {
		s.start()
	}
	running := s.running
	s.mu.Unlock()

	if running != nil {
		l.release() // logins with known keys must not queue behind this one
		if !pace.Await(ctx, running) {
			return errKeysLate
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return errKeysClosed
	}
	return s.problem
}

// lookUp fetches the set for a login whose key it lacks. Without an error, the set has the key now, or
// was requested after a token first named the key. The error is errMaybeNew if the login has no time
// to wait for such a request; any other says why the server has not answered.
func (s *keySet) lookUp(ctx context.Context, l *Login, key keyName) error {
	seen := s.firstSeen(key)
	if err := s.update(ctx, l, s.pause()); err != nil {
		return err
	}

	s.mu.Lock()
	decided := s.answered > seen || len(s.keys.find(key.algorithm, key.id)) > 0
	due := s.tried.Add(lookUpAfter)
	s.mu.Unlock()
	if decided {
		return nil
	}

	l.release()
	end, limited := ctx.Deadline()
	if limited && !due.Before(end) || !pace.Sleep(ctx, time.Until(due)) {
		return errMaybeNew
	}

	err := s.update(ctx, l, lookUpAfter)
	if errors.Is(err, errKeysLate) { // the server had only a part of the login's time
		return errMaybeNew
	}
	return err
}

// firstSeen returns how many requests had started when a token first named a missing key.
func (s *keySet) firstSeen(key keyName) uint64 {
	digest := sha256.Sum256([]byte(key.algorithm + " " + key.id)) // an id may be long

	s.mu.Lock()
	defer s.mu.Unlock()
	if seen, ok := s.missing[digest]; ok {
		return seen
	}
	if len(s.missing) >= maxMissing {
		clear(s.missing) // a forgotten key is only looked up once more
	}
	s.missing[digest] = s.started
	return s.started
}

// start begins a request, unless one is running. The request outlives the login that needs it, since
// other logins may need it too. The caller holds mu.
func (s *keySet) start() {
	if s.running != nil || s.closed {
		return
	}
	if s.next != nil {
		s.next.Stop()
	}

	ctx, cancel := context.WithTimeout(context.Background(), maxTimeout)
	s.started++
	s.running = make(chan struct{})
	s.cancel = cancel
	go func() {
		defer cancel()
		s.fetch(ctx)
	}()
}

// fetch requests the key set once, and schedules the next request.
func (s *keySet) fetch(ctx context.Context) {
	if s.refreshError() != nil {
		s.client.Close() // HTTP/2 would use a dead connection again
	}
	keys, err := s.request(ctx)

	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.running)
	s.running = nil
	if s.closed {
		return
	}

	s.tried = time.Now()
	wait := s.refresh
	if err == nil {
		s.keys = keys
		s.fetched = s.tried
		s.answered = s.started
	} else {
		wait = s.pause()
		s.logFailure(err)
	}
	s.problem = err

	s.next = time.AfterFunc(wait, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.start()
	})
}

// logFailure logs the first failure in a row, and then one every few minutes. The caller holds mu.
func (s *keySet) logFailure(err error) {
	if s.problem == nil || time.Since(s.warned) >= defaultRefresh {
		s.warned = time.Now()
		s.log.Warn("key set not fetched; old keys stay in force for a day", zap.Error(err))
	}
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

// logLeftOut logs the keys that cannot be used, unless they are the same as the last time.
func (s *keySet) logLeftOut(keys []error) {
	all, level := make([]string, len(keys)), zap.InfoLevel
	for i, err := range keys {
		all[i] = err.Error()
		if !errors.Is(err, errOtherUse) { // many providers also publish keys for encryption
			level = zap.WarnLevel
		}
	}
	if len(all) > 0 && !slices.Equal(all, s.leftOut) {
		s.log.Log(level, "keys of a key set are left out", zap.String("host", s.at.Host), zap.Strings("keys", all))
	}
	s.leftOut = all
}
