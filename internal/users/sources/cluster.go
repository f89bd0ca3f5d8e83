package sources

import (
	"context"
	"errors"
	"slices"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
)

// ofCluster is the value of the setting `type` for the source that consists of the cluster's
// own users.
const ofCluster = "cluster"

// clusterTable has the settings of the source of type cluster. It has no cache, since a change of a
// user must take effect at once.
type clusterTable struct {
	Type    string `toml:"type"`
	Name    string `toml:"name"`
	Default string `toml:"default"`
}

// clusterSource checks logins against the users that are stored in the cluster.
type clusterSource struct{}

func newCluster(*table, *clusterTable) (Source, error) { return clusterSource{}, nil }

// Ask implements Source. A client with a certificate needs no password.
func (clusterSource) Ask(ctx context.Context, l *Login) (*Grant, error) {
	if l.Cluster == nil {
		return nil, ErrUnknown
	}
	var login *replicated.Login
	var err error
	if l.Certified {
		login, err = l.Cluster.Certified(l.User)
	} else {
		login, err = l.Cluster.Authenticate(ctx, l.Address, l.User, l.Password)
	}
	switch {
	case errors.Is(err, replicated.ErrUnknown):
		return nil, ErrUnknown
	case errors.Is(err, users.ErrWrong):
		return nil, ErrWrong
	case err != nil:
		return nil, err
	}
	return &Grant{Login: login}, nil
}

// Rights implements Directory.
func (clusterSource) Rights(_ context.Context, l *Login) (*Grant, error) {
	superuser, rules, known := l.Cluster.Rights(l.User)
	if !known {
		return nil, ErrUnknown
	}
	return &Grant{Superuser: superuser, Rules: rules}, nil
}

func (s *Sources) asksCluster() bool {
	return slices.ContainsFunc(s.all(), func(m *managed) bool { return m.kind == ofCluster })
}

// ClusterOpen reports whether an action that no rule matches is allowed for the users that are
// stored in the cluster.
func (s *Sources) ClusterOpen() bool {
	return slices.ContainsFunc(s.all(), func(m *managed) bool { return m.kind == ofCluster && m.allow })
}
