package broker

import (
	"context"
	"errors"
	"net"

	"github.com/foxmq/foxmq/internal/broker/wills"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
)

// Logins decides who a client is and which rules apply to it; *login.Logins implements it. The
// methods may be called from any goroutine. Only Authenticate and SCRAM may block. Call
// Broker.UsersChanged when the answers for a connected client may have changed.
type Logins interface {
	// Authenticate decides about a login that Hooks.Authenticate has not decided. Its results mean the
	// same as that hook's, but it never returns ErrPass. It may wait twice, for the sources of users
	// and for a password check, and each time for at most Attempt.Patience.
	Authenticate(ctx context.Context, a *Attempt) (*Grant, error)
	// SCRAM runs a step of SCRAM-SHA-256, as Hooks.Auth does for other methods. Its grant has a
	// Login or an Account.
	SCRAM(ctx context.Context, a *Attempt) (*Grant, error)
	// Access reports whether a client is refused whatever its credentials, or needs no password.
	Access(conn net.Conn, user, clientID string, from users.Origin) (denied, trusted bool)

	// Permissions returns the rights of the clients whose Grant has none.
	Permissions() Authorizer
	// UserLimits returns a user's current limits on this node.
	UserLimits(user string) UserLimits
	// ClusterRules returns the rules that the cluster has for a user, or nil.
	ClusterRules(user string) *users.Rules
	// RuleFiles returns the files by which the broker judges wills that have no connection here, or nil.
	RuleFiles() wills.RuleFiles

	// AllowsAnonymous reports whether clients without a user name may connect.
	AllowsAnonymous() bool
	// IgnoresNames reports whether every client counts as anonymous, because no users are configured.
	IgnoresNames() bool
	// ExactNames reports whether a source or a certificate may take two spellings of a name for two users.
	ExactNames() bool
	// Silent reports whether refused connections are closed without a CONNACK.
	Silent() bool

	// EntryChanged is called on the apply goroutine with every key-value entry of the state at the
	// start, and then with each change. If it returns true, the broker calls Broker.UsersChanged
	// after the current batch of applied commands.
	EntryChanged(e *effect.KeyValue) (usersChanged bool)
	// Marked is like EntryChanged for the marks on a user of users.toml.
	Marked(e *effect.KeyValue) (usersChanged bool)
	// NodesChanged is called on the apply goroutine when nodes have joined or left, or trust.toml has changed.
	NodesChanged()
}

var (
	// ErrBusy is returned by Logins when too many clients log in at once. The password was not checked.
	ErrBusy = users.ErrBusy
	// ErrAnonymous is returned by Logins.Authenticate when a client needs a user name, and has sent none.
	ErrAnonymous = errors.New("anonymous clients may not log in")
)
