package users

import (
	"context"
	"errors"
	"net/netip"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Config has the files of a Store.
type Config struct {
	UsersFile       string // may be missing
	PermissionsFile string // may be missing
	Certified       bool   // users may also log in by certificate, without being in UsersFile
	Log             *zap.Logger
}

// Store has the users and their permissions. Run reloads them.
type Store struct {
	log         *zap.Logger
	certified   bool
	login       *login
	accounts    atomic.Pointer[accounts]
	permissions atomic.Pointer[permissions]
	watcher     *files.Watcher
	files       []*files.Content // used by Run after Open
}

// Open reads the files. Errors about their content name the file and the line.
func Open(c Config) (*Store, error) {
	s := &Store{log: c.Log, certified: c.Certified, login: newLogin(), watcher: files.NewWatcher()}
	if s.log == nil {
		s.log = zap.NewNop()
	}
	s.accounts.Store(&accounts{})
	s.permissions.Store(&permissions{file: c.PermissionsFile, others: &Rules{otherwise: check{allow: true}}})
	s.files = []*files.Content{
		files.NewUsersContent(c.UsersFile, s.log, func(data []byte) error {
			a, err := parseAccounts(c.UsersFile, data)
			if err == nil {
				s.accounts.Store(a)
			}
			return err
		}),
		files.NewUsersContent(c.PermissionsFile, s.log, func(data []byte) error {
			p, err := parsePermissions(c.PermissionsFile, data)
			if err == nil {
				s.permissions.Store(p)
			}
			return err
		}),
	}
	var errs []error
	for _, f := range s.files {
		_, err := f.Read()
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	s.warn()
	return s, nil
}

// Run reloads the files when they change, and on Reload, until ctx ends, which is not an error. It calls changed when another content
// is in force.
func (s *Store) Run(ctx context.Context, changed func()) error {
	s.watcher.Run(ctx, func(force bool) {
		reloaded := false
		for _, f := range s.files {
			reloaded = f.Refresh(force) || reloaded
		}
		if reloaded {
			changed()
			s.warn()
		}
	})
	return nil
}

// Reload makes Run reload the files now.
func (s *Store) Reload() { s.watcher.Reload() }

// Authenticate checks a user's password and returns the login, or ErrWrong or ErrBusy. A right generated secret never waits.
// Any other check takes some milliseconds; under load it waits for its turn until ctx ends, and for addresses with many failures the
// answer is delayed. A client without an address has the zero one.
func (s *Store) Authenticate(ctx context.Context, from netip.Addr, user string, password []byte) (*Login, error) {
	user = normal(user)
	h, p, err := s.login.authenticate(ctx, s.accounts.Load(), from, user, password)
	if err != nil {
		return nil, err
	}
	return &Login{store: s, user: user, hash: h, proof: p}, nil
}

// Verify checks a password against a hash that is not in users.toml, in the same turns and with the same errors as Authenticate. For
// a user without a hash, known is false and h that of another one, or nil. Whoever has not heard of the user asks Authenticate.
func (s *Store) Verify(
	ctx context.Context, from netip.Addr, user string, h *passwords.Hash, known bool, password []byte,
) error {
	_, err := s.Check(ctx, from, user, h, known, password)
	return err
}

// Check is Verify for a login that lasts. Leave, which is to be called at its end, lets the user log in again soon without a check.
func (s *Store) Check(
	ctx context.Context, from netip.Addr, user string, h *passwords.Hash, known bool, password []byte,
) (leave func(), err error) {
	if known && !h.OfSecret() {
		s.login.foreign.Store(h)
	}
	p, err := s.login.verify(ctx, s.accounts.Load(), from, user, h, known, password)
	return func() { s.login.successes.remember(p) }, err
}

// Stats has the counters of logins since Open.
type Stats struct {
	Checking int64  // passwords being checked now
	Waiting  int64  // logins waiting now
	Failed   uint64 // because of user or password
	Slowed   uint64 // of those, delayed because of many failures from the address
	Refused  uint64 // without a check, because too many were waiting or it took too long
}

// Stats returns the counters, which are not read atomically.
func (s *Store) Stats() Stats {
	c := &s.login.counters
	return Stats{
		Checking: c.checking.Load(),
		Waiting:  int64(s.login.queue.waiting()),
		Failed:   c.failed.Load(),
		Slowed:   c.slowed.Load(),
		Refused:  c.refused.Load(),
	}
}

// MayPublish is Rules.MayPublish with the user's permissions.
func (s *Store) MayPublish(user, client, topic string, qos byte, retain bool) bool {
	return s.permissions.Load().of(user).MayPublish(user, client, topic, qos, retain)
}

// MayRead is Rules.MayRead with the user's permissions.
func (s *Store) MayRead(user, client, filter string, qos byte) (some, all bool) {
	return s.permissions.Load().of(user).MayRead(user, client, filter, qos)
}

// MayReceive is Rules.MayReceive with the user's permissions.
func (s *Store) MayReceive(user, client, topic string) bool {
	return s.permissions.Load().of(user).MayReceive(user, client, topic)
}

// Limits returns the user's limits in users.toml, zero for anonymous clients and users without limits.
func (s *Store) Limits(user string) Limits { return s.accounts.Load().limits[normal(user)] }

// Knows reports whether users.toml has the user.
func (s *Store) Knows(user string) bool { return s.accounts.Load().hashes[normal(user)] != nil }

// Users returns the number of users.
func (s *Store) Users() int { return len(s.accounts.Load().names) }

// AllowAnonymous reports whether clients may connect without a user name.
func (s *Store) AllowAnonymous() bool { return s.accounts.Load().allowAnonymous }

// SilentConnectErrors reports whether refused connections are closed without an answer.
func (s *Store) SilentConnectErrors() bool { return s.accounts.Load().silentErrors }
