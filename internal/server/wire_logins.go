package server

import (
	"context"
	"net"
	"slices"

	"github.com/foxmq/foxmq/internal/login"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// openLogins opens the stores of users. The node, the broker and the listeners need not exist yet.
func (i *Instance) openLogins() error {
	c := i.config.Logins
	c.Dir = i.config.Dir
	c.Topics = i.config.Topics
	c.Sources = i.sources
	c.Log = i.log
	c.CheckListeners = new(i.config.Listeners).CheckDenials // a copy, since pinPorts changes the original

	c.Revoked = func(listener string, conn net.Conn) bool { return i.listeners.Revoked(listener, conn) }
	c.Level = func() uint64 { return i.node.Node().Level() }
	c.MayPut = func() bool { return !i.id.Follower && i.node.Trust().IsAdministrator(i.Number()) }
	c.Put = func(ctx context.Context, cmd *command.Put) (effect.Outcome, error) { return i.broker.Put(ctx, cmd) }

	logins, err := login.Open(c)
	if err != nil {
		return err
	}

	i.logins = logins
	i.users = logins.Local
	i.clusterUsers = logins.Cluster
	return nil
}

// openRemovedUsers reads the marks of the users of users.toml. The node and the broker need not exist yet.
func (i *Instance) openRemovedUsers() error {
	return i.logins.OpenRemoved(removed.Config{
		DataDir: i.id.DataDir,
		Log:     i.log.Named("users"),
		Changed: func() { i.broker.UsersChanged() },
		Self:    i.Number,
		Level:   func() uint64 { return i.node.Node().Level() },
		Members: func() []int { return i.members.Numbers() },
		Speakers: func() []int {
			trust := i.node.Trust()
			return slices.DeleteFunc(i.members.Numbers(), func(n int) bool { return !trust.IsAdministrator(n) })
		},
		Order: func(ctx context.Context, cmd command.Command) ([]effect.Outcome, error) {
			return i.broker.Order(ctx, fair.Key{}, cmd)
		},
	})
}

// connectLogins gives the logins what they need of the node. Call it before the broker is created.
func (i *Instance) connectLogins() {
	i.logins.Connect(login.Node{
		Follower: i.id.Follower,
		DataDir:  i.id.DataDir,
		Saves:    i.saves,
		Members:  i.members,
		Living:   i.node.Living,
		Linked:   i.linkedNodes,
	})
}

// linkedNodes returns the members and followers that are connected to this member.
func (i *Instance) linkedNodes() map[int]bool {
	nodes := map[int]bool{}
	for _, link := range i.memberLinks() {
		nodes[link.Member] = true
	}
	for _, follower := range i.node.ConnectedFollowers() {
		nodes[follower.Number] = true
	}
	return nodes
}
