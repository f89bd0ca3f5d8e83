package users

import (
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Explain answers a question, and says why. The function name returns the description of a rule,
// given the rule's number in the list that was passed to NewRules. Numbers begin at 1; 0 stands for
// the default.
func (r *Rules) Explain(q *Question, name func(number int) string) (may bool, why string) {
	w := tracer{Rules: r}
	v := q.predict(&w)
	switch {
	case v.cause != "":
		why = v.cause
	case w.denied == &unnamed && !q.Subscribe:
		why = "a reply to an embedding program needs a rule that begins with " + topic.ClientPrefix
	case w.denied == &unnamed && !v.May:
		why = "claims and presence need a rule that begins with " + topic.ClaimPrefix + " or " + topic.PresencePrefix
	case w.denied == &unnamed:
		why = name(w.allowed.origin) + "; but some matching topics are withheld: no rule names them"
	case v.Partly:
		why = fmt.Sprintf("%s; but some matching topics are withheld: %s",
			name(w.allowed.origin), name(w.denied.origin))
	case v.May && w.allowed == nil:
		why = "no rule names " + topic.ReceiptPrefix
	case v.May:
		why = name(w.allowed.origin)
	case w.unaddressed:
		why = "from machine level 6 on, $to/ needs a rule that names it; " + name(r.otherwise.origin)
	case w.denied.guardsBids:
		why = name(w.denied.origin) + "; it allows only bids, as " + topic.FirstPrefix + "TOPIC sends"
	default:
		why = name(w.denied.origin)
	}
	if v.note != "" {
		why += "; " + v.note
	}
	return v.May, why
}

// tracer wraps Rules, and remembers which rules decided the last call. A check is a rule for one
// action (see rules.go).
type tracer struct {
	*Rules
	allowed, denied *check
	unaddressed     bool // no rule matches the topic of a message to one client ($to/...)
}

// MayPublish implements Rights.
func (t *tracer) MayPublish(user, client, topic string, qos byte, retain bool) bool {
	t.allowed = t.publishing(names{user, client}, topic, caseOf(qos, retain))
	t.denied = t.allowed
	return t.Rules.MayPublish(user, client, topic, qos, retain)
}

// MayBid implements Rights.
func (t *tracer) MayBid(user, client, topic string, qos byte) bool {
	t.allowed = t.publishing(names{user, client}, topic, caseOfBid(qos))
	t.denied = t.allowed
	return t.Rules.MayBid(user, client, topic, qos)
}

// MayAddress implements Rights.
func (t *tracer) MayAddress(user, client, topic string, qos byte, retain bool) bool {
	t.MayPublish(user, client, topic, qos, retain)
	t.unaddressed = t.denied == &t.otherwise
	return t.Rules.MayAddress(user, client, topic, qos, retain)
}

// MayRead implements Rights.
func (t *tracer) MayRead(user, client, filter string, qos byte) (some, all bool) {
	t.allowed, t.denied = t.reading(names{user, client}, filter, caseOf(qos, false))
	return t.Rules.MayRead(user, client, filter, qos)
}

// MayJoin implements Rights.
func (t *tracer) MayJoin(user, client, queue, filter string, qos byte) (join, create bool) {
	t.allowed, _ = t.joining(names{user, client}, queue, filter, caseOf(qos, false))
	t.denied = t.allowed
	return t.Rules.MayJoin(user, client, queue, filter, qos)
}

// MayAskReceipt implements Rights.
func (t *tracer) MayAskReceipt(user, client, request string, qos byte) bool {
	t.allowed = t.receiptRule(names{user, client}, request, caseOf(qos, false))
	t.denied = t.allowed
	return t.Rules.MayAskReceipt(user, client, request, qos)
}

// Explain answers a question according to permissions.toml, and names the line that decides.
func (s *Store) Explain(q *Question) (may bool, why string) {
	p := s.permissions.Load()
	return p.of(q.User).Explain(q, func(line int) string {
		if line == 0 {
			return "no entry matches in " + p.file
		}
		return fmt.Sprintf("%s:%d", p.file, line)
	})
}

// CanExplain reports whether Explain can answer without a running node. It cannot for $queue/<name>
// if the queue's filter matters.
func (s *Store) CanExplain(q *Question) bool {
	queue, filter, _ := topic.ParseQueue(q.Topic)
	if !q.Joins() || filter != "" {
		return true
	}
	r, who := s.permissions.Load().of(q.User), names{q.User, q.Client}
	in := caseOf(q.QoS, false)
	denies := func(c check) bool { return !c.allow && c.cases&in != 0 }
	at, part := r.queueRule(who, queue, in, func(*check, names, string) bool { return true })
	switch {
	case at < 0:
		return r.otherwise.allow && !slices.ContainsFunc(r.subscribe, denies)
	case part != "#" || r.subscribe[at].exact:
		return false
	}
	return !r.subscribe[at].allow || !slices.ContainsFunc(r.subscribe[:at], denies)
}

// Within reports whether each of the ceilings allows the action.
func (q *Question) Within(ceilings []*Rules) bool {
	return !slices.ContainsFunc(ceilings, func(ceiling *Rules) bool { return !q.predict(ceiling).May })
}
