package sources

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Directory is a source that can report a user's rights without the user's password.
type Directory interface {
	// Rights returns what Ask would grant to the user of the login, or ErrUnknown.
	Rights(ctx context.Context, l *Login) (*Grant, error)
}

// Explain reports whether a user may publish or subscribe as q describes, and names the deciding
// rule. It asks the sources in the same order as Authenticate, and uses the first one that knows
// the user. The error is ErrUnknown if no source knows the user.
func (s *Sources) Explain(
	ctx context.Context, cluster *replicated.Store, q *users.Question,
) (may bool, why string, err error) {
	l := &Login{User: q.User, ClientID: q.Client, Cluster: cluster}
	list := s.all()
	if !s.asksCluster() {
		first := &managed{
			name:     ofCluster,
			kind:     ofCluster,
			source:   clusterSource{},
			timeout:  defaultTimeout,
			requests: fair.NewSemaphore(1, 1),
		}
		list = slices.Concat([]*managed{first}, list)
	}

	afterCluster := false
	for _, m := range list {
		if m.ignores(l) {
			continue
		}
		source, ok := m.source.(Directory)
		if !ok {
			return false, "", fmt.Errorf("source %q reports a user's permissions only during a login", m.name)
		}
		g, err := m.request(ctx, l, source.Rights)
		switch {
		case errors.Is(err, ErrUnknown):
			afterCluster = afterCluster || m.kind == ofCluster
			continue
		case errors.Is(err, ErrWrong):
			return false, fmt.Sprintf("source %q refuses the login", m.name), nil
		case err == nil:
			may, why, err = m.explain(g, q)
		}
		if err != nil {
			return false, "", fmt.Errorf("source %q: %w", m.name, err)
		}
		if source, ok := m.source.(*mosquittoSource); ok && source.listeners != nil {
			why += fmt.Sprintf("; that source serves only the listeners %q", source.listeners)
		}
		if afterCluster {
			may, why = cluster.ExplainCeiling(q, may, why)
		}
		return may, why, nil
	}
	return false, "", ErrUnknown
}

// explain answers a question using the rights in a grant.
func (m *managed) explain(g *Grant, q *users.Question) (may bool, why string, err error) {
	g, err = m.complete(g)
	if err != nil {
		return false, "", err
	}
	may, why = g.compiled().Explain(q, func(number int) string {
		switch {
		case g.Superuser:
			return fmt.Sprintf("superuser of source %q", m.name)
		case number == 0:
			return fmt.Sprintf("no rule matches in source %q", m.name)
		}

		rule := g.Rules[number-1]
		if g.shared != nil {
			rule.Filter = strings.ReplaceAll(rule.Filter, "%c", q.Client)
		}
		text, _ := json.Marshal(rule) // never fails
		return fmt.Sprintf("rule %d in source %q: %s", number, m.name, text)
	})
	return may, why, nil
}
