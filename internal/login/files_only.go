package login

import "github.com/foxmq/foxmq/internal/broker"

// DecidedByFiles reports whether a login is anonymous, or rests on a password of users.toml. A node
// without the cluster's state can judge no other: the cluster may know the name, with its own password
// and rules, or as a removed user.
func (l *Logins) DecidedByFiles(a *broker.Attempt) bool {
	switch {
	case a.Certified:
		return false
	case a.Method != "":
		exchange, _, err := l.Local.BeginSCRAM(a.Data, l.Cluster.Hash)
		return a.Method == broker.MethodSCRAM && err == nil && l.Local.Knows(exchange.User)
	case a.User == "":
		mayBeToken := len(a.Password) > 0 && l.Sources.Len() > 0
		return !mayBeToken && (l.AllowsAnonymous() || l.Sources.Len() == 0)
	case l.isTrusted(a):
		return false
	}
	return l.Local.Knows(a.User) || l.IgnoresNames()
}
