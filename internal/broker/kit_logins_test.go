package broker_test

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/broker/rights"
	"github.com/foxmq/foxmq/internal/broker/wills"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
)

// fakeLogins implements broker.Logins with its fields. A nil function answers no, or nothing.
type fakeLogins struct {
	accounts    func(context.Context, *broker.Attempt) (*broker.Grant, error) // asked first; may return ErrPass
	passwords   passwordChecker                                               // asked last
	scram       func(context.Context, *broker.Attempt) (*broker.Grant, error)
	access      func(conn net.Conn, user, clientID string, from netip.Addr) (denied, trusted bool)
	permissions broker.Authorizer // nil allows everything

	userLimits   func(user string) broker.UserLimits
	clusterRules func(user string) *users.Rules
	ruleFiles    wills.RuleFiles
	entries      func(*effect.KeyValue) (usersChanged bool)

	allowsAnonymous, ignoresNames, silent func() bool
}

// loginsOf gives a config its own copy of its fake, or a new one, for the caller to change.
func loginsOf(config *broker.Config) *fakeLogins {
	own := &fakeLogins{}
	if shared, ok := config.Logins.(*fakeLogins); ok {
		*own = *shared
	}
	config.Logins = own
	return own
}

func (f *fakeLogins) Authenticate(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Patience)
	defer cancel()

	_, trusted := f.Access(nil, a.User, a.ID, a.Origin())
	a.Trusted = trusted && a.Method == "" && !a.Certified && len(a.Password) == 0
	if f.accounts != nil {
		if g, err := f.accounts(ctx, a); !errors.Is(err, broker.ErrPass) {
			return g, err
		}
	}

	switch {
	case a.Certified || a.Trusted:
		return &broker.Grant{}, nil
	case a.Method != "":
	case a.User == "" && f.AllowsAnonymous():
		return &broker.Grant{Anonymous: true, Login: standsWhile(f.allowsAnonymous)}, nil
	case a.User == "":
		return nil, broker.ErrAnonymous
	case f.IgnoresNames():
		return &broker.Grant{Anonymous: true, Login: standsWhile(f.ignoresNames)}, nil
	}

	login, err := f.passwords.Authenticate(ctx, a.Address, a.User, a.Password)
	return &broker.Grant{Login: login}, err
}

func (*fakeLogins) Marked(*effect.KeyValue) bool { return false }
func (*fakeLogins) NodesChanged()                {}

func (f *fakeLogins) SCRAM(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
	if f.scram == nil {
		return nil, users.ErrWrong
	}
	return f.scram(ctx, a)
}

func (f *fakeLogins) Access(conn net.Conn, user, clientID string, origin users.Origin) (denied, trusted bool) {
	from := origin.Address
	if f.access == nil {
		return false, false
	}
	return f.access(conn, user, clientID, from)
}

func (f *fakeLogins) Permissions() broker.Authorizer {
	return cmp.Or[broker.Authorizer](f.permissions, rights.Everything{})
}

func (f *fakeLogins) UserLimits(user string) broker.UserLimits {
	if f.userLimits == nil {
		return broker.UserLimits{}
	}
	return f.userLimits(user)
}

func (f *fakeLogins) ClusterRules(user string) *users.Rules {
	if f.clusterRules == nil {
		return nil
	}
	return f.clusterRules(user)
}

func (f *fakeLogins) RuleFiles() wills.RuleFiles { return f.ruleFiles }

func (f *fakeLogins) AllowsAnonymous() bool { return f.allowsAnonymous != nil && f.allowsAnonymous() }

func (f *fakeLogins) IgnoresNames() bool { return f.ignoresNames != nil && f.ignoresNames() }

func (*fakeLogins) ExactNames() bool { return false }
func (f *fakeLogins) Silent() bool   { return f.silent != nil && f.silent() }

func (f *fakeLogins) EntryChanged(e *effect.KeyValue) bool { return f.entries != nil && f.entries(e) }

// trustAll and denyAll are values for fakeLogins.access.
func trustAll(net.Conn, string, string, netip.Addr) (bool, bool) { return false, true }
func denyAll(net.Conn, string, string, netip.Addr) (bool, bool)  { return true, false }

// passwordChecker stands for users.toml.
type passwordChecker interface {
	Authenticate(ctx context.Context, from netip.Addr, user string, password []byte) (broker.Login, error)
}

// nobody is a passwordChecker without users.
type nobody struct{}

func (nobody) Authenticate(context.Context, netip.Addr, string, []byte) (broker.Login, error) {
	return nil, errors.New("nobody is known")
}

// standsWhile is a login that is valid while the function returns true.
type standsWhile func() bool

func (s standsWhile) Stands() bool { return s() }
func (standsWhile) Leave()         {}
