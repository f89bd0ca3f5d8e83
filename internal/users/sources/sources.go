// Package sources asks external systems that already have users, such as an HTTP service, who may
// log in and what they may do.
//
// Each source is a TOML table in foxmq.toml (table.go), and sources are asked in the order of the
// file. All types of sources share limits, the cache and counters (managed.go). To add a type,
// implement Source in a new file and add it to the map `types`. Databases implement the smaller
// interface of stored.go instead. acl.go reads the rules that sources return, and subject.go fills
// in their placeholders.
//
// # Concurrency
//
// A login is decided on its caller's goroutine. Run reads changed files (reload.go), and each key
// set is fetched in the background until its source is closed (keyset.go).
package sources

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/mosquitto"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Source is a system that has users.
type Source interface {
	// Ask decides about a login. The error is ErrUnknown if the source does not know the user, and
	// ErrWrong if it refuses the login. With any other error the source has not answered, and the
	// client may try again.
	Ask(ctx context.Context, l *Login) (*Grant, error)
}

// Errors of Source.Ask and Sources.Authenticate.
var (
	ErrUnknown = errors.New("the source does not know the user")
	ErrWrong   = errors.New("the source refuses the login")
)

// errTryAgain is returned for a token whose key could not be looked up yet.
var errTryAgain = errors.New("the token's key may be newer than the key set")

// explained is ErrUnknown or ErrWrong with a reason for the log. The reason has no credential
// in it.
type explained struct {
	verdict error
	reason  string
}

func because(verdict error, format string, args ...any) error {
	return &explained{verdict, fmt.Sprintf(format, args...)}
}

func (e *explained) Error() string { return e.verdict.Error() + ": " + e.reason }
func (e *explained) Unwrap() error { return e.verdict }

// badEntry is the error for an invalid rule or field of one user. It does not count as a failure of
// the source, and other users may log in.
type badEntry struct{ error }

func (e badEntry) Unwrap() error { return e.error }

// Login is what a client has sent to log in. It is read-only.
type Login struct {
	ClientID  string
	User      string // "" if the client sent no user name
	Certified bool   // User comes from a client certificate
	NeedsUser bool   // the login must not be anonymous, since the client has named an authentication method
	Address   netip.Addr
	Listener  string // the name of the client's listener; may be ""
	Password  []byte
	// Verify checks the password against a hash; see users.Store.Verify.
	Verify func(ctx context.Context, from netip.Addr, user string, h *passwords.Hash, known bool, password []byte) error
	// Cluster has the users that are stored in the cluster; nil: there are none.
	Cluster *replicated.Store

	onWait func() // see release; may be nil
}

// release stops counting the login against its source's limit on concurrent requests.
func (l *Login) release() {
	if l.onWait != nil {
		l.onWait()
	}
}

// verify checks the password against a user's hash. If the user has none, known is false, and h is
// nil or another user's hash, so that timing does not reveal which users exist. The error is
// ErrWrong or users.ErrBusy.
func (l *Login) verify(ctx context.Context, h *passwords.Hash, known bool) error {
	err := l.Verify(ctx, l.Address, l.User, h, known, l.Password)
	if errors.Is(err, users.ErrWrong) {
		return ErrWrong
	}
	return err
}

// Grant is a source's permission to log in, with the client's rights. It is read-only.
type Grant struct {
	User      string       // the client's user name according to the source; "" means Login.User
	Anonymous bool         // the client has no user, whatever name it has sent
	Superuser bool         // may do everything, whatever the rules say
	Rules     []users.Rule // the first rule that matches decides
	Closed    bool         // an action that no rule matches is denied, whatever the source's default is
	Expires   time.Time    // when the broker closes the connection; zero: never
	Account   *Account     // set by Authenticate if the rights may change; it then replaces Rules
	// NameIsToken says that Login.User was passed to the source as a token or password, so the name
	// is a secret.
	NameIsToken bool
	// ByClientID says that the source may give the same login other rules under another client id.
	ByClientID bool
	// Login replaces Rules for a user of the cluster.
	Login *replicated.Login
	// Guest replaces Rules and Account if the cluster was asked first. Authenticate sets it.
	Guest *replicated.Guest

	hash *passwords.Hash // the hash that a mosquittoSource verified the password against; nil if no password was needed

	dropped []users.Rule // rules for $share/ that the source gave, and that are not in Rules

	shared *mosquitto.Shared // has Rules, if the user's other clients get the same; else nil
}

// compiled returns the rules of a grant that managed.complete has checked.
func (g *Grant) compiled() *users.Rules {
	if g.shared != nil {
		return g.shared.Rules(!g.Closed)
	}

	rules, _ := users.NewRules(g.Rules, !g.Closed)
	return rules
}

// Proves reports whether the source has accepted a password or token of the login, and not just
// taken its name.
func (g *Grant) Proves(l *Login) bool {
	if g.Account != nil {
		return g.hash != nil
	}
	return !l.Certified && (len(l.Password) > 0 || g.NameIsToken)
}

// Sources are all sources of a node. A nil *Sources has none. The methods are safe for
// concurrent use.
type Sources struct {
	list    atomic.Pointer[[]*managed]
	changes atomic.Uint64 // how often the list of sources, or a source's own files, have changed

	unapplied atomic.Value   // see Unapplied
	named     files.LastRead // the secrets, keys and authorities that are read with the settings file

	log      *zap.Logger // rate-limited
	watcher  *files.Watcher
	file     *files.ConfigFile // after Load, only Run uses this field and the following
	replaced []*managed        // removed by a reload, but perhaps still in use by earlier logins
	settings map[string]any    // the file's settings besides the sources, as they were when the node started
	topics   topic.Settings    // as given to WarnOfRules
}

func (s *Sources) all() []*managed {
	if s == nil {
		return nil
	}
	return *s.list.Load()
}

// Len returns the number of sources.
func (s *Sources) Len() int { return len(s.all()) }

// Authenticate asks the sources in their order until one knows the user. The cluster's users come
// first, unless the file lists them as a source. The error is ErrUnknown if no source knows the
// user, or if the function `local` reports that users.toml has the name. If a source does not
// answer, the later ones are not asked, since the user may belong to the silent source.
//
// A token whose key may be newer than a key set goes on to the later sources, since it may be another
// issuer's. If none of them knows it, the client is told to try again.
func (s *Sources) Authenticate(ctx context.Context, l *Login, local func(user string) bool) (*Grant, error) {
	if l.User != "" && local(l.User) {
		return nil, ErrUnknown
	}
	asked := !s.asksCluster()
	if asked {
		if g, err := (clusterSource{}).Ask(ctx, l); !errors.Is(err, ErrUnknown) {
			return g, err
		}
	}
	var answers []answer
	var passes []func() // each logs why a source does not know the user; called only if no source knows the user
	undecided := false  // a source may know the token after it has fetched its keys
	list := s.all()
	for i, m := range list {
		if m.ignores(l) || !m.serves(l.Listener) {
			continue
		}
		among := len(list) - i

		// The cluster's source may use all the time left: it is slow only for its own users, and no
		// later source is asked for those.
		if m.kind == ofCluster {
			among = 1
		}
		limited, cancel := shareDeadline(ctx, among)
		a, err := m.ask(limited, l)
		cancel()
		if err != nil {
			return nil, err
		}
		undecided = undecided || errors.Is(a.unknown, errMaybeNew)
		answers = append(answers, a)
		asked = asked || m.kind == ofCluster
		if a.grant == nil {
			passes = append(passes, func() { m.logRefusal(l, a.unknown) })
			continue
		}
		if name := a.grant.User; name != "" && (local(name) || asked && l.Cluster.Knows(name)) {
			m.logRefusal(l, because(ErrWrong, "user %q is in users.toml or in the cluster", name))
			return nil, ErrWrong // a token can name any user, and must not take over a local user's name
		}
		for _, a := range answers {
			a.remember()
		}

		g := s.withAccount(m, l, a.grant)
		if asked {
			g = withGuest(l, g)
		}
		return g, nil
	}
	for _, logPass := range passes {
		logPass()
	}
	if undecided {
		return nil, errTryAgain
	}
	return nil, ErrUnknown
}

// shareDeadline gives one of the n remaining sources its share of the time, so that a slow one
// leaves time for the others.
func shareDeadline(ctx context.Context, n int) (context.Context, context.CancelFunc) {
	if end, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(end)/time.Duration(n))
	}
	return context.WithCancel(ctx)
}

// Status returns the counters of each source.
func (s *Sources) Status() []Status {
	return container.Map(s.all(), (*managed).status)
}

// Close closes all connections. Call it after Run has returned.
func (s *Sources) Close() {
	if s != nil {
		closeAll(slices.Concat(s.all(), s.replaced))
	}
}
