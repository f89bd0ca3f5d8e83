package server

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/util/container"
)

// configuration collects the facts about this node's files and settings.
func (i *Instance) configuration() status.Configuration {
	c := status.Configuration{
		Refusals: slices.Concat(i.users.Refusals(), i.sources.Refusals(), i.server.asked.Refusals(),
			i.server.expiry.Refusals(), i.listeners.Refusals(), i.id.Refusals(), i.bridges.RefusedFiles()),
		Unapplied:      i.sources.Unapplied(),
		Differences:    i.accessExchange.Differences(),
		HiddenUsers:    i.clusterUsers.Hidden(),
		RemovedUsers:   i.logins.Removed.Report(),
		AccessDeadline: i.accessState().Deadline,
	}
	c.AddLifetimes(slices.Concat(i.listeners.Lifetimes(), i.sources.Lifetimes(), i.bridges.Lifetimes())...)
	if i.admin != nil {
		c.Refusals = append(c.Refusals, i.tokens.Refusals()...)
	}
	return c
}

// informMembers passes a follower's status on to the members.
func (i *Instance) informMembers(s *status.Status) {
	i.node.Relay().SetLacks(access.Names(i.accessState().Differing))
	i.node.Relay().SetSummary(s.Summary(time.Now()))
}

func (i *Instance) ownProblems() []inspect.Problem {
	s := i.monitor.Status()
	return s.OwnProblems(time.Now())
}

func (i *Instance) troubledFollowers() []int {
	return container.Map(i.monitor.Troubled(), func(f node.FollowerStatus) int { return f.Number })
}

// problems merges the problems of some nodes. If this node is one of them, that includes a line for
// each follower that has problems.
func (i *Instance) problems(ctx context.Context, nodes inspect.Nodes) []inspect.Problem {
	bridges := sync.OnceValue(func() bridge.Overview { return i.bridges.List(ctx).Redacted() })
	all := status.ClusterProblems(i.Number(), nodes, bridges)

	if slices.ContainsFunc(nodes.Data, func(n inspect.Node) bool { return n.Node == i.Number() }) {
		return status.NameFollowers(all, i.Number(), i.monitor.Troubled())
	}
	return all
}
