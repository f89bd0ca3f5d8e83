package sources

import (
	"cmp"

	"github.com/foxmq/foxmq/internal/users"
)

// withGuest returns a grant with its Guest. The source must have been asked after the cluster: it
// then decides only because the cluster has no such user, or no longer has.
func withGuest(l *Login, g *Grant) *Grant {
	name := cmp.Or(g.User, l.User)
	if l.Cluster == nil || g.Login != nil || name == "" || g.Anonymous {
		return g
	}

	var rights users.Rights = g.Account
	if g.Account == nil {
		rights = g.compiled()
	}

	// If the source gives a certificate another name, both names count.
	if l.Certified && !users.Same(name, l.User) {
		rights = l.Cluster.Guest(name, false, rights)
		name = l.User
	}

	followed := *g
	followed.Guest = l.Cluster.Guest(name, l.Certified, rights)
	return &followed
}
