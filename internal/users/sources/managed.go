package sources

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// managed wraps a Source with the features that all types of sources share: limits, the cache, the
// validation of rules, and counters.
type managed struct {
	name, kind string
	origin     string // the settings and file contents that the source was opened with; see table.origin
	source     Source
	lifetimes  []tlsutil.Lifetime
	allow      bool // an action that no rule matches is allowed
	timeout    time.Duration
	requests   *fair.Semaphore
	cache      *cache
	log        *zap.Logger    // rate-limited
	warned     logging.Seldom // limits warnOfGrant

	asking                                        atomic.Int64
	granted, refused, unknown, unanswered, cached atomic.Uint64

	// Why the last request got no answer; nil if it got one.
	problem atomic.Pointer[string]
}

func (m *managed) close() {
	if c, ok := m.source.(interface{ Close() }); ok {
		c.Close()
	}
}

// closeIdle closes the source's connections, unless it is being asked, and reports whether it did.
func (m *managed) closeIdle() bool {
	if m.asking.Load() > 0 {
		return false
	}
	m.close()
	return true
}

// Status holds a source's counters since the node was started, or since the source's settings
// were changed.
type Status struct {
	Name       string
	Type       string
	Asking     int64  // logins that wait for the source's answer
	Granted    uint64 // logins that the source allowed
	Refused    uint64 // logins that the source refused
	Unknown    uint64 // logins of users that it does not know
	Unanswered uint64 // logins for which the source gave no answer
	Cached     uint64 // logins decided by a cached answer
	Failing    bool   // the source did not answer the last request
	Problem    string `json:",omitempty"` // why it is failing
}

func (m *managed) status() Status {
	s := Status{
		Name: m.name, Type: m.kind, Asking: m.asking.Load(), Granted: m.granted.Load(), Refused: m.refused.Load(),
		Unknown: m.unknown.Load(), Unanswered: m.unanswered.Load(), Cached: m.cached.Load(),
	}
	if p := m.problem.Load(); p != nil {
		s.Failing, s.Problem = true, *p
	} else if j, ok := m.source.(*jwtSource); ok {
		if err := j.keys.refreshError(); err != nil { // the source still answers, using the old keys
			s.Failing, s.Problem = true, err.Error()
		}
	}
	return s
}

// ignores reports whether the source must be skipped, because it could only admit the client as
// anonymous, and must not.
func (m *managed) ignores(l *Login) bool {
	a, ok := m.source.(*mosquittoSource)
	return l.User == "" && (ok && l.NeedsUser || len(l.Password) == 0 && (!ok || !a.anonymous))
}

// ask returns the source's answer, from the cache if possible. The error is ErrWrong, or says why
// there is no answer.
func (m *managed) ask(ctx context.Context, l *Login) (answer, error) {
	key := m.cache.key(l)
	if g, ok := m.cache.Get(key); ok {
		m.cached.Add(1)
		return answer{grant: g}, nil
	}
	g, err := m.request(ctx, l, m.source.Ask)
	if err == nil {
		g, err = m.complete(g)
		err = l.redactError(err)
	}
	var unknown error
	switch {
	case err == nil:
		m.granted.Add(1)
		m.warnOfGrant(l, g)
	case errors.Is(err, ErrUnknown):
		m.unknown.Add(1)
		g = nil
		unknown = err
		err = nil
	case errors.Is(err, ErrWrong):
		m.refused.Add(1)
		m.logRefusal(l, err)
	case errors.As(err, new(badEntry)):
		m.refused.Add(1)
		m.log.Warn("entry of a user source is not understood; login refused",
			zap.String("source", m.name), zap.Error(err))
	case errors.Is(err, users.ErrBusy), errors.Is(ctx.Err(), context.Canceled):
		// This node is busy or the client has gone; the source is not at fault.
		return answer{}, err
	default:
		m.unanswered.Add(1)
		m.problem.Store(new(err.Error()))
		m.log.Warn("user source did not answer; login refused", zap.String("source", m.name), zap.Error(err))
		return answer{}, err
	}
	if m.problem.Swap(nil) != nil {
		m.log.Info("user source answers again", zap.String("source", m.name))
	}
	return m.cache.answer(key, g, unknown), err
}

// logRefusal logs why the source has not admitted a client, if the error has a reason.
func (m *managed) logRefusal(l *Login, err error) {
	if e, ok := errors.AsType[*explained](err); ok {
		m.log.Info("user source refused a login",
			zap.String("source", m.name), zap.Stringer("address", l.Address), zap.String("reason", l.redact(e.reason)))
	}
}

// request asks the source, within the limit on concurrent requests. A request stops counting
// against that limit when its password check begins, since the check may take long and has its
// own queue. The same holds when it waits for a key set.
func (m *managed) request(
	ctx context.Context, l *Login, ask func(context.Context, *Login) (*Grant, error),
) (*Grant, error) {
	m.asking.Add(1)
	defer m.asking.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	if err := m.requests.Acquire(ctx, fair.Key{Address: fair.Host(l.Address)}, 1); err != nil {
		return nil, errors.New("too many logins wait for the source")
	}
	release := sync.OnceFunc(func() { m.requests.Release(1) })
	defer release()
	asked := *l
	asked.onWait = release
	asked.Verify = func(
		ctx context.Context, from netip.Addr, user string, h *passwords.Hash, known bool, password []byte,
	) error {
		release()
		return l.Verify(ctx, from, user, h, known, password)
	}
	g, err := ask(ctx, &asked)
	if end, _ := ctx.Deadline(); err != nil && !time.Now().Before(end) { // a socket may time out before ctx is done
		err = fmt.Errorf("no answer within %v: %w", m.timeout, err)
	}
	return g, l.redactError(err)
}

// complete validates a grant's rules, and returns a copy in which the source's default applies to
// actions that no rule matches.
func (m *managed) complete(g *Grant) (*Grant, error) {
	if !g.Expires.IsZero() && !time.Now().Before(g.Expires) {
		return nil, because(ErrWrong, "the login expired at %s", g.Expires.UTC().Format(time.RFC3339))
	}
	whole := *g
	whole.Closed = g.Closed || !m.allow
	if g.shared != nil {
		return &whole, nil // its rules are valid, and nobody changes them
	}

	whole.Rules = append([]users.Rule{}, g.Rules...) // must not be nil: with nil rules, permissions.toml would apply
	if g.Superuser {
		whole.Rules, whole.Closed = users.SuperuserRules(), false
	}
	if _, err := users.NewRules(whole.Rules, !whole.Closed); err != nil {
		return nil, badEntry{err}
	}
	return &whole, nil
}

// redactedError is an error whose text has had the credentials of a login removed.
type redactedError struct {
	error
	text string
}

func (e *redactedError) Error() string { return e.text }
func (e *redactedError) Unwrap() error { return e.error }

// redactError removes the login's credentials from an error, which goes to the log and the status.
// Servers may quote the request.
func (l *Login) redactError(err error) error {
	if err == nil {
		return nil
	}
	return &redactedError{err, l.redact(err.Error())}
}

// redact removes the login's credentials from a text.
func (l *Login) redact(text string) string {
	secrets := []string{string(l.Password)}
	if logging.LooksRandom(l.User) {
		secrets = append(secrets, l.User)
	}
	return logging.Without(logging.Redact(text), secrets...)
}
