// Package sources asks systems that already have users, such as an HTTP service, who may log in and what they may do.
//
// Sources are tables in foxmq.toml (file.go), and are asked in the order of the file. What all types share is in member.go: bounds, the
// cache and counters. To add a type, implement Source in a file of its own and add it to types. Databases implement the smaller
// interface of stored.go instead, and rights come in the forms of acl.go and rights.go, with the placeholders of subject.go.
//
// # Concurrency
//
// A login is decided on its caller's goroutine. Run has the only other one, which reads changed files (reload.go).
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

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Source is a system that has users.
type Source interface {
	// Ask decides about a login. The error is ErrUnknown if the source does not know the user, and ErrWrong if it refuses the
	// login. With any other error the source has not answered, and the client may try again.
	Ask(ctx context.Context, l *Login) (*Grant, error)
}

// Errors of Source.Ask and Sources.Authenticate.
var (
	ErrUnknown = errors.New("the source does not know the user")
	ErrWrong   = errors.New("the source refuses the login")
)

// explained is ErrUnknown or ErrWrong with a reason for the log. The reason has no credential in it.
type explained struct {
	verdict error
	reason  string
}

func because(verdict error, format string, args ...any) error {
	return &explained{verdict, fmt.Sprintf(format, args...)}
}

func (e *explained) Error() string { return e.verdict.Error() + ": " + e.reason }
func (e *explained) Unwrap() error { return e.verdict }

// badRule is the error of a user's rule that is not understood. The source has answered, and other users may log in.
type badRule struct{ error }

func (e badRule) Unwrap() error { return e.error }

// Login is what a client has said. It is read-only.
type Login struct {
	ClientID  string
	User      string // "" if the client names none
	Certified bool   // User comes from a client certificate
	Address   netip.Addr
	Password  []byte
	// Verify checks the password against a hash when it is the address's turn, see users.Store.
	Verify func(ctx context.Context, from netip.Addr, user string, h *passwords.Hash, known bool, password []byte) error
	// Cluster has the users that the cluster keeps; nil: there are none.
	Cluster *replicated.Store
}

// verify checks the password against a user's hash, or for a user without one, against that of another, or nil. The error is ErrWrong,
// or that there was no turn.
func (l *Login) verify(ctx context.Context, h *passwords.Hash, known bool) error {
	err := l.Verify(ctx, l.Address, l.User, h, known, l.Password)
	if errors.Is(err, users.ErrWrong) {
		return ErrWrong
	}
	return err
}

// Grant is a source's yes. It is read-only.
type Grant struct {
	User      string       // who the client is; "" is Login.User
	Superuser bool         // may do everything, whatever the rules say
	Rules     []users.Rule // the first that matches decides
	Closed    bool         // what no rule matches is denied, whatever the source's default is
	Expires   time.Time    // the connection ends then; zero: never
	Account   *Account     // what the client may do from now on, instead of Rules; nil: it does not change. Authenticate sets it
	// NameIsToken says that the source was given Login.User as a token or password.
	NameIsToken bool
	// Login is the same for a user whom the cluster keeps.
	Login *replicated.Login

	hash *passwords.Hash // that the password had, for a fileBased source; nil: none was needed
}

// Sources are all sources of a node. A nil *Sources has none. The methods are safe for concurrent use.
type Sources struct {
	members atomic.Pointer[[]*member]
	changes atomic.Uint64 // how often members, or the files of one, have changed

	log      *zap.Logger // limited
	watcher  *files.Watcher
	file     *files.Content // Run's after Load, as are all below
	replaced []*member      // that may still be asked by logins from before
	settings map[string]any // the others in the file, with which the node was started
	told     []string       // which of them have changed, as the log has it
}

func (s *Sources) all() []*member {
	if s == nil {
		return nil
	}
	return *s.members.Load()
}

// Len returns the number of sources.
func (s *Sources) Len() int { return len(s.all()) }

// Authenticate asks the cluster, unless it is one of the sources, and then these in turn until one knows the user. Those that local
// reports are not the sources' to decide about: the error is ErrUnknown then, as it is for a user whom no source knows. If a source does
// not answer, none after it is asked, since the user may be that one's.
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
	var passes []func() // log why sources passed, which is of interest only if all do
	members := s.all()
	for i, m := range members {
		if m.ignores(l) {
			continue
		}
		among := len(members) - i
		if m.kind == ofCluster { // it takes time only for its own users, about whom no other is asked
			among = 1
		}
		turn, cancel := share(ctx, among)
		a, err := m.ask(turn, l)
		cancel()
		if err != nil {
			return nil, err
		}
		answers = append(answers, a)
		if asked = asked || m.kind == ofCluster; a.grant == nil {
			passes = append(passes, func() { m.logRefusal(l, a.unknown) })
			continue
		}
		if name := a.grant.User; name != "" && (local(name) || asked && l.Cluster.Knows(name)) {
			m.logRefusal(l, because(ErrWrong, "user %q is in users.toml or in the cluster", name))
			return nil, ErrWrong // a token may name anybody
		}
		for _, a := range answers {
			a.remember()
		}
		return s.follow(m, l, a.grant), nil
	}
	for _, logPass := range passes {
		logPass()
	}
	return nil, ErrUnknown
}

// share limits how long one of n sources may take that are still to be asked, so that a slow one leaves time for the others.
func share(ctx context.Context, n int) (context.Context, context.CancelFunc) {
	if end, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(end)/time.Duration(n))
	}
	return context.WithCancel(ctx)
}

// Status returns what each source has done.
func (s *Sources) Status() []Status {
	members := s.all()
	all := make([]Status, len(members))
	for i, m := range members {
		all[i] = m.status()
	}
	return all
}

// Close closes all connections, after Run.
func (s *Sources) Close() {
	if s != nil {
		closeAll(slices.Concat(s.all(), s.replaced))
	}
}
