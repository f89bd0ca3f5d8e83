// Package users decides who may log in (users.toml) and what they may do (permissions.toml).
//
// Both files are reloaded when they change. If a file becomes unreadable, invalid or missing, its
// last content stays in force. Treating it as absent would be unsafe, since without
// permissions.toml everything is allowed.
//
// # Concurrency
//
// A Store's methods may be called from any goroutine. The content of a file is immutable and
// replaced as a whole, so each decision uses one version of it.
package users

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/tomlfile"
)

// Config has the files of a Store.
type Config struct {
	UsersFile       string // may be missing
	PermissionsFile string // may be missing
	Required        bool   // PermissionsFile must exist, and have a default or an entry
	Certified       bool   // users may also log in by certificate, without being in UsersFile
	RefusesUnlisted bool   // a login that shows only a name needs a user, an entry or a source with that name
	EMQXTopics      bool   // the broker translates the prefixes of EMQX before it asks for permissions
	Sparkplug       bool   // the broker also asks about the birth that a certificate copies
	Log             *zap.Logger

	// CheckListeners gets the listeners that deny rules name, and those that other rules name. Its
	// error refuses UsersFile. It may be nil.
	CheckListeners func(denied, allowed []string) error
}

// Store has the users and their permissions. Run reloads them.
type Store struct {
	Live // implements Rights according to permissions.toml

	log         *zap.Logger
	config      Config
	auth        *authenticator
	accounts    atomic.Pointer[accounts]
	permissions atomic.Pointer[permissions]
	watcher     *files.Watcher
	files       []*files.ConfigFile // used by Run after Open
	follow      func(Listing)       // see Follow; may be nil
}

// Open reads the files. Errors about their content name the file and the line.
func Open(c Config) (*Store, error) {
	s := &Store{log: cmp.Or(c.Log, zap.NewNop()), config: c, auth: newAuthenticator(), watcher: files.NewWatcher()}
	s.Live = func(user string) *Rules { return s.permissions.Load().of(user) }
	s.accounts.Store(&accounts{})
	s.permissions.Store(&permissions{
		file:   c.PermissionsFile,
		others: &Rules{otherwise: check{allow: true}, unconfigured: true},
	})
	s.files = []*files.ConfigFile{
		files.NewUsersFile(c.UsersFile, s.log, func(data []byte) error {
			a, err := parseAccounts(c.UsersFile, data)
			if err == nil {
				err = s.checkListeners(a)
			}
			if err == nil {
				s.use(a, s.permissions.Load())
			}
			return err
		}),
		files.NewUsersFile(c.PermissionsFile, s.log, func(data []byte) error {
			p, err := parsePermissions(c.PermissionsFile, data)
			if err == nil {
				err = s.checkRequired(p)
			}
			if err == nil {
				s.use(s.accounts.Load(), p)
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
	if err := s.checkRequired(s.permissions.Load()); err != nil {
		return nil, err
	}

	s.warn()
	return s, nil
}

// checkRequired refuses permissions that allow everything only because their text is lost.
func (s *Store) checkRequired(p *permissions) error {
	if !s.config.Required || !p.others.unconfigured {
		return nil
	}
	return hint.With(fmt.Errorf("%s is missing or has no rules, and require-permissions is set", p.file),
		`copy it from the site or from another node; to allow everything, write default = "allow" in it`)
}

// Run reloads the files when they change and on Reload, and calls changed when new content is in
// force. It returns nil when ctx ends.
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
func (s *Store) Reload(ctx context.Context) { s.watcher.Reload(ctx) }

// Authenticate checks a user's password and returns the login, or ErrWrong or ErrBusy. A correct
// secret from NewSecret never waits. Any other check takes some milliseconds, and under load waits
// in a queue until ctx ends. The answer is delayed for addresses with many failures. For a client
// without an IP address, pass the zero netip.Addr.
func (s *Store) Authenticate(ctx context.Context, from netip.Addr, user string, password []byte) (*Login, error) {
	user = Normal(user)
	a := s.accounts.Load()
	h := a.hashes[user]
	p, err := s.auth.verify(ctx, a, from, user, h, h != nil, password)
	if err != nil {
		return nil, err
	}
	return &Login{store: s, user: user, hash: h, digest: p}, nil
}

// Verify checks a password against a hash from outside users.toml, with the same queue and errors
// as Authenticate. If the user has no hash, known is false, and h is nil or another user's hash, so
// that timing does not reveal which users exist. For a user whom no login source (package sources)
// knows, call Authenticate instead.
func (s *Store) Verify(
	ctx context.Context, from netip.Addr, user string, h *passwords.Hash, known bool, password []byte,
) error {
	_, err := s.Check(ctx, from, user, h, known, password)
	return err
}

// Check verifies a password as Verify does, and returns a function to call when the connection
// ends. That function lets the user log in again soon without a new check.
func (s *Store) Check(
	ctx context.Context, from netip.Addr, user string, h *passwords.Hash, known bool, password []byte,
) (leave func(), err error) {
	if known && !h.OfSecret() {
		s.auth.foreign.Store(h)
	}
	p, err := s.auth.verify(ctx, s.accounts.Load(), from, user, h, known, password)
	return func() { s.auth.remember(p) }, err
}

// Stats has the counters of logins since Open.
type Stats struct {
	Checking int64  // passwords being checked now
	Waiting  int64  // logins waiting now
	Failed   uint64 // logins with a wrong user or password
	Slowed   uint64 // failed logins whose answer was delayed because of many failures from the address
	Refused  uint64 // logins refused without a check, because too many were waiting or the wait was too long
}

// Stats returns the counters, which are not read atomically.
func (s *Store) Stats() Stats {
	c := &s.auth.counters
	return Stats{
		Checking: c.checking.Load(),
		Waiting:  int64(s.auth.queue.waiting()),
		Failed:   c.failed.Load(),
		Slowed:   c.slowed.Load(),
		Refused:  c.refused.Load(),
	}
}

// Limits returns the user's limits in users.toml, zero for anonymous clients and users
// without limits.
func (s *Store) Limits(user string) Limits { return s.accounts.Load().limits[Normal(user)] }

// Knows reports whether users.toml has the user.
func (s *Store) Knows(user string) bool { return s.accounts.Load().hashes[Normal(user)] != nil }

// Users returns the number of users.
func (s *Store) Users() int { return len(s.accounts.Load().names) }

// AllowAnonymous reports whether clients may connect without a user name.
func (s *Store) AllowAnonymous() bool { return s.accounts.Load().allowAnonymous }

// SilentConnectErrors reports whether refused connections are closed without an answer.
func (s *Store) SilentConnectErrors() bool { return s.accounts.Load().silentErrors }

// Files is the content of users.toml and permissions.toml that is in force, without
// password hashes.
type Files struct {
	Users       []string        `json:"users" jsonschema:"the names in users.toml"`
	Anonymous   bool            `json:"allow-anonymous-login" jsonschema:"the value of this setting in users.toml"`
	Permissions json.RawMessage `json:"permissions,omitempty" jsonschema:"the content of permissions.toml; absent: everything is allowed"`

	// The settings that decide which topic the permissions are asked about.
	EMQXTopics bool `json:"emqx-topics,omitzero" jsonschema:"the node translates EMQX's prefixes before permissions apply"`
	Sparkplug  bool `json:"sparkplug,omitzero" jsonschema:"the right to a Sparkplug certificate needs the right to its birth"`
}

// Files returns the content of both files that is in force.
func (s *Store) Files() Files {
	a := s.accounts.Load()
	files := Files{
		Users:      append([]string{}, a.names...),
		Anonymous:  a.allowAnonymous,
		EMQXTopics: s.config.EMQXTopics,
		Sparkplug:  s.config.Sparkplug,
	}

	var content map[string]any
	if p := s.permissions.Load(); tomlfile.Decode(p.file, p.text, &content) == nil && len(content) > 0 {
		files.Permissions, _ = json.Marshal(content) // texts, numbers and booleans cannot fail
	}
	return files
}
