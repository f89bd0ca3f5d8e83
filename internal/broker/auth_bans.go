package broker

import (
	"context"
	"errors"
	"math"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// Errors of Ban and Unban.
var (
	ErrTooManyBans = errors.New("ban limit reached")
	ErrNotBanned   = errors.New("there is no such ban")
)

// Ban bans a client, a user or an address from the cluster. It returns when the ban is ordered and
// in force on this node. If ctx ends first, the ban may still come into force. The target must come
// from replica.NewBanTarget, and the reason must pass replica.CheckBanReason.
func (b *Broker) Ban(ctx context.Context, cmd *replica.Ban) (replica.BanEntry, error) {
	d, err := b.command(ctx, cmd)
	switch {
	case err != nil:
		return replica.BanEntry{}, err
	case d.outcome != replica.Applied:
		return replica.BanEntry{}, ErrTooManyBans
	}
	return *d.ban, nil
}

// Unban lifts a ban, and returns when this node has applied the change. If ctx ends first, the ban
// may still be lifted.
func (b *Broker) Unban(ctx context.Context, target replica.BanTarget) error {
	d, err := b.command(ctx, &replica.Unban{Target: target})
	if err == nil && d.outcome != replica.Applied {
		return ErrNotBanned
	}
	return err
}

// Bans returns the bans in force on this node, sorted by kind and value.
func (b *Broker) Bans() []replica.BanEntry { return b.bans.List() }

// banned puts a ban into force on this node. Banned clients are disconnected at the end of the
// current batch of applied commands, so that many bans need only one pass over the clients.
func (d *dispatcher) banned(e *replica.BanEntry) {
	d.broker.bans.Put(e)
	d.newBans = true
	d.broker.config.Log.Info("banned", d.broker.describeBan(e)...)
}

func (d *dispatcher) unbanned(e *replica.BanEntry) {
	d.broker.bans.Remove(e.BanTarget)
	d.broker.config.Log.Info("ban is over", d.broker.describeBan(e)...)
}

// BanEnds returns when a ban ends, by the system's clock. It returns the zero time for a
// permanent ban.
func (b *Broker) BanEnds(e *replica.BanEntry) time.Time {
	if e.Until == math.MaxInt64 {
		return time.Time{}
	}
	return b.config.SystemTime(e.Until)
}

func (b *Broker) describeBan(e *replica.BanEntry) []zap.Field {
	until := zap.Skip()
	if ends := b.BanEnds(e); !ends.IsZero() {
		until = zap.Time("until", ends)
	}
	value := e.Value
	if e.Kind == replica.BanUser {
		value = logging.HideRandom(value)
	}
	return []zap.Field{
		zap.Stringer("kind", e.Kind), zap.String("value", value), until, zap.String("reason", e.Reason),
		zap.Int("by_member", e.Node),
	}
}

// closeBanned disconnects clients for which there is a new ban. DISCONNECT has no code for bans
// (MQTT 5, section 2.4), so the code is 0x98 (administrative action). Their wills are sent.
func (d *dispatcher) closeBanned() {
	d.newBans = false
	closed := 0
	for _, c := range d.byID {
		if d.broker.isBanned(c) && c.close(mqtt.AdministrativeAction) {
			closed++
		}
	}
	if closed > 0 {
		d.broker.counters.BannedConnections.Add(uint64(closed))
		d.broker.config.Log.Info("connections closed by a ban", zap.Int("connections", closed))
	}
}

func (b *Broker) isBanned(c *client) bool {
	// The log shows a pseudonym in place of a user name that may be secret, so an operator may have
	// banned the user by that pseudonym.
	banned := func(user string) bool {
		hidden := c.handshake.userSecrecy != public && len(user) >= logging.ShortestToken
		return b.bans.Matches(c.id, user, c.address) || hidden && b.bans.Matches("", logging.Alias(user), c.address)
	}
	return banned(c.user) || banned(users.Normal(c.user)) // a user can log in with any spelling
}
