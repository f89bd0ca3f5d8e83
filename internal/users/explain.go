package users

import (
	"errors"
	"fmt"
	"strings"

	"github.com/foxmq/foxmq/internal/topic"
)

// Question is what a client wants to do.
type Question struct {
	User, Client string // an anonymous client's user is ""
	Subscribe    bool   // and not publish
	Topic        string // or a filter, to subscribe
	QoS          byte
	Retain       bool
}

// Check returns what is wrong with the question.
func (q *Question) Check() error {
	_, _, valid := topic.Parse(q.Topic)
	if !q.Subscribe {
		valid = topic.ValidName(q.Topic)
	}
	switch {
	case q.Subscribe && topic.IsQueue(q.Topic) && strings.Count(q.Topic, "/") < 2:
		return errors.New("a queue is checked as its filter: ask about $queue/<name>/<filter>")
	case !valid && q.Subscribe:
		return fmt.Errorf("%q is not a topic filter", q.Topic)
	case !valid:
		return fmt.Errorf("%q is not a topic name", q.Topic)
	case q.QoS > 2:
		return fmt.Errorf("qos %d: want 0, 1 or 2", q.QoS)
	case q.Subscribe && q.Retain:
		return errors.New("only publishes have the flag RETAIN")
	}
	return nil
}

// Explain answers a question, and says why. Name names a rule by its place in the list of NewRules; 0 is what none matches.
func (r *Rules) Explain(q *Question, name func(place int) string) (may bool, why string) {
	who := names{q.User, q.Client}
	if !q.Subscribe {
		if strings.HasPrefix(q.Topic, "$SYS/") && q.Topic != "$SYS/broker/connection/"+q.Client+"/state" {
			return false, "topics below $SYS are read-only"
		}
		c := r.publishing(who, q.Topic, caseOf(q.QoS, q.Retain))
		if topic.IsDirect(q.Topic) && c == &r.otherwise {
			return false, "from machine level 6 on, $to/ needs a rule that names it; " + name(c.origin)
		}
		return c.allow, name(c.origin)
	}
	group, filter, _ := topic.Parse(topic.AsShared(q.Topic))
	switch allowed, denied := r.reading(who, filter, caseOf(q.QoS, false)); {
	case denied == nil:
		return true, name(allowed.origin)
	case allowed == nil || group != "": // a group would lose what its member may not read
		return false, name(denied.origin)
	default:
		return true, fmt.Sprintf("%s; but some of it is withheld: %s", name(allowed.origin), name(denied.origin))
	}
}

// Explain answers a question by permissions.toml, and names the line.
func (s *Store) Explain(q *Question) (may bool, why string) {
	p := s.permissions.Load()
	return p.of(q.User).Explain(q, func(line int) string {
		if line == 0 {
			return "no entry matches in " + p.file
		}
		return fmt.Sprintf("%s:%d", p.file, line)
	})
}
