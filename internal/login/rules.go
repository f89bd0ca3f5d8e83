package login

import (
	"net"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/users"
)

// Access applies the access rules of users.toml, and the revocation lists. It reports whether a client
// is refused whatever its credentials, or needs no password.
func (l *Logins) Access(conn net.Conn, user, clientID string, from users.Origin) (denied, trusted bool) {
	denied, trusted = l.Local.Access(user, clientID, from)
	return denied || l.config.Revoked(from.Listener, conn), trusted
}

// Permissions returns the rights in permissions.toml. They follow the changes of the file.
func (l *Logins) Permissions() broker.Authorizer { return l.Local }

// ClusterRules returns the rules that the cluster has for a user, or nil.
func (l *Logins) ClusterRules(user string) *users.Rules { return l.Cluster.CertifiedRules(user) }

// UserLimits returns a user's limits, from users.toml or else from the cluster's users.
func (l *Logins) UserLimits(user string) broker.UserLimits {
	if l.Local.Knows(user) {
		return broker.UserLimits(l.Local.Limits(user))
	}
	return broker.UserLimits(l.withinRemovedUser(user, l.Cluster.Limits(user)))
}
