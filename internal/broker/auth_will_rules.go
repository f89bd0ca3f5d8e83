package broker

import (
	"context"

	"github.com/foxmq/foxmq/internal/broker/wills"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// newWillReviewer returns the reviewer of the wills that have no connection on this node.
func (b *Broker) newWillReviewer() *wills.Reviewer {
	return wills.New(wills.Config{
		State:    b.config.State,
		Rules:    b.config.Logins,
		Settings: b.rightsSettings(),
		Node:     b.config.Node,
		CaughtUp: b.config.CaughtUp,
		MayDrop:  b.mayDropWill,
		Submit: func(ctx context.Context, cmd command.Command) error {
			return b.config.Stream.Submit(ctx, fair.Key{}, cmd, effect.Token{})
		},
		Order: func(ctx context.Context, commands []command.Command) error {
			_, err := b.Order(ctx, fair.Key{}, commands...)
			return err
		},
	})
}

// followsFile reports whether the client's own rights are those of a file, and names its source.
func (c *client) followsFile() (source string, follows bool) {
	var login, rights any = c.first.login, c.first.ownRights()
	if guest, ok := login.(*replicated.Guest); ok {
		login, rights = guest.Own(), guest.Own()
	}
	if account, ok := login.(interface{ Source() string }); ok {
		return account.Source(), len(account.Source()) <= command.MaxUser
	}

	_, follows = rights.(*users.Store)
	return "", follows
}

// FilesChanged is UsersChanged for a change that may include Logins.RuleFiles.
func (b *Broker) FilesChanged() {
	b.UsersChanged()
	b.reviews.FilesChanged()
}

// rulesVersion returns which changes of users are in force on this node.
func (b *Broker) rulesVersion() *command.RulesVersion {
	if known := b.knownRules.Load(); known != nil {
		return known
	}
	return &command.RulesVersion{}
}

// entryChanged passes an entry to Logins.EntryChanged, and returns its result.
func (d *dispatcher) entryChanged(e *effect.KeyValue) (usersChanged bool) {
	usersChanged = d.broker.config.Logins.EntryChanged(e)
	d.knownRules.Store(new(keyvalue.VersionAfter(*d.broker.rulesVersion(), e)))
	return usersChanged
}

// reviewOldWill drops a denied will before the client's CONNECT, whose takeover would publish it.
// The review after the change of the rules may be under way, or have died with its node.
func (h *handshake) reviewOldWill() {
	c, b := h.client, h.client.broker
	_, inCluster := c.first.login.(*replicated.Login)
	mayHaveOne := c.isCertifiedUser() || inCluster && c.first.will != nil
	if !mayHaveOne || !b.supports(level.DeniedWills) {
		return
	}

	var drops []command.Command
	_ = b.config.State.Do(func(m *replica.Machine) { // fails only if the node has stopped
		drops = b.reviews.Drops(m.CheckedWillOfClient(c.id))
	})
	for _, drop := range drops {
		// If the stream is full, the CONNECT has to wait too, and the review has more time.
		_ = b.config.Stream.TrySubmit(*h.connectKey, drop, effect.Token{})
	}
}
