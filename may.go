package foxmq

import (
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/sources"
	"github.com/foxmq/foxmq/internal/users"
)

// may tells what a client may do once it has logged in, by whoever would decide about its login.
func (i *instance) may(ctx context.Context, asked *admin.Question) (a admin.Answer, err error) {
	q := users.Question(*asked)
	if err := q.Check(); err != nil {
		return a, err
	}
	if i.ignoresNames() {
		q.User = ""
	}
	if !i.users.Knows(q.User) {
		a.May, a.Why, err = i.sources.Explain(ctx, i.clusterUsers, &q)
		switch {
		case !errors.Is(err, sources.ErrUnknown):
			return a, err
		case q.User == "" && !i.allowAnonymous():
			return admin.Answer{Why: "anonymous clients cannot log in"}, nil
		case q.User != "" && !i.certifiesUsers():
			return admin.Answer{Why: "there is no such user"}, nil
		}
	}
	a.May, a.Why = i.users.Explain(&q)
	return a, nil
}
