// Package mosquitto takes users and their rights from Mosquitto's password file and ACL file.
//
// A client has the rights that Mosquitto gives it, with two exceptions for safety: a client's name
// cannot make a pattern match topics that begin with $, and patterns allow nothing to a client
// whose name contains %u or %c.
//
// # Concurrency
//
// The methods of Files may be called from any goroutine, but only one may call Refresh at a time.
package mosquitto

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Version selects the Mosquitto release whose pattern rules apply. "" means Version20, with a
// warning where the releases differ.
type Version string

// The versions.
const (
	Version20 Version = "2.0" // replaces %u and %c anywhere
	Version21 Version = "2.1" // replaces %u and %c only where they are a whole level, and only by names without a slash
)

// Files are a password file and an ACL file. Each is read again when it has changed. If it cannot
// be read then, or is invalid, its last content stays in force.
type Files struct {
	version Version
	files   []*files.ConfigFile
	logins  atomic.Pointer[logins]
	rights  atomic.Pointer[acl] // nil: there is no ACL file, and everybody may do everything
}

// Open reads the files. Either may be "".
func Open(passwordFile, aclFile string, v Version, log *zap.Logger) (*Files, error) {
	f := &Files{version: v}
	f.logins.Store(&logins{})
	if passwordFile != "" {
		f.files = append(f.files, files.NewUsersFile(passwordFile, log, func(data []byte) error {
			l, problems := parsePasswords(passwordFile, data)
			for _, p := range problems {
				log.Warn("invalid line in password file", zap.Error(p))
			}
			f.logins.Store(l)
			return nil
		}))
	}
	if aclFile != "" {
		f.files = append(f.files, files.NewUsersFile(aclFile, log, func(data []byte) error {
			a, err := parseACL(aclFile, data)
			if err != nil {
				return err
			}
			if pattern := a.partial(); pattern != "" && v == "" {
				log.Warn("ACL pattern allows in Mosquitto 2.0 but not in 2.1; set the source's version",
					zap.String("file", aclFile), zap.String("pattern", pattern))
			}
			f.rights.Store(a)
			return nil
		}))
	}
	for _, one := range f.files {
		one.AllowEmpty = true // mosquitto_passwd leaves an empty file when it deletes the last user
		exists, err := one.Read()
		if err == nil && !exists {
			err = fmt.Errorf("%s: no such file", one.Path())
		}
		if err != nil {
			return nil, err
		}
	}
	return f, nil
}

// Refresh reads the files that have changed, or all if force is set, and reports whether there is
// new content.
func (f *Files) Refresh(force bool) (changed bool) {
	for _, one := range f.files {
		changed = one.Refresh(force) || changed
	}
	return changed
}

// Refusals returns the files whose last reload has failed.
func (f *Files) Refusals() []files.Refusal { return files.RefusalsOf(f.files) }

// Readings returns the last readings of the files.
func (f *Files) Readings() []files.Reading { return files.ReadingsOf(f.files) }

// User returns a user's password hash. The result `listed` says that the file has the user, and
// `known` that the user's line is valid. If known is false, h is nil or another user's hash. The
// caller checks against it anyway, so that timing does not reveal which users exist.
func (f *Files) User(name string) (h *passwords.Hash, listed, known bool) {
	l := f.logins.Load()
	h, listed = l.hashes[name]
	if h != nil {
		return h, true, true
	}
	return l.decoy, listed, false
}

// Users returns the names in the password file, sorted.
func (f *Files) Users() []string { return slices.Sorted(maps.Keys(f.logins.Load().hashes)) }

// Rules returns a client's rules as arguments for users.NewRules. Without an ACL file they allow
// everything. The anonymous user is "".
func (f *Files) Rules(user, client string) (list []users.Rule, open bool) {
	a := f.rights.Load()
	if a == nil {
		return nil, true
	}
	return a.rules(f.version, user, client), false
}

// RulesOfAnyClient returns a user's rules with %c for the client ID. Without an ACL file,
// open is true.
func (f *Files) RulesOfAnyClient(user string) (list []users.Rule, open bool) {
	a := f.rights.Load()
	if a == nil {
		return nil, true
	}
	return a.rulesOfAnyClient(f.version, user), false
}

// logins is the content of a password file. It is immutable.
type logins struct {
	// By user name; a nil value means that the user's line is invalid, so no password is accepted.
	hashes map[string]*passwords.Hash

	decoy *passwords.Hash // some user's hash, for checks of users without one; nil if there is none
}

var errPlain = errors.New("the password is not hashed; run mosquitto_passwd -U")

// parsePasswords parses a password file. As in Mosquitto, an invalid line only locks out its own
// user; problems has an error for each.
func parsePasswords(path string, data []byte) (l *logins, problems []error) {
	l = &logins{hashes: map[string]*passwords.Hash{}}
	for i, line := range strings.Split(string(data), "\n") {
		if strings.HasPrefix(line, "#") || !strings.Contains(line, ":") {
			continue
		}
		parts := strings.SplitN(line, ":", 3)
		user, text := strings.TrimSpace(parts[0]), strings.TrimSpace(parts[1])
		if user == "" {
			continue
		}
		var h *passwords.Hash
		err := errPlain
		if strings.HasPrefix(text, "$") {
			h, err = passwords.Parse(text)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s:%d: user %q cannot log in: %w", path, i+1, user, err))
		} else {
			l.decoy = h
		}
		l.hashes[user] = h // the last line of a user counts
	}
	return l, problems
}
