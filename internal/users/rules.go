package users

import (
	"errors"
	"fmt"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Rule allows or denies something, whatever source a user comes from.
type Rule struct {
	Allow     bool   `json:"allow,omitzero"`
	Publish   bool   `json:"publish,omitzero"`   // it is about publishing
	Subscribe bool   `json:"subscribe,omitzero"` // and about subscribing
	Filter    string `json:"filter"`             // of the topics, in which %u and %c stand for the client's names
	Exact     bool   `json:"exact,omitzero"`     // a/# means a subscription to a/#, not to a/b, and %u and %c are no placeholders

	QoS        [3]bool `json:"qos,omitzero"`        // only at these; none: at all
	Retained   bool    `json:"retained,omitzero"`   // only for publishes with RETAIN
	Unretained bool    `json:"unretained,omitzero"` // only for those without; neither: for all
}

// QoSList returns the field QoS of a rule for a list of them.
func QoSList(list []int) (set [3]bool, err error) {
	for _, qos := range list {
		if qos < 0 || qos > 2 {
			return set, fmt.Errorf("qos %d: want 0, 1 or 2", qos)
		}
		set[qos] = true
	}
	if len(list) == 0 {
		err = errors.New("qos is an empty list, and so the rule never applies")
	}
	return set, err
}

// Rules are what a client may do: for each action, the first rule that matches decides. They are immutable.
type Rules struct {
	publish, subscribe []check
	otherwise          check    // decides about what none matches
	suspect            []string // filters that seem to have unknown placeholders, as they were written
}

// check is what a Rule says about one action.
type check struct {
	filter string
	allow  bool
	exact  bool  // only a subscription to this very filter matches
	plain  bool  // the filter has no placeholders, whatever it looks like
	cases  cases // in which it applies
	origin int   // where the rule comes from: its place in a list, or a line of a file
}

// cases are a set of actions: one bit for each QoS, and for publishes with RETAIN three others.
type cases byte

const (
	allCases   cases = 0b111111
	unretained cases = 0b000111 // and all subscriptions
	retained   cases = 0b111000
)

func caseOf(qos byte, retain bool) cases {
	if retain {
		qos += 3
	}
	return 1 << qos
}

// NewRules checks the rules. What none matches is denied, or allowed if open is set: a superuser has only AddressAll, and open is set.
func NewRules(list []Rule, open bool) (*Rules, error) {
	r := &Rules{otherwise: check{allow: open}}
	for i := range list {
		if err := r.add(&list[i], i+1); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// add appends a rule.
func (r *Rules) add(one *Rule, origin int) error {
	if !topic.ValidFilter(one.Filter) || strings.HasPrefix(one.Filter, "$share/") {
		return fmt.Errorf("%q is not a topic filter", one.Filter)
	}
	c := check{filter: one.Filter, allow: one.Allow, plain: one.Exact, cases: one.cases(), origin: origin}
	c.exact = one.Exact && strings.ContainsAny(one.Filter, "+#") // without wildcards there is no difference
	if !one.Exact && seemsPlaceholder(one.Filter) {
		r.suspect = append(r.suspect, one.Filter)
	}
	if !one.Allow && !one.Exact {
		c.filter = widenUnknown(c.filter)
	}
	both := !one.Allow && !one.Publish && !one.Subscribe // a rule that denies and names no action must not be without effect
	if (one.Publish || both) && !c.exact {
		r.publish = append(r.publish, c)
	}
	if one.Subscribe || both {
		c.cases |= c.cases >> 3 // subscriptions have no RETAIN
		r.subscribe = append(r.subscribe, c)
	}
	return nil
}

func (r *Rule) cases() cases {
	in := allCases
	if r.QoS != [3]bool{} {
		in = 0
		for qos, set := range r.QoS {
			if set {
				in |= caseOf(byte(qos), false) | caseOf(byte(qos), true)
			}
		}
	}
	if r.Retained != r.Unretained {
		if r.Retained {
			return in & retained
		}
		return in & unretained
	}
	return in
}

// verbatim are the names with which placeholders stand for themselves.
var verbatim = names{user: "%u", client: "%c"}

// resolve returns the filter and the names with which the check applies to a client, and whether it applies. With names that do not
// fit, a check that allows does not apply, and one that denies takes them as they are: no choice of a name gets around it.
func (c *check) resolve(who names) (string, names, bool) {
	switch {
	case c.plain:
		return c.filter, verbatim, true
	case who.fit(c.filter):
		return c.filter, who, true
	case c.allow:
		return "", who, false
	}
	return who.fill(c.filter), verbatim, true
}

// covers reports whether the filter matches all topics that another one matches, for a client with these names.
func (c *check) covers(who names, filter string) bool {
	own, who, applies := c.resolve(who)
	return applies && who.covers(own, filter)
}

func (c *check) overlaps(who names, filter string) bool {
	own, who, applies := c.resolve(who)
	return applies && who.overlaps(own, filter)
}

// MayPublish reports whether the client may publish to the topic. An anonymous client's user is "".
func (r *Rules) MayPublish(user, client, topic string, qos byte, retain bool) bool {
	return r.publishing(names{user, client}, topic, caseOf(qos, retain)).allow
}

// publishing returns the check that decides.
func (r *Rules) publishing(who names, topic string, in cases) *check {
	for i := range r.publish {
		if c := &r.publish[i]; c.cases&in != 0 && c.covers(who, topic) { // a topic name, as a filter, matches only itself
			return c
		}
	}
	return &r.otherwise
}

// MayRead reports whether the client may subscribe at the QoS to some, or all, of the topics that a filter matches, which is without
// $share/group/.
func (r *Rules) MayRead(user, client, filter string, qos byte) (some, all bool) {
	allowed, denied := r.reading(names{user, client}, filter, caseOf(qos, false))
	return allowed != nil, denied == nil
}

// reading returns the first check that allows some of the topics, and the first that denies some; nil if there is none. The first
// rule that covers the filter decides about what the earlier, overlapping rules have left.
//
// The answers ignore exactly what earlier rules leave: there may be one that allows though they denied all that it is about, and one
// that denies though they allowed all of that.
func (r *Rules) reading(who names, filter string, in cases) (allowed, denied *check) {
	note := func(c *check) {
		if c.allow && allowed == nil {
			allowed = c
		} else if !c.allow && denied == nil {
			denied = c
		}
	}
	for i := range r.subscribe {
		c := &r.subscribe[i]
		switch {
		case c.cases&in == 0:
		case c.exact && c.filter != filter:
		case c.exact || c.covers(who, filter):
			note(c)
			return allowed, denied
		case c.overlaps(who, filter):
			note(c)
		}
	}
	note(&r.otherwise)
	return allowed, denied
}

// MayReceive reports whether the client may be sent a message on the topic: whether there is a subscription, at whatever QoS, that it
// may make and that brings it.
func (r *Rules) MayReceive(user, client, topic string) bool {
	who, left := names{user, client}, unretained
	for i := range r.subscribe {
		c := &r.subscribe[i]
		if c.cases&left == 0 || c.exact && !c.allow || !c.covers(who, topic) {
			continue
		}
		if left &^= c.cases; c.allow || left == 0 {
			return c.allow
		}
	}
	return r.otherwise.allow
}
