package trustplan

import (
	"fmt"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users"
)

// Ruling is what trust.toml says to a question about a user.
type Ruling struct {
	May bool   `json:"may"`
	Why string `json:"why" jsonschema:"the missing right, or the nodes on which the user may do it"`
}

// May answers a translated question for the nodes that may serve the user. It returns nil if no
// rules apply.
func May(rules *trust.Rules, q *users.Question) *Ruling {
	if !rules.Restricts() {
		return nil
	}

	grant := rules.For(q.User)
	if v, subject := ask(&grant, q); v != trust.Allowed {
		return &Ruling{Why: v.Explain(q.User, subject)}
	}
	if q.NewQueue && grant.LimitsTopics() {
		return &Ruling{Why: "trust.toml: the queue does not exist, and take never creates one"}
	}

	var nodes []string
	for _, n := range rules.Nodes() {
		if grant.Node(n) == trust.Allowed {
			nodes = append(nodes, n.Name)
		}
	}
	if len(nodes) == 0 {
		return &Ruling{Why: "trust.toml lets no node serve the user"}
	}
	return &Ruling{May: true, Why: fmt.Sprintf("trust.toml allows it on the nodes %s", someOf(nodes))}
}

func ask(grant *trust.Grant, q *users.Question) (v trust.Verdict, subject string) {
	if v := grant.Client(q.Client); v == trust.NoScope || v != trust.Allowed && q.Client != "" {
		return v, q.Client
	}

	name := q.Topic
	switch {
	case q.Subscribe:
		return grant.Take(name), trust.Taken(name)
	case name == topic.Atomic:
		return trust.Allowed, "" // only its messages count
	case strings.HasPrefix(name, topic.FirstPrefix):
		name = strings.TrimPrefix(name, topic.FirstPrefix)
		return grant.First(name), name
	case topic.IsForm(name): // $foxmq/FORM/ARGUMENT/TOPIC
		levels := strings.SplitN(name, "/", 4)
		name = levels[len(levels)-1]
	}
	return grant.Publish(name), name
}
