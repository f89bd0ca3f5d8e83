package backend

import (
	"context"
	"errors"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/trustplan"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/login"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/sources"
)

// may reports whether both the permissions and trust.toml let a client publish or subscribe.
func (p *Parts) may(ctx context.Context, q *users.Question) (admin.Answer, error) {
	a, err := p.permits(ctx, q)
	if err != nil {
		return a, err
	}

	if p.submitsNFC(q.User) {
		q.User = users.Normal(q.User)
	}
	return a.Within(trustplan.May(p.Node.Trust().Rules(), q)), nil
}

// permits completes a question, and answers for the permissions. It asks the source of users (such as
// users.toml or a database) that would check the client's login.
func (p *Parts) permits(ctx context.Context, q *users.Question) (a admin.Answer, err error) {
	q.Translate(p.Broker.TopicSettings())
	q.Plain = p.Node.Node().Level() < level.Queues && (topic.IsDirect(q.Topic) || topic.IsQueue(q.Topic))
	if err := q.Check(); err != nil {
		return a, err
	}
	if q.Joins() {
		a.Why, err = p.lookUpQueue(q)
		if a.Why != "" || err != nil {
			return a, err
		}
	}
	if p.Logins.IgnoresNames() {
		q.User = ""
	}
	if !p.Logins.Local.Knows(q.User) {
		a.May, a.Why, err = p.Logins.Sources.Explain(ctx, p.Logins.Cluster, q)
		switch {
		case !errors.Is(err, sources.ErrUnknown):
			return p.withinRemovedUser(q, a, p.Logins.Cluster.Knows(q.User) || p.Logins.Sources.MayProve(q.User)), err
		case q.User == "" && !p.Logins.AllowsAnonymous() && !p.Logins.Local.TrustsName(""):
			return admin.Answer{Why: "anonymous clients cannot log in"}, nil
		case q.User != "" && !p.Logins.CertifiesUsers() && !p.Logins.Local.Trusts():
			return admin.Answer{Why: "there is no such user"}, nil
		case q.User != "" && p.Logins.Refuses(q.User):
			return admin.Answer{Why: login.Unlisted}, nil
		}
	}
	a.May, a.Why = p.Logins.Local.Explain(q)
	if !p.Logins.Local.Knows(q.User) {
		a.May, a.Why = p.Logins.Cluster.ExplainCeiling(q, a.May, a.Why)
	}
	return p.withinRemovedUser(q, a, false), nil
}

// withinRemovedUser applies the rules of a user that was removed from users.toml to an answer.
func (p *Parts) withinRemovedUser(q *users.Question, a admin.Answer, hasPassword bool) admin.Answer {
	const why = "the rules of the user that was removed from users.toml do not allow it; see `foxmq user forget`"

	switch {
	case !a.May || q.Within(p.Logins.Removed.Ceilings(q.User)):
	case hasPassword:
		a.Why += "; but for a login without a password, " + why
	default:
		a.May, a.Why = false, why
	}
	return a
}

// lookUpQueue completes a question about subscribing to a queue: it fills in the queue's filter,
// and whether the subscription would create the queue. It returns a reason if no client can
// subscribe to the queue with that filter.
func (p *Parts) lookUpQueue(q *users.Question) (refusal string, err error) {
	name, filter, _ := topic.ParseQueue(q.Topic)
	var queue replica.QueueView
	var exists bool
	switch err = p.Node.Do(func(m *replica.Machine) { queue, exists = m.ViewWorkQueue(name) }); {
	case err != nil:
	case !exists && (filter == "" || !topic.ValidQueueName(name)):
		refusal = "there is no such queue"
	case filter == "":
		q.Topic += "/" + queue.Filter
	case exists && filter != queue.Filter:
		refusal = "the queue has another filter"
	}
	q.NewQueue = !exists
	return refusal, err
}
