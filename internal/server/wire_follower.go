package server

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// followerNumber returns this node's number if it is a follower, and else 0.
func (i *Instance) followerNumber() int {
	if i.id.Follower {
		return i.id.Self
	}
	return 0
}

// followerToken returns nil unless this is a follower with a usable token.
func (i *Instance) followerToken() *follower.Token {
	if !i.id.Follower {
		return nil
	}

	token, _ := i.id.Token() // joinAtStart has reported the error
	return token
}

// onlyOnMembers returns nil on a member. On a follower, the error names a member to ask instead.
func (i *Instance) onlyOnMembers() error {
	if !i.id.Follower {
		return nil
	}

	members := i.id.Locate(i.node.Node().List().Members)
	feeder := i.node.Relay().Feeder() // it is known to work
	slot := max(0, slices.IndexFunc(members, func(m membership.Member) bool { return m.Number == feeder }))

	// Under trust.toml, another member would only send the operator on.
	takesCommands := func(m membership.Member) bool { return i.node.Trust().IsAdministrator(m.Number) }
	if !takesCommands(members[slot]) {
		slot = max(0, slices.IndexFunc(members, takesCommands))
	}
	host, _, _ := net.SplitHostPort(members[slot].Addr)
	return fmt.Errorf("%w, such as node %d on %s", node.ErrFollower, members[slot].Number, host)
}

// stream returns where the broker submits its commands.
func (i *Instance) stream() broker.Stream {
	if i.id.Follower {
		return followerStream{i.node.Pool(), i.onlyOnMembers}
	}
	return i.node.Pool()
}

// followerStream refuses operators' commands, which the state machine ignores from a follower.
type followerStream struct {
	broker.Stream
	refuse func() error
}

// Submit implements broker.Stream. TrySubmit gets only the commands of connections.
func (s followerStream) Submit(ctx context.Context, from fair.Key, cmd command.Command, token effect.Token) error {
	if !command.FollowerMay(cmd) {
		return s.refuse()
	}
	return s.Stream.Submit(ctx, from, cmd, token)
}

// Invite makes an invitation whose token has the members' present addresses.
func (i *Instance) Invite(ctx context.Context, lasts time.Duration) (*follower.Token, error) {
	if err := i.onlyOnMembers(); err != nil {
		return nil, err
	}
	addrs, err := i.id.Addresses(i.node.Node().List(), i.config.ClusterAddr)
	if err != nil {
		return nil, err
	}
	return i.node.Invite(ctx, addrs, lasts)
}

// withholds reports whether an invitation may owe its rights only to a restore.
func (i *Instance) withholds(invitation follower.Key) bool {
	return i.revoked.Has(invitation.String()) || i.voter.HasOldRules()
}

// mayRevokeAgain is false on a starting member, which may only not have replayed the revocation yet.
func (i *Instance) mayRevokeAgain() bool {
	return pace.Closed(i.node.CaughtUp()) && i.node.Trust().IsAdministrator(i.Number())
}

// report returns what a member tells its followers about the parts around the node.
func (i *Instance) report() (refusingBridges []string, access []byte) {
	return i.bridges.Refusing(), i.digests.Latest()
}

// hasConnected reports whether any member has accepted a connection of this instance.
func (i *Instance) hasConnected() bool {
	return slices.ContainsFunc(i.gossip.Peers(), func(p gossip.PeerStatus) bool { return p.Connects > 0 })
}
