package users

import (
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// A rule names a queue if its filter is $queue/NAME, $queue/NAME/PART or $queue/#. NAME may be +.
// PART limits the rule to queues whose own filter it matches. Without PART, or with #, the rule
// applies whatever the queue's filter is. A check is a rule for one action, here for subscribing
// (see rules.go).

// MayJoin reports whether the client may join a queue with this filter, and whether it may also
// create it.
func (r *Rules) MayJoin(user, client, queue, filter string, qos byte) (join, create bool) {
	c, create := r.joining(names{user, client}, queue, filter, caseOf(qos, false))
	return c.allow, create
}

// joining returns the check that decides whether the client may join the queue, and whether the
// client may also create it. A rule that denies the queue applies even if earlier rules allow its
// topics. With a rule that allows the queue, the client needs no right to read the queue's
// topics, unless an earlier rule denies some of them. Such a rule lets the client create the
// queue only if its PART begins with a literal level: a free choice of the filter would be a way
// to read everything.
func (r *Rules) joining(who names, queue, filter string, in cases) (decides *check, create bool) {
	at, part := r.queueRule(who, queue, in, func(c *check, who names, part string) bool {
		switch {
		case c.exact:
			return c.filter == topic.QueuePrefix+queue+"/"+filter
		case part == "#":
			return true
		case c.allow:
			return who.covers(part, filter)
		}
		return who.overlaps(part, filter)
	})
	if at >= 0 && !r.subscribe[at].allow {
		return &r.subscribe[at], false
	}
	allowed, denied := r.reading(who, filter, in)
	switch {
	case denied == nil:
		return allowed, true
	case at < 0:
		return denied, false
	}
	_, denied = r.before(at).reading(who, filter, in)
	if denied != nil {
		return denied, false
	}
	return &r.subscribe[at], !strings.HasPrefix(part, "#") && !strings.HasPrefix(part, "+")
}

// MayTake reports whether the client may be sent a message on the topic from a queue.
func (r *Rules) MayTake(user, client, queue, topic string) bool {
	for qos := range byte(3) {
		at, _ := r.queueRule(names{user, client}, queue, caseOf(qos, false),
			func(c *check, who names, part string) bool {
				return (c.allow || !c.exact) && (part == "#" || who.covers(part, topic))
			})
		allowed := at >= 0 && r.subscribe[at].allow
		if (at < 0 || allowed) && r.MayReceive(user, client, topic) ||
			allowed && r.before(at).MayReceive(user, client, topic) {
			return true
		}
	}
	return false
}

// before returns the subscribe rules that precede the allowing rule r.subscribe[at], with that rule
// as their default.
func (r *Rules) before(at int) *Rules {
	return &Rules{subscribe: r.subscribe[:at], otherwise: r.subscribe[at], indexes: r.indexes}
}

// queueRule returns the index in r.subscribe and the PART of the first check that names the queue
// and that `fits` accepts, or -1. A dead letter queue (NAME.dead) has the rules of its queue,
// unless a rule names NAME.dead itself.
func (r *Rules) queueRule(
	who names, queue string, in cases, fits func(c *check, who names, part string) bool,
) (at int, part string) {
	live := strings.TrimSuffix(queue, topic.DeadSuffix)
	at = -1
	for i := range r.toJoin(who, queue, live) {
		c := &r.subscribe[i]
		rest := "#"
		wild := false
		spelled := false
		namesQueue := func(who names, filter, queue string) bool {
			name, after, limited := strings.Cut(strings.TrimPrefix(filter, topic.QueuePrefix), "/")
			if limited {
				rest = after
			}
			wild, spelled = name == "+" || name == "#", who.matchesLevel(name, queue)
			return (wild || spelled || who.matchesLevel(name, live)) && fits(c, who, rest)
		}
		if c.cases&in == 0 || !topic.IsQueue(c.filter) || !c.matches(namesQueue, who, queue) {
			continue
		}
		if at < 0 || spelled {
			at, part = i, rest
		}
		if live == queue || spelled || wild && (!c.allow || rest == "#") {
			break
		}
	}
	return at, part
}
