package trust

import (
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// No scope allows what begins with these prefixes.
const (
	resendPrefix = topic.ProgramPrefix + "resend/" // topics whose messages go straight to a bridge
	importPrefix = topic.ProgramPrefix + "bridge/" // client IDs under which bridges import
)

// ownIDs are client IDs that every user has.
var ownIDs = parseAll([]string{"%u", "%u/*", "foxmq/%u/*"}, parseNamePattern)

// Grant answers questions about one user, and counts the work. None of its methods allocates.
// The zero Grant refuses everything.
type Grant struct {
	// Steps is the work so far, that of Rules.For included. A step compares or searches up to 32
	// bytes. The count depends only on the rules and the questions.
	Steps int

	rules *Rules
	scope *scope // nil if none matches
	index int    // of the scope
	user  string
	fills bool // the user's name can stand for %u
	free  bool // no rules apply
}

// For finds the first scope that matches a user; "" is the anonymous one. If the rules are nil or
// off, the Grant allows everything.
func (r *Rules) For(user string) Grant {
	if !r.Restricts() {
		return Grant{free: true}
	}

	g := Grant{rules: r, user: user, fills: FillsPlaceholder(user)}
	g.Steps = 3 * (1 + len(user)/bytesPerStep) // the name is read three times
	tail := asciiTail(user)
	index, found := r.listed[user]

	for _, p := range r.prefixes {
		if user == "" || found && p.scope >= index {
			break
		}
		g.count(p.text)
		if begins(user, p.text) && len(user)-len(p.text) <= tail {
			index, found = p.scope, true
			break
		}
	}

	if found {
		g.scope = &r.scopes[index]
		g.index = index
	}
	return g
}

func (g *Grant) count(text string) { g.Steps += 1 + len(text)/bytesPerStep }

// Scope returns the index of the user's scope in Rules.Scopes.
func (g *Grant) Scope() (index int, found bool) { return g.index, g.scope != nil }

// LimitsTopics reports whether the user has a scope that lists its topics.
func (g *Grant) LimitsTopics() bool { return g.scope != nil && g.scope.topics }

func (g *Grant) withoutScope() Verdict {
	if g.free {
		return Allowed
	}
	return NoScope
}

// Node answers whether a node may serve the user. The caller clears n.Administrator for a follower.
func (g *Grant) Node(n Node) Verdict {
	switch {
	case n.Name == "" && !g.free:
		return Unnamed
	case g.scope == nil:
		return g.withoutScope()
	case n.Administrator || g.matchesName(g.scope.nodes, "", n.Name):
		return Allowed
	}
	return NoNode
}

// Client answers whether the user may have a client ID.
func (g *Grant) Client(id string) Verdict {
	if g.scope == nil {
		return g.withoutScope()
	}
	if strings.HasPrefix(id, importPrefix) {
		return NoClient
	}

	// A pattern reaches the IDs of programs only if it says so.
	root := ""
	if strings.HasPrefix(id, topic.ProgramPrefix) {
		root = topic.ProgramPrefix
	}
	if g.matchesName(ownIDs, root, id) || g.matchesName(g.scope.clients, root, id) {
		return Allowed
	}

	// A user's name is that user's ID, however random it looks.
	g.Steps += len(drawnForms)
	g.count(id)
	if _, isUser := g.rules.listed[id]; !isUser && isDrawn(g.user, id) {
		return Allowed
	}
	return NoClient
}

// Publish answers whether the user may publish anything on a topic. The name has no form such as
// $foxmq/first/ before it.
func (g *Grant) Publish(name string) Verdict {
	switch {
	case g.scope == nil:
		return g.withoutScope()
	case strings.HasPrefix(name, resendPrefix):
		return NoPublish
	case !g.scope.topics || g.anyCovers(g.scope.publish, topic.WithoutElection(name)):
		return Allowed
	}
	return NoPublish
}

// First answers whether the user may be the first to retain a message on a topic, by the right
// first or publish. The caller checks that the message asks for no more than that.
func (g *Grant) First(name string) Verdict {
	if v := g.Publish(name); v != NoPublish {
		return v
	}
	if !strings.HasPrefix(name, resendPrefix) && g.anyCovers(g.scope.first, name) {
		return Allowed
	}
	return NoFirst
}

// NeedsTake reports whether a subscription takes something from others: it joins a queue, is shared
// or exclusive, or claims a name.
func NeedsTake(filter string) bool {
	return topic.IsQueue(filter) ||
		strings.HasPrefix(filter, topic.SharePrefix) || strings.HasPrefix(filter, topic.ClaimPrefix)
}

// Taken returns what an entry of take must cover for a subscription: $queue/NAME for a queue, and
// else the whole filter.
func Taken(filter string) string {
	rest, isQueue := strings.CutPrefix(filter, topic.QueuePrefix)
	if !isQueue {
		return filter
	}

	name, _, _ := strings.Cut(rest, "/")
	return filter[:len(topic.QueuePrefix)+len(name)]
}

// Take answers whether the user may subscribe to a filter, given with its prefix. The caller sees to
// it that no queue is created.
func (g *Grant) Take(filter string) Verdict {
	switch {
	case g.scope == nil:
		return g.withoutScope()
	case !g.scope.topics || !NeedsTake(filter) || g.anyCovers(g.scope.take, Taken(filter)):
		return Allowed
	}
	return NoTake
}

// IsOwnID reports whether a user has a client ID without an entry in its scope's clients.
func IsOwnID(user, id string) bool {
	g := Grant{rules: &Rules{}, scope: &scope{}, user: user, fills: FillsPlaceholder(user)}
	return g.Client(id) == Allowed
}
