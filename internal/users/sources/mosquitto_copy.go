package sources

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/mosquitto"
	"github.com/foxmq/foxmq/internal/users/replicated"
)

var errClientPattern = errors.New("the ACL has a pattern with %c, and as a rule of the cluster it would deny " +
	"client IDs that contain /; first add a source of the type cluster below Mosquitto's " +
	"(docs/reference/import.md)")

// CopyACL gives a new user of the cluster the rights that Mosquitto's files give its name, and
// reports whether they know the name. It fails if adding the user would change what a client may do.
func (s *Sources) CopyACL(name string, u *replicated.User) (known bool, err error) {
	m, source := s.mosquittoOf(name)
	if m == nil {
		return false, nil
	}

	if named, _ := s.Listeners(); named != nil || source.listeners != nil {
		return true, errors.New("a source serves only some listeners, but a user of the cluster may use all; " +
			"keep the sources, or replace their key listeners by access rules")
	}

	rules, open := source.files.RulesOfAnyClient(name)
	if open {
		u.Superuser = true
		return true, nil
	}
	if m.allow != s.ClusterOpen() {
		return true, fmt.Errorf("source %q and the source cluster differ in their default; make them equal", m.name)
	}

	for _, r := range rules {
		fillsSlashes := r.Allow && strings.Contains(r.Filter, "%c") && source.version != mosquitto.Version21
		if fillsSlashes && !s.asksBeforeCluster(m) {
			return true, errClientPattern
		}
	}

	// A user without any rule would get those of users.Everyone.
	if len(rules) == 0 {
		rules = []users.Rule{{Allow: m.allow, Publish: true, Subscribe: true, Filter: "#"}}
	}
	u.Rules = rules
	return true, nil
}

// mosquittoOf returns the first of Mosquitto's sources that decides a user's logins by password,
// or else by certificate. It returns nil if there is none.
func (s *Sources) mosquittoOf(name string) (*managed, *mosquittoSource) {
	for _, certified := range []bool{false, true} {
		for _, m := range s.all() {
			source, ok := m.source.(*mosquittoSource)
			if !ok || source.unlisted == unlistedAnonymous {
				continue
			}
			if _, err := source.recheck(&Login{User: name, Certified: certified}, nil); !errors.Is(err, ErrUnknown) {
				return m, source
			}
		}
	}
	return nil, nil
}

func (s *Sources) asksBeforeCluster(source *managed) bool {
	list := s.all()
	return slices.Index(list, source) < slices.IndexFunc(list, func(m *managed) bool { return m.kind == ofCluster })
}
