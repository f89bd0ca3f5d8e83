package trustplan

import (
	"maps"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/container"
)

func (t *trial) checkAdministrators() {
	present := container.Count(t.cluster.Nodes, func(n Node) bool {
		named, _ := t.rules.Node(n.Fingerprint)
		return n.Member && named.Administrator
	})

	if present == 0 {
		t.warn("no present member is an administrator: nobody can change users, queues, bans or invitations")
	}
	if present < 2 && t.cluster.Bridges > 0 {
		t.warn("only administrators run bridges, and failover needs two administrators; the file has %d", present)
	}
}

func (t *trial) checkScopes() {
	administrators := t.rules.Administrators()
	isRestricted := func(node string) bool { return !slices.Contains(administrators, node) }

	for _, s := range t.rules.Scopes() {
		if !s.Topics && slices.ContainsFunc(s.Nodes, isRestricted) {
			t.warn("the scope of %s lists no topics, so a captured node can use any as these users", someOf(s.Users))
		}
		if slices.Contains(s.Clients, "*") && slices.ContainsFunc(s.Nodes, isRestricted) {
			t.warn("the scope of %s has * in clients, so a captured node can occupy others' IDs", someOf(s.Users))
		} else if slices.Contains(s.Clients, "*") {
			t.warn("the scope of %s has * in clients, so these users can occupy others' IDs", someOf(s.Users))
		}
	}
}

func (t *trial) checkNodes() {
	present := map[trust.Fingerprint]bool{}
	for _, n := range t.cluster.Nodes {
		present[n.Fingerprint] = true
		if _, named := t.rules.Node(n.Fingerprint); !named {
			t.warn("an unnamed node serves nobody; [nodes] lacks %s", trustfile.NodeLine(n.plainName(), n.Fingerprint))
		}
	}

	var absent, mute []string
	for _, n := range t.rules.Nodes() {
		program := t.rules.For(n.Name)
		if !present[n.Fingerprint] {
			absent = append(absent, n.Name)
		} else if !n.Administrator && program.Node(n) != trust.Allowed {
			mute = append(mute, n.Name)
		}
	}

	if len(absent) > 0 {
		t.warn("no present member or invitation has the fingerprint of %s", someOf(absent))
	}
	if len(mute) > 0 {
		t.warn("programs and the HTTP API cannot publish on %s: no scope has a user of that name", someOf(mute))
	}
}

// checkQueues warns of queues that workers would have to create, now or later.
func (t *trial) checkQueues() {
	const (
		create  = "take never creates a queue, so run `foxmq queue set NAME FILTER --expiry never`"
		keep    = "take never creates a queue, so run `foxmq queue set NAME --expiry never`"
		replace = "it uses that user's share until you remove it, when empty, and run `foxmq queue set`"
	)
	named := t.namedQueues()
	all := named["+"] || named["#"]

	for _, q := range t.cluster.Queues {
		switch {
		case !all && !named[q.Name]:
		case q.ClientsOwn && q.Expires:
			t.warn("queue %q is a client's own, and can expire; %s", q.Name, keep)
		case q.ClientsOwn:
			t.warn("queue %q is a client's own; %s", q.Name, replace)
		case q.Expires:
			t.warn("queue %q can expire; %s", q.Name, keep)
		}
		delete(named, q.Name)
	}

	for _, name := range slices.Sorted(maps.Keys(named)) {
		if topic.ValidQueueName(name) {
			t.warn("queue %q is missing; %s", name, create)
		}
	}
}

// namedQueues returns the names and wildcards that follow $queue/ in take, with known users for %u.
func (t *trial) namedQueues() map[string]bool {
	named := map[string]bool{}
	most := len(t.cluster.Queues) + maxListed // more would only be warnings that are left out

	for i, names := range t.cluster.usersByScope(t.rules) {
		for _, entry := range t.rules.Scopes()[i].Take {
			name, isQueue := strings.CutPrefix(trust.Taken(entry), topic.QueuePrefix)
			name = strings.TrimSuffix(name, topic.DeadSuffix)
			switch {
			case !isQueue:
			case !strings.Contains(name, "%u"):
				named[name] = true
			case len(named) <= most:
				for _, user := range names {
					if trust.FillsPlaceholder(user) {
						named[fill(name, user)] = true
					}
				}
			}
		}
	}
	return named
}
