// Package mosquitto takes users and their rights from Mosquitto's password file and ACL file.
//
// A client has the rights that Mosquitto gives it, with two exceptions for safety: a pattern does not lead into the topics that begin
// with $ by way of a client's name, and names with %u or %c in them open nothing.
//
// # Concurrency
//
// The methods of Files may be called from any goroutine, but Refresh by one at a time.
package mosquitto

import (
	"fmt"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Version is a release of Mosquitto whose patterns differ from those of others. "" is Version20, with a warning where that matters.
type Version string

// The versions.
const (
	Version20 Version = "2.0" // replaces %u and %c anywhere
	Version21 Version = "2.1" // replaces only whole levels, by names without a slash
)

// Files are a password file and an ACL file. Each is read again when it has changed. If it cannot be read then, or is invalid,
// its last content stays in force.
type Files struct {
	version Version
	files   []*files.Content
	logins  atomic.Pointer[logins]
	rights  atomic.Pointer[acl] // nil: there is no ACL file, and everybody may do everything
}

// Open reads the files. The ACL file may be "".
func Open(passwordFile, aclFile string, v Version, log *zap.Logger) (*Files, error) {
	f := &Files{version: v}
	f.files = append(f.files, files.NewUsersContent(passwordFile, log, func(data []byte) error {
		l, problems := parsePasswords(passwordFile, data)
		for _, p := range problems {
			log.Warn("invalid line in password file", zap.Error(p))
		}
		f.logins.Store(l)
		return nil
	}))
	if aclFile != "" {
		f.files = append(f.files, files.NewUsersContent(aclFile, log, func(data []byte) error {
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
		one.AllowEmpty = true // mosquitto_passwd leaves nothing of a file when it deletes the last user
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

// Refresh reads the files that have changed, or all if force is set, and reports whether there is new content.
func (f *Files) Refresh(force bool) (changed bool) {
	for _, one := range f.files {
		changed = one.Refresh(force) || changed
	}
	return changed
}

// User returns a user's password hash. If known is false, it is that of another user, or nil if there is none.
func (f *Files) User(name string) (h *passwords.Hash, listed, known bool) {
	l := f.logins.Load()
	if h, listed = l.hashes[name]; h != nil {
		return h, true, true
	}
	return l.decoy, listed, false
}

// Rules returns what a client may do, for users.NewRules: without an ACL file, everything. An anonymous client's user is "".
func (f *Files) Rules(user, client string) (list []users.Rule, open bool) {
	a := f.rights.Load()
	if a == nil {
		return nil, true
	}
	return a.rules(f.version, user, client), false
}
