package sources

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/mosquitto"
	"github.com/foxmq/foxmq/internal/users/passwords"
)

type mosquittoTable struct {
	Common
	PasswordFile string            `toml:"password-file"`
	ACLFile      string            `toml:"acl-file"` // default: everything is allowed
	Version      mosquitto.Version `toml:"version"`  // the Mosquitto release whose pattern rules apply; default: 2.0

	// Admit clients without a name; ACL lines before any "user" line apply.
	AllowAnonymous bool `toml:"allow-anonymous"`

	// Which users the source takes although the password file lacks them; default: none.
	UnlistedUsers string `toml:"unlisted-users"`

	// The source is asked only for the clients of these listeners; default: for all.
	Listeners []string `toml:"listeners"`
}

// Values of UnlistedUsers.
const (
	unlistedCertified = "certified" // those that have proven their name with a certificate
	unlistedAll       = "all"       // whatever name a client sends, with any password
	unlistedAnonymous = "anonymous" // the same, but the client then has no name
)

// mosquittoSource checks logins against Mosquitto's password file and ACL file. Changes of the
// files also apply to connected clients.
type mosquittoSource struct {
	files     *mosquitto.Files
	version   mosquitto.Version
	anonymous bool
	unlisted  string
	listeners []string // nil: all
}

func newMosquitto(t *table, c *mosquittoTable) (_ Source, err error) {
	takesAnyName := c.UnlistedUsers == unlistedAll || c.UnlistedUsers == unlistedAnonymous
	if c.UnlistedUsers != "" && c.UnlistedUsers != unlistedCertified && !takesAnyName {
		return nil, t.fail("unlisted-users", "want %q, %q or %q", unlistedCertified, unlistedAll, unlistedAnonymous)
	}
	if c.UnlistedUsers != "" && c.ACLFile == "" && c.Listeners == nil {
		return nil, t.fail("unlisted-users", "needs acl-file, or these users could do everything on every listener")
	}
	if takesAnyName && c.PasswordFile != "" {
		return nil, t.fail("unlisted-users",
			"%q would give everybody the rights of a user who is removed from password-file; set only one of the two",
			c.UnlistedUsers)
	}
	if c.UnlistedUsers == unlistedAnonymous && !c.AllowAnonymous {
		return nil, t.fail("unlisted-users", "%q needs allow-anonymous = true", unlistedAnonymous)
	}
	if err := users.CheckListenerNames(c.Listeners); err != nil {
		return nil, t.fail("listeners", "%w", err)
	}
	if c.PasswordFile == "" && c.UnlistedUsers == "" {
		return nil, t.fail("password-file", "want the path of Mosquitto's password_file, or set unlisted-users")
	}
	if c.Version != "" && c.Version != mosquitto.Version20 && c.Version != mosquitto.Version21 {
		return nil, t.fail("version", "want %q or %q", mosquitto.Version20, mosquitto.Version21)
	}
	files, err := mosquitto.Open(t.path(c.PasswordFile), t.path(c.ACLFile), c.Version, t.log)
	if err != nil {
		return nil, t.fail("type", "%w", err)
	}
	return &mosquittoSource{files, c.Version, c.AllowAnonymous, c.UnlistedUsers, c.Listeners}, nil
}

// Rights implements Directory.
func (m *mosquittoSource) Rights(ctx context.Context, l *Login) (*Grant, error) {
	certified := *l
	certified.Certified = true
	return m.Ask(ctx, &certified)
}

// Ask implements Source.
func (m *mosquittoSource) Ask(ctx context.Context, l *Login) (*Grant, error) {
	h, listed, known := m.files.User(l.User)
	if !listed || l.Certified {
		return m.recheck(l, nil)
	}
	if err := l.verify(ctx, h, known); err != nil {
		return nil, err
	}
	return m.recheck(l, h)
}

// recheck decides a login by the files' current content, with the errors of Source.Ask. The
// client's password was verified earlier against proven, which is nil if no password was needed. A
// user in the file who has shown a certificate needs no password.
func (m *mosquittoSource) recheck(l *Login, proven *passwords.Hash) (*Grant, error) {
	if m.unlisted == unlistedAnonymous && !l.NeedsUser {
		g := m.grant("", l.ClientID)
		g.Anonymous = true
		return g, nil
	}
	h, listed, known := m.files.User(l.User)

	// A client that names an authentication method expects its credentials to be checked.
	takesUnlisted := m.unlisted == unlistedAll && !l.NeedsUser || m.takesCertified() && l.Certified
	switch {
	case l.User == "" && !m.anonymous, l.User != "" && !listed && !takesUnlisted:
		return nil, ErrUnknown
	case listed && !l.Certified && (!known || proven == nil || !h.Equal(proven)):
		return nil, ErrWrong
	}
	g := m.grant(l.User, l.ClientID)
	g.hash = proven
	return g, nil
}

// grant returns a grant with the client's rules.
func (m *mosquittoSource) grant(user, client string) *Grant {
	if shared := m.files.Shared(user, client); shared != nil {
		return &Grant{Rules: shared.List, shared: shared}
	}

	rules, open := m.files.Rules(user, client)
	return &Grant{Rules: rules, Superuser: open}
}

func (m *mosquittoSource) takesCertified() bool {
	return m.unlisted == unlistedCertified || m.unlisted == unlistedAll
}

// MosquittoRules returns a client's rules in the ACL file of a source, or nil if there is no such source.
func (s *Sources) MosquittoRules(source, user, client string) (rules *users.Rules) {
	for _, m := range s.all() {
		if l, ok := m.source.(*mosquittoSource); ok && m.name == source {
			if g, err := m.complete(l.grant(user, client)); err == nil {
				rules = g.compiled()
			}
		}
	}
	return rules
}

// MosquittoUsers returns the names in all password files.
func (s *Sources) MosquittoUsers() (names []string) {
	for _, m := range s.all() {
		if l, ok := m.source.(*mosquittoSource); ok {
			names = append(names, l.files.Users()...)
		}
	}
	return names
}

// TakeAllCertified reports whether a source decides about every name that a certificate or a trusted
// network shows, so that none is left to permissions.toml.
func (s *Sources) TakeAllCertified() bool {
	return slices.ContainsFunc(s.all(), func(m *managed) bool {
		source, ok := m.source.(*mosquittoSource)
		return ok && source.unlisted != "" && source.listeners == nil
	})
}

// TakeAnyCertified is TakeAllCertified for the clients of at least one listener.
func (s *Sources) TakeAnyCertified() bool {
	return slices.ContainsFunc(s.all(), func(m *managed) bool {
		source, ok := m.source.(*mosquittoSource)
		return ok && source.takesCertified()
	})
}

// Account is a client that has logged in through a mosquittoSource. It has the rights that the
// files currently give it. If the source has been removed from the settings, the client keeps its
// last rights. The methods are safe for concurrent use.
type Account struct {
	users.Live

	sources *Sources
	source  string // the source's name
	login   Login  // without the password
	hash    *passwords.Hash
	rights  atomic.Pointer[rights]
}

// rights is a snapshot of an Account's permissions, and of whether its login is still
// valid (stands).
type rights struct {
	changes uint64 // the value of Sources.changes when the source was asked
	stands  bool
	rules   *users.Rules
	source  *mosquittoSource  // gave the rules; nil if none has
	shared  *mosquitto.Shared // has the rules, or nil; the files keep it only while somebody else does
}

// withAccount returns the grant with an Account added if the source is a mosquittoSource.
func (s *Sources) withAccount(m *managed, l *Login, g *Grant) *Grant {
	if _, ok := m.source.(*mosquittoSource); !ok {
		return g
	}
	a := &Account{
		sources: s, source: m.name, hash: g.hash,
		login: Login{ClientID: l.ClientID, User: l.User, Certified: l.Certified, Listener: l.Listener},
	}
	if g.Anonymous {
		a.login.User = ""
	}
	a.Live = func(string) *users.Rules { return a.current().rules }
	nothing, _ := users.NewRules(nil, false)

	// Marked as outdated, since the grant may be from the cache.
	a.rights.Store(&rights{changes: s.changes.Load() - 1, rules: nothing, shared: g.shared})
	followed := *g
	followed.Account = a
	return &followed
}

// current returns the account's rights, and asks the source again if something has changed.
func (a *Account) current() *rights {
	r, changes := a.rights.Load(), a.sources.changes.Load()
	if r.changes == changes {
		return r
	}
	r = &rights{changes, r.stands, r.rules, r.source, r.shared}
	for _, m := range a.sources.all() {
		if l, ok := m.source.(*mosquittoSource); ok && m.name == a.source {
			g, err := l.recheck(&a.login, a.hash)
			if err == nil {
				g, err = m.complete(g)
			}
			r.stands = err == nil && m.serves(a.login.Listener)
			if r.stands {
				r.source = l
				r.rules = g.compiled()
				r.shared = g.shared
			}
		}
	}
	a.rights.Store(r)
	return r
}

// PerClient implements users.Rights. It asks the files, unless the rules are shared, since the
// account's own rules have the id filled in.
func (a *Account) PerClient(user string) []string {
	r := a.current()
	if r.source == nil {
		return nil
	}
	if r.shared != nil {
		return r.rules.PerClient(user)
	}

	list, _ := r.source.files.RulesOfAnyClient(a.login.User)
	rules, err := users.NewRules(list, false)
	if err != nil {
		return []string{"#"}
	}
	return rules.PerClient(user)
}

// Source returns the name of the account's source.
func (a *Account) Source() string { return a.source }

// Stands reports whether the client could still log in.
func (a *Account) Stands() bool { return a.current().stands }

// Leave is called when the connection has ended. An Account has nothing to clean up.
func (a *Account) Leave() {}

// DropsDeniedWill reports whether a client that may not publish its will is admitted without the
// will, instead of being refused. Mosquitto does so, and devices that were set up for it may rely
// on that.
func (a *Account) DropsDeniedWill() bool { return true }
