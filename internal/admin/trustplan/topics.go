package trustplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	anyGroup      = topic.SharePrefix + "+/"
	durablePrefix = topic.ProgramPrefix + "durable/" // of an embedded Durable's ID, which is also its topic

	maxNotes   = 12  // comments in one scope
	maxDenials = 256 // earlier denials with which a rule is compared
)

// topics are what a scope needs so as to allow all that some permissions allow.
type topics struct {
	open                 bool // topics are left to the permissions
	publish, first, take []string
	manyQueues           bool     // take has $queue/+ in place of too many names
	notes                []string // where the topics are wider than the permissions
}

func openTopics(why string) topics {
	return topics{open: true, notes: []string{"widened to any topic, since " + why}}
}

func (t *topics) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); len(t.notes) < maxNotes && !slices.Contains(t.notes, text) {
		t.notes = append(t.notes, text)
	}
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// mapped returns a sorted copy in which each filter is changed.
func (t topics) mapped(change func(filter string) string) topics {
	t.publish = sortedSet(container.Map(t.publish, change))
	t.first = sortedSet(container.Map(t.first, change))
	t.take = sortedSet(container.Map(t.take, change))
	t.notes = slices.Clone(t.notes)
	return t
}

// general returns the topics with %u for each level that is the user's name, so that users whose
// permissions differ only in their names can share a scope.
func (t topics) general(user string) topics {
	return t.mapped(func(filter string) string {
		levels := strings.Split(filter, "/")
		for i, level := range levels {
			reserved := i == 1 && strings.HasPrefix(filter, topic.ProgramPrefix)
			if level == user && trust.FillsPlaceholder(user) && !reserved {
				levels[i] = "%u"
			}
		}
		return strings.Join(levels, "/")
	})
}

// key is equal for sorted topics that allow the same.
func (t topics) key() string { return fmt.Sprintf("%t%q%q%q", t.open, t.publish, t.first, t.take) }

// into returns a scope with these topics.
func (t topics) into(s trust.Scope) trust.Scope {
	if !t.open {
		s.Topics = true
		s.Publish = sortedSet(t.publish)
		s.First = sortedSet(t.first)
		s.Take = sortedSet(t.take)
	}
	return s
}

func fill(filter, user string) string { return strings.ReplaceAll(filter, "%u", user) }

// deriver turns permissions into topics. It reads permissions that users share only once.
type deriver struct {
	queues  *queueIndex
	inForce *trust.Rules
	done    map[*users.Rules]topics
}

func newDeriver(c *Cluster) *deriver {
	return &deriver{newQueueIndex(c.Queues), c.Rules, map[*users.Rules]topics{}}
}

// ofUser returns the topics for a user's permissions, and for what its sessions have now.
func (d *deriver) ofUser(user string, permissions *users.Rules, sessions []*Session) topics {
	// Neither a line in a password file nor a session, which a captured node can invent, may open topics.
	if grant := d.inForce.For(user); permissions == nil && grant.LimitsTopics() {
		i, _ := grant.Scope()
		s := d.inForce.Scopes()[i]
		t := topics{publish: sortedSet(s.Publish), first: sortedSet(s.First), take: sortedSet(s.Take)}
		t.note("kept the topics in force for users whose permissions are not known")
		return t
	}

	t := d.ofRules(permissions).mapped(func(filter string) string {
		if users.FitsLevel(user) && !trust.FillsPlaceholder(user) {
			return fill(filter, user) // permissions fill in this name, and scopes do not
		}
		return filter
	})
	if t.open {
		return t
	}

	for _, entry := range t.take {
		filter, shared := strings.CutPrefix(entry, anyGroup)
		if shared && strings.Contains(filter, "%u") && users.FitsLevel(user) && !t.manyQueues {
			d.addQueues(&t, fill(filter, user))
		}
	}
	for _, s := range sessions {
		t.addSession(user, s)
	}
	return t
}

// addSession adds what a session has beyond the permissions, as programs and hooks can.
func (t *topics) addSession(user string, s *Session) {
	need := func(key string, list *[]string, filter string) {
		covers := func(entry string) bool { return topic.Covers(fill(entry, user), filter) }
		if filter != "" && len(*list) < trust.MaxScopeBytes/32 && !slices.ContainsFunc(*list, covers) {
			t.add(key, list, literal(filter))
			t.note("widened by %.100q, which a session uses now", filter)
		}
	}

	need(trust.KeyPublish, &t.publish, topic.WithoutElection(s.Will))
	for _, filter := range s.Taken {
		need(trust.KeyTake, &t.take, trust.Taken(filter))
	}
	if strings.HasPrefix(s.ClientID, durablePrefix) {
		need(trust.KeyPublish, &t.publish, s.ClientID)
	}
	if s.IsProgram() {
		t.note("these topics also limit the program of the node that is named like the user")
	}
}

// literal widens the levels of a filter in which %u is plain text.
func literal(filter string) string { return users.Widen(filter, "%u") }

// add adds a filter to a list, with + for each level that the file cannot spell.
func (t *topics) add(key string, list *[]string, filter string) {
	levels := strings.Split(filter, "/")
	if len(levels) > topic.MaxLevels {
		levels = append(levels[:topic.MaxLevels-1], "#")
	}
	for i, level := range levels {
		if level != "" && !canList(trust.KeyPublish, level) {
			levels[i] = "+"
		}
	}

	entry := strings.Join(levels, "/")
	if !canList(key, entry) {
		return // no scope allows it
	}
	if entry != filter {
		t.note("widened %.100q to %.100q, which a scope can say", filter, entry)
	}
	*list = append(*list, entry)
}

// addQueue adds a queue with its dead letters, which have the same permissions.
func (t *topics) addQueue(name string) {
	t.add(trust.KeyTake, &t.take, topic.QueuePrefix+name)
	if topic.ValidQueueName(name) {
		t.add(trust.KeyTake, &t.take, topic.QueuePrefix+name+topic.DeadSuffix)
	}
}

// ofRules returns the topics that hold for every user with the permissions.
func (d *deriver) ofRules(permissions *users.Rules) topics {
	if permissions == nil {
		return openTopics("another source has the permissions")
	}

	t, done := d.done[permissions]
	if !done {
		t = d.derive(permissions.List())
		d.done[permissions] = t
	}
	return t
}

func (d *deriver) derive(list []users.Rule, open bool) topics {
	var t topics
	var publishing, bidding, reading denials
	for _, r := range list {
		switch {
		case r.Subscribe:
			if filter, allows := reading.pass(r, &t); allows {
				d.addReadable(&t, filter)
			}
		case r.First:
			if filter, allows := bidding.pass(r, &t); allows {
				t.add(trust.KeyFirst, &t.first, filter)
				publishing.add(r) // the right first denies other publishes
			}
		case !r.Allow:
			publishing.add(r)
			bidding.add(r)
		default:
			filter, allows := publishing.pass(r, &t)
			if allows && !isReadOnly(filter) {
				t.add(trust.KeyPublish, &t.publish, filter)
			}
		}
	}

	switch {
	case !open:
	case len(publishing) == 0:
		return openTopics("the permissions allow by default")
	case !publishing.cover("#"):
		return openTopics("the permissions allow by default, and a scope cannot deny " + someOf(publishing.filters()))
	case !reading.cover("#"):
		d.addReadable(&t, "#")
	}
	return t
}

// isReadOnly reports whether no permission lets a client publish on a filter's topics.
func isReadOnly(filter string) bool {
	return topic.IsQueue(filter) ||
		strings.HasPrefix(filter, topic.ProgramPrefix) && !strings.HasPrefix(filter, topic.ClientPrefix)
}

// addReadable adds all that the permission to subscribe to a filter lets a client take.
func (d *deriver) addReadable(t *topics, filter string) {
	switch {
	case topic.IsQueue(filter):
		t.addQueue(strings.TrimPrefix(trust.Taken(filter), topic.QueuePrefix))
	case strings.HasPrefix(filter, topic.ClaimPrefix):
		t.add(trust.KeyTake, &t.take, filter)
	case !topic.IsNotice(filter) && !topic.IsDirect(filter):
		t.add(trust.KeyTake, &t.take, anyGroup+filter)
		d.addQueues(t, users.Widen(filter, "%c"))
	}
}

// denials are the earlier rules that deny an action.
type denials []users.Rule

func (d *denials) add(r users.Rule) {
	if len(*d) < maxDenials {
		*d = append(*d, r)
	}
}

func (d *denials) filters() []string {
	return container.Map(*d, func(r users.Rule) string { return r.Filter })
}

// cover reports whether one rule denies all of a filter, in every case.
func (d *denials) cover(filter string) bool {
	return slices.ContainsFunc(*d, func(r users.Rule) bool {
		return !isPartial(r) && !r.Exact && topic.Covers(r.Filter, filter)
	})
}

// pass takes the next rule, and returns what it allows. It notes in t what a scope cannot say.
func (d *denials) pass(r users.Rule, t *topics) (filter string, allows bool) {
	filter = r.Filter
	if r.Exact {
		filter = literal(filter)
	}
	if !r.Allow {
		d.add(r)
	}
	if !r.Allow || d.cover(filter) {
		return "", false
	}

	if isPartial(r) || filter != r.Filter || r.Exact && !topic.ValidName(filter) {
		t.note("widened %.100q: a scope has no qos, retain or exact", r.Filter)
	}
	if len(*d) == maxDenials {
		t.note("widened: a scope has none of the many denials")
	}
	for _, denial := range *d {
		switch {
		case !mayOverlap(denial.Filter, filter):
		case denial.Allow:
			t.note("widened %.100q: a scope cannot keep %.100q to the right first", filter, denial.Filter)
		default:
			t.note("widened %.100q: a scope cannot deny %.100q", filter, denial.Filter)
		}
	}
	return filter, true
}

// isPartial reports whether a rule applies only at some QoS, or depends on RETAIN.
func isPartial(r users.Rule) bool {
	return r.Retained != r.Unretained || slices.Contains(r.QoS[:], true) && slices.Contains(r.QoS[:], false)
}

// mayOverlap reports whether two filters can match one topic for some client.
func mayOverlap(a, b string) bool {
	if strings.HasPrefix(a, "$") != strings.HasPrefix(b, "$") {
		return false
	}

	short := strings.Split(users.Widen(a, "%u", "%c"), "/")
	long := strings.Split(users.Widen(b, "%u", "%c"), "/")
	if len(short) > len(long) {
		short, long = long, short
	}
	for i, level := range short {
		if level == "#" || long[i] == "#" {
			return true
		}
		if level != long[i] && level != "+" && long[i] != "+" {
			return false
		}
	}
	return len(short) == len(long) || long[len(short)] == "#"
}
