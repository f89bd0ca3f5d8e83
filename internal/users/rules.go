package users

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Rule allows or denies publishing or subscribing on some topics. All sources of users express
// permissions as Rules.
type Rule struct {
	Allow     bool   `json:"allow,omitzero"`
	Publish   bool   `json:"publish,omitzero"`   // it applies to publishing
	Subscribe bool   `json:"subscribe,omitzero"` // it applies to subscribing
	Filter    string `json:"filter"`             // the topics; %u stands for the user name, and %c for the client id

	// Match literally: a/# matches a subscription to a/#, not to a/b; %u and %c are plain text.
	Exact bool `json:"exact,omitzero"`

	QoS        [3]bool `json:"qos,omitzero"`        // it applies only at these QoS; if none is set, at every QoS
	Retained   bool    `json:"retained,omitzero"`   // only for publishes with RETAIN
	Unretained bool    `json:"unretained,omitzero"` // only for publishes without RETAIN; if neither is set, for all

	// It applies to bids (see MayBid), which Publish includes. A rule that allows First without
	// Publish also denies every publish on its topics that is no bid.
	First bool `json:"first,omitzero"`
}

// QoSList converts a list of QoS values to Rule.QoS.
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

// Rules decide what a client may do: for each action, the first rule that matches decides. They
// are immutable.
type Rules struct {
	publish, subscribe []check
	otherwise          check    // the default, which decides if no rule matches
	oddFilters         []string // filters with unknown placeholders, as they were written
	indexes            *indexes // nil if the lists are short
	unconfigured       bool     // there are no permissions at all, so the default also allows guarded topics
}

// check is a Rule reduced to one action, either publishing or subscribing.
type check struct {
	filter string
	allow  bool
	exact  bool  // only a subscription to exactly this filter matches
	plain  bool  // %u and %c in the filter are literal text, not placeholders
	cases  cases // the combinations of QoS and RETAIN to which it applies
	origin int   // the rule's number in a list, or its line in a file

	guardsBids bool // it is the denial that a rule implies by allowing only bids
}

// cases is a set of bits: for each QoS, one without RETAIN, one with it, and one for bids.
type cases uint16

const (
	allCases   cases = 0b111_111_111
	unretained cases = 0b000_000_111 // also used for subscriptions
	retained   cases = 0b111_111_000
	bids       cases = 0b111_000_000
)

func caseOf(qos byte, retain bool) cases {
	if retain {
		qos += 3
	}
	return 1 << qos
}

func caseOfBid(qos byte) cases { return 1 << (qos + 6) }

var errUnretainedBid = errors.New(`"first" is about retained messages only; leave out retain`)

// NewRules validates a list of rules and returns them ready for use. If open is true, an action
// that no rule matches is allowed. For a superuser, pass SuperuserRules and true.
func NewRules(list []Rule, open bool) (*Rules, error) {
	r := &Rules{otherwise: check{allow: open}}
	for i := range list {
		if err := r.add(&list[i], i+1); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// Open reports whether an action that no rule matches is allowed.
func (r *Rules) Open() bool { return r.otherwise.allow }

// AllowsNothing reports whether neither a rule nor the default allows any action.
func (r *Rules) AllowsNothing() bool {
	allows := func(c check) bool { return c.allow }
	return !r.Open() && !slices.ContainsFunc(r.publish, allows) && !slices.ContainsFunc(r.subscribe, allows)
}

func (r *Rules) add(one *Rule, origin int) error {
	if !topic.ValidFilter(one.Filter) {
		return fmt.Errorf("%q is not a topic filter", one.Filter)
	}
	if strings.HasPrefix(one.Filter, topic.SharePrefix) {
		return fmt.Errorf("%q is a shared subscription; leave out $share/GROUP/", one.Filter)
	}
	if one.OnlyBids() && one.cases()&bids == 0 {
		return errUnretainedBid
	}

	c := check{filter: one.Filter, allow: one.Allow, plain: one.Exact, cases: one.cases(), origin: origin}

	// Without wildcards, exact and normal matching are the same.
	c.exact = one.Exact && strings.ContainsAny(one.Filter, "+#")
	if !one.Exact && unknownPlaceholder.MatchString(one.Filter) {
		r.oddFilters = append(r.oddFilters, one.Filter)
	}
	if !one.Allow && !one.Exact && strings.Contains(c.filter, foreignPlaceholder) {
		c.filter = Widen(c.filter, foreignPlaceholder)
	}

	both := one.deniesBoth()
	if (one.Publish || both) && !c.exact {
		r.publish = append(r.publish, c)
	}
	if one.OnlyBids() && !c.exact {
		r.addForBids(c)
	}
	if one.Subscribe || both {
		c.cases |= c.cases >> 3 // subscriptions have no RETAIN
		r.subscribe = append(r.subscribe, c)
	}
	r.keepIndexes()
	return nil
}

// addForBids adds a check that applies to bids only.
func (r *Rules) addForBids(c check) {
	c.cases &= bids
	r.publish = append(r.publish, c)
	if !c.allow {
		return
	}

	// The denial holds at every QoS, or a bidder could choose another one to overwrite the winner.
	c.allow = false
	c.guardsBids = true
	c.cases |= allCases &^ bids
	if !c.plain {
		c.filter = Widen(c.filter, foreignPlaceholder)
	}
	r.publish = append(r.publish, c)
}

// OnlyBids reports whether the rule names bids, but no other publishes.
func (r *Rule) OnlyBids() bool { return r.First && !r.Publish }

// deniesBoth reports whether the rule is a denial that names no action, and so applies to both.
func (r *Rule) deniesBoth() bool { return !r.Allow && !r.Publish && !r.Subscribe && !r.First }

func (r *Rule) cases() cases {
	in := allCases
	if r.QoS != [3]bool{} {
		in = 0
		for qos, set := range r.QoS {
			if set {
				in |= caseOf(byte(qos), false) | caseOf(byte(qos), true) | caseOfBid(byte(qos))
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

// verbatim is a pair of names that replaces %u and %c by themselves, so that a filter is
// matched literally.
var verbatim = names{user: "%u", client: "%c"}

// resolve returns the filter and the names to match it with, and whether the check applies to the
// client. If the client's names are unsafe in a filter (see names.fit), an allowing check does not
// apply, and a denying check uses the names anyway. So no name evades a denial.
func (c *check) resolve(who names) (string, names, bool) {
	switch {
	case c.plain:
		return c.filter, verbatim, true
	case c.allow && c.cases&^bids == 0 && strings.Contains(c.filter, "%u") && Normal(who.user) != who.user:
		return "", who, false // any spelling logs in, and each would have a bid of its own
	case who.fit(c.filter):
		return c.filter, who, true
	case c.allow:
		return "", who, false
	}
	return who.fill(c.filter), verbatim, true
}

// covers reports whether the check's filter matches all topics that the given filter matches, for a
// client with these names.
func (c *check) covers(who names, filter string) bool { return c.matches(names.covers, who, filter) }

// matches compares the check's filter with another. A denial also tries the user name in normal
// form, since any spelling logs in.
func (c *check) matches(compare func(who names, own, other string) bool, who names, filter string) bool {
	own, filled, applies := c.resolve(who)
	found := applies && compare(filled, own, c.subject(filter))
	if found || c.allow || !strings.Contains(c.filter, "%u") {
		return found
	}
	normal := names{Normal(who.user), who.client}
	return normal != who && c.matches(compare, normal, filter)
}

// subject returns what the check takes a name or filter for. An election counts as its plain topic,
// unless the rule itself names $election/.
func (c *check) subject(filter string) string {
	if !strings.HasPrefix(filter, topic.ElectionPrefix) || strings.HasPrefix(c.filter, topic.ElectionPrefix) {
		return filter
	}
	return topic.WithoutElection(filter)
}

// mayMatchElections reports whether what follows $election/ in a filter may match several elections.
func mayMatchElections(rest string) bool {
	return strings.ContainsAny(rest, "+#") && !strings.HasPrefix(rest, "$")
}

// MayPublish reports whether the client may publish a message that is no bid. An anonymous client's
// user is "".
func (r *Rules) MayPublish(user, client, topic string, qos byte, retain bool) bool {
	return r.publishing(names{user, client}, topic, caseOf(qos, retain)).allow
}

// MayBid reports whether the client may publish a bid: a lasting retained message whose only
// condition is that its topic has none yet, as $foxmq/first/TOPIC sends.
func (r *Rules) MayBid(user, client, topic string, qos byte) bool {
	return r.publishing(names{user, client}, topic, caseOfBid(qos)).allow
}

// publishing returns the check that decides whether the client may publish to the topic.
func (r *Rules) publishing(who names, name string, in cases) *check {
	guard := publishGuardOf(name)
	for i := range r.toPublish(who, name) {
		// A topic name, as a filter, matches only itself.
		if c := &r.publish[i]; c.cases&in != 0 && c.passes(guard) && c.covers(who, name) {
			return c
		}
	}
	return r.fallback(guard)
}

// MayRead reports whether the client may subscribe at the QoS to some, or all, of the topics that a
// filter matches. The filter has no prefix $share/group/.
func (r *Rules) MayRead(user, client, filter string, qos byte) (some, all bool) {
	allowed, denied := r.reading(names{user, client}, filter, caseOf(qos, false))
	return allowed != nil, denied == nil
}

// reading returns the first check that allows some of the filter's topics, and the first
// that denies some; nil if there is none. The search ends at the first rule that covers the
// whole filter.
//
// The result is approximate: a check may be returned although earlier rules have already decided
// all of its topics the other way.
func (r *Rules) reading(who names, filter string, in cases) (allowed, denied *check) {
	note := func(c *check) {
		if c.allow && allowed == nil {
			allowed = c
		} else if !c.allow && denied == nil {
			denied = c
		}
	}

	// A wildcard also reaches elections for which the rules of their plain topics decide.
	if plain, ok := strings.CutPrefix(filter, topic.ElectionPrefix); ok && mayMatchElections(plain) {
		_, denied = r.reading(who, plain, in)
	}

	guard := guardOf(filter)
	for i := range r.toSubscribe(who, filter) {
		c := &r.subscribe[i]
		switch {
		case c.cases&in == 0 || !c.passes(guard):
		case c.exact && c.filter != c.subject(filter):
		case c.exact || c.covers(who, filter):
			note(c)
			return allowed, denied
		case c.matches(names.overlaps, who, filter):
			note(c)
		}
	}
	note(r.fallback(guard))
	return allowed, denied
}

// MayReceive reports whether the client may be sent a message on the topic: whether it may
// subscribe to the topic with at least one QoS.
func (r *Rules) MayReceive(user, client, name string) bool {
	who := names{user, client}
	left := unretained
	guard := guardOf(name)
	for i := range r.toSubscribe(who, name) {
		c := &r.subscribe[i]
		if c.cases&left == 0 || c.exact && !c.allow || !c.passes(guard) || !c.covers(who, name) {
			continue
		}
		left &^= c.cases
		if c.allow || left == 0 {
			return c.allow
		}
	}
	return r.fallback(guard).allow
}

// PerClient returns the filters that allow subscribing by client id, with + for the levels that hold
// the id.
func (r *Rules) PerClient(user string) (filters []string) {
	for i := range r.subscribe {
		c := &r.subscribe[i]
		if !c.allow || !strings.Contains(c.filter, "%c") {
			continue
		}

		who := names{user: user}
		if filter := Widen(c.filter, "%c"); who.fit(filter) {
			filters = append(filters, who.fill(filter))
		}
	}
	return filters
}

// SuperuserRules returns the rules of a superuser. They allow what no default does: direct
// messages, replies to embedding programs, claims and presence.
func SuperuserRules() []Rule {
	return []Rule{
		{Allow: true, Publish: true, Filter: topic.DirectPrefix + "#"},
		{Allow: true, Subscribe: true, Filter: topic.ClaimPrefix + "#"},
		{Allow: true, Subscribe: true, Filter: topic.PresencePrefix + "#"},
		{Allow: true, Publish: true, Filter: topic.ClientPrefix + "#"},
	}
}

// guardOf returns the prefix with which a rule must begin to allow a subscription, or "" if any
// rule may. This prefix is called the guard. Claims and presence have one, so that the right to
// subscribe to $foxmq/# does not let a client hold a claim or list all clients.
func guardOf(filter string) string {
	switch {
	case strings.HasPrefix(filter, topic.ClaimPrefix):
		return topic.ClaimPrefix
	case strings.HasPrefix(filter, topic.PresencePrefix):
		return topic.PresencePrefix
	}
	return ""
}

// publishGuardOf is guardOf for publishing. Replies to embedding programs have a guard, so that the
// default and a rule for $foxmq/# allow no publish below $foxmq/.
func publishGuardOf(name string) string {
	if strings.HasPrefix(name, topic.ClientPrefix) {
		return topic.ClientPrefix
	}
	return ""
}

// passes reports whether the check can apply to a topic with this guard (see guardOf): if it
// denies, or its filter begins with the guard.
func (c *check) passes(guard string) bool { return !c.allow || strings.HasPrefix(c.filter, guard) }

// unnamed denies a guarded topic that no rule names.
var unnamed check

// fallback returns the check that decides if no rule matches a topic or filter with this guard.
func (r *Rules) fallback(guard string) *check {
	if guard != "" && !r.unconfigured {
		return &unnamed
	}
	return &r.otherwise
}

// MayAddress reports whether the client may send a direct message, to $to/<client id>. That needs
// an allowing rule whose filter begins with $to, since a wildcard does not match that level.
func (r *Rules) MayAddress(user, client, topic string, qos byte, retain bool) bool {
	c := r.publishing(names{user, client}, topic, caseOf(qos, retain))
	return c.allow && c != &r.otherwise
}

// MayAskReceipt reports whether the client may request a receipt, which it does by subscribing
// below topic.ReceiptPrefix. Only a rule that begins with this prefix can deny that; a rule for
// $SYS/# or the default cannot.
func (r *Rules) MayAskReceipt(user, client, request string, qos byte) bool {
	c := r.receiptRule(names{user, client}, request, caseOf(qos, false))
	return c == nil || c.allow
}

// receiptRule returns the first check below topic.ReceiptPrefix that matches the request, or nil.
func (r *Rules) receiptRule(who names, request string, in cases) *check {
	request = normalizePosition(request)
	for i := range r.toSubscribe(who, topic.ReceiptPrefix+"#") {
		c := r.subscribe[i]
		if c.cases&in == 0 || !strings.HasPrefix(c.filter, topic.ReceiptPrefix) || c.exact && c.filter != request {
			continue
		}
		c.filter = normalizePosition(c.filter)
		if c.covers(who, request) || !c.allow && c.matches(names.overlaps, who, request) {
			return &r.subscribe[i]
		}
	}
	return nil
}

// position matches INDEX[.NUMBER], and captures both without leading zeros.
var position = regexp.MustCompile(`^0*(\d+)(?:\.0*(\d*))?$`)

// normalizePosition removes needless zeros from the position in a request, so that 07.0 does not
// evade a rule about 7.
func normalizePosition(request string) string {
	levels := strings.Split(request, "/")
	if m := position.FindStringSubmatch(levels[2]); m != nil {
		levels[2] = strings.TrimSuffix(m[1]+"."+m[2], ".")
	}
	return strings.Join(levels, "/")
}
