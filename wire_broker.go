package foxmq

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"time"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/bridge/builtin"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/history/receipt"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
)

// newBroker creates the broker. The node must exist.
func (i *instance) newBroker() (*broker.Broker, error) {
	index, round, err := i.store.BackupIndex()
	if err != nil {
		return nil, err
	}

	c := i.brokerConfig()
	if i.node.Node().WentBackTo(round) {
		c.BackupIndex = index
	}
	c.FinishRestore = func() { _ = i.store.RemoveBackupIndex() } // otherwise the next start tries again
	return broker.New(c)
}

// brokerConfig returns the configuration of the broker. The node must exist.
func (i *instance) brokerConfig() broker.Config {
	o := i.options
	c := broker.Config{
		Stream:      i.stream(),
		Hurry:       i.node.Pool().Hurry,
		State:       i.node,
		Mesh:        i.mesh,
		Users:       fileUsers{i.users},
		Permissions: i.users,
		Watch:       i.guard,
		Repeats:     &i.repeats,
		Log:         i.log.Named("mqtt::broker"),
		BanEnd:      i.node.BanEnd,
		Hooks:       i.server.hooks,
		Accounts:    i.askSources,
		Entries:     i.keyValueChanged,
		Alone:       func() bool { return !i.gossip.HasPeers() },
		NamesUsers:  func() bool { return i.node.Node().Level() >= level.UserNames },
		CaughtUp:    i.node.CaughtUp,
		Trust:       i.node.Trust,
		Node:        i.number,

		Level:          func() uint64 { return i.node.Node().Level() },
		ClusterIndex:   i.node.ClusterIndex,
		ClusterRules:   func(user string) *users.Rules { return i.clusterUsers.CertifiedRules(user) },
		RuleFiles:      ruleFiles{i},
		ExactNames:     func() bool { return i.sources.Len() > 0 || i.certifiesUsers() },
		UserLimits:     i.userLimits,
		SCRAM:          i.scramStep,
		Access:         i.access,
		AllowAnonymous: i.allowAnonymous,
		IgnoreNames:    i.ignoresNames,
		Silent:         i.silent,

		StallDispatchLocal: o.StallDispatch == "local",
		Redirect:           i.server.offloader.Redirect,
		Admits:             i.node.Admits,
		Refusal:            i.refusal,
		System:             i.systemValues,
		Tracer:             i.tracer,
		Receipts:           i.receiptIssuer(),
		History:            i.history,

		// The bridges are created after the broker.
		Admit: func(m *command.Message) (mqtt.ReasonCode, bool) { return i.bridges.Admit(m) },
		Greet: func(clientID string) mqtt.UserProperties { return i.bridges.Greet(clientID) },

		BridgeSkips:  func(name, topic string) bool { return i.bridges.Skips(name, topic) },
		CountSkipped: func(topic string) { i.bridges.CountSkipped(topic) },
	}
	o.configureBroker(&c)
	return c
}

// topics returns the settings that change what topics mean.
func (o *Options) topics() topic.Settings {
	return topic.Settings{EMQX: o.EMQXTopics, Sparkplug: o.Sparkplug, NoStatistics: o.SysInterval == 0}
}

// access applies the access rules of users.toml, and the revocation lists.
func (i *instance) access(conn net.Conn, user, clientID string, from netip.Addr) (denied, trusted bool) {
	denied, trusted = i.users.Access(user, clientID, from)
	return denied || i.listeners.Revoked(conn), trusted
}

func (i *instance) allowAnonymous() bool {
	return i.options.AllowAnonymousLogin || i.users.AllowAnonymous()
}

// ignoresNames reports whether every client counts as anonymous, whatever user name it gives,
// because no users are configured. Removed users count, or removing the last one would let it in.
func (i *instance) ignoresNames() bool {
	return i.users.Users() == 0 && i.clusterUsers.Empty() && i.sources.Len() == 0 && i.allowAnonymous()
}

// userLimits returns a user's limits, from users.toml or else from the users that the
// cluster stores. Those of a user who was removed from the file still apply.
func (i *instance) userLimits(user string) broker.UserLimits {
	if i.users.Knows(user) {
		return broker.UserLimits(i.users.Limits(user))
	}

	limits := i.clusterUsers.Limits(user)
	needsPassword := i.clusterUsers.Knows(user) || !i.sources.TakeUnproven(user)
	if needsPassword && !i.certifiesUsers() && !i.users.Trusts() {
		return broker.UserLimits(limits) // every login proves that the user has moved
	}
	return broker.UserLimits(limits.Within(i.users.RemovedLimits(user)))
}

// silent reports whether refused connections are closed without a CONNACK.
func (i *instance) silent() bool {
	return i.options.SilentConnectErrors || i.users.SilentConnectErrors()
}

// systemValues returns the values of the $SYS topics that the broker does not count itself.
func (i *instance) systemValues() []broker.SystemValue {
	s := i.node.Status()
	quorum := "0"
	if s.Quorum {
		quorum = "1"
	}

	return []broker.SystemValue{
		{Name: "version", Value: buildinfo.Version()},
		{Name: "clients/total", Value: strconv.Itoa(s.Machine.Connections)},
		{Name: "sessions/lasting", Value: strconv.Itoa(s.Machine.Sessions)},
		{Name: "subscriptions/replicated", Value: strconv.Itoa(s.Machine.Subscriptions)},
		{Name: "retained/count", Value: strconv.Itoa(s.Machine.Retained)},
		{Name: "cluster/node", Value: strconv.Itoa(i.id.Self)},
		{Name: "cluster/members", Value: strconv.Itoa(s.Members)},
		{Name: "cluster/peers", Value: strconv.Itoa(s.Connected)},
		{Name: "cluster/quorum", Value: quorum},
		{Name: "cluster/round", Value: strconv.FormatUint(s.Round, 10)},
		{Name: "cluster/index", Value: strconv.FormatUint(s.Stream.Index, 10)},
		{Name: "cluster/hash", Value: s.Stream.Hash},
	}
}

// receiptIssuer returns the issuer of this node's receipts, or nil if the node keeps no history.
func (i *instance) receiptIssuer() *receipt.Issuer {
	if !i.history.Keeps() {
		return nil
	}
	return receipt.NewIssuer(i.node, i.history)
}

// openUsers reads users.toml and permissions.toml.
func (i *instance) openUsers() (*users.Store, error) {
	o := i.options
	return users.Open(users.Config{
		UsersFile:       filepath.Join(o.Dir, config.UsersFile),
		PermissionsFile: filepath.Join(o.Dir, config.PermissionsFile),
		Required:        o.RequirePermissions,
		Certified:       i.certifiesUsers(),
		RefusesUnlisted: o.refusesUnlisted(),
		EMQXTopics:      o.EMQXTopics,
		Sparkplug:       o.Sparkplug,
		Log:             i.log.Named("users"),
	})
}

// certifiesUsers reports whether clients may log in with a certificate instead of a password.
func (i *instance) certifiesUsers() bool {
	return i.options.TLSUsernameFromCert && (i.options.MQTTS || i.options.QUIC)
}

// fileUsers lets the broker authenticate the users of users.toml.
type fileUsers struct{ store *users.Store }

// Authenticate implements broker.Authenticator.
func (u fileUsers) Authenticate(
	ctx context.Context, from netip.Addr, user string, password []byte,
) (broker.Login, error) {
	return u.store.Authenticate(ctx, from, user, password)
}

// scramStep runs a step of SCRAM-SHA-256 for a user of users.toml or of the cluster.
func (i *instance) scramStep(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
	x, begun := a.State.(*users.SCRAM)
	if !begun {
		x, challenge, err := i.users.BeginSCRAM(a.Data, i.clusterUsers.Hash)
		if err != nil {
			return nil, &mqtt.Error{
				Code:   mqtt.BadUserNameOrPassword,
				Detail: "want SCRAM's first message, without channel binding",
			}
		}

		a.User = x.User
		a.Reply = challenge
		a.State = x
		if x.Hash == nil && i.silent() {
			return nil, users.ErrWrong // a challenge would show anybody that a broker is here
		}
		return nil, broker.ErrContinue
	}

	login, signature, err := x.Finish(ctx, a.Address, a.Data)
	if x.Hash == nil && errors.Is(err, users.ErrWrong) {
		return nil, &mqtt.Error{
			Code:   mqtt.BadUserNameOrPassword,
			Detail: "the user is unknown, or its password was set without --scram",
		}
	}

	a.Reply = signature
	if err != nil || login.Stands() {
		return &broker.Grant{Login: login}, err
	}

	if i.users.Knows(x.User) {
		return nil, users.ErrWrong // the password has changed since the challenge
	}
	account, err := i.clusterUsers.Proven(x.User, x.Hash)
	return &broker.Grant{Account: account}, err
}

// askSources authenticates a login with the external user sources and the users that the cluster
// stores. It returns broker.ErrPass if the password is for users.toml to check.
func (i *instance) askSources(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
	// No timeout for the cluster's users: their password check may queue behind many others.
	if !i.clusterUsers.Knows(a.User) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, i.options.ConnectTimeout)
		defer cancel()
	}

	login := &sources.Login{
		ClientID:  a.ID,
		User:      a.User,
		Certified: a.Certified,
		Address:   a.Address,
		Password:  a.Password,
		NeedsUser: a.Method != "",
		Verify:    i.users.Verify,
		Cluster:   i.clusterUsers,
	}
	g, err := i.sources.Authenticate(ctx, login, i.users.Knows)

	// A login that only shows a name may be that of a removed user.
	onlyName := a.Certified || err == nil && g.Login == nil && !g.Proves(login)
	if onlyName && !i.awaitRoster(ctx) {
		return nil, &mqtt.Error{Code: mqtt.ServerUnavailable}
	}

	switch {
	case errors.Is(err, sources.ErrUnknown) && a.Certified:
		guest := i.clusterUsers.Guest(a.User, true, i.users)
		return &broker.Grant{Account: guest, Ceilings: i.users.Ceilings(a.User)}, nil
	case errors.Is(err, sources.ErrUnknown):
		return nil, broker.ErrPass
	case errors.Is(err, sources.ErrWrong):
		return nil, &mqtt.Error{Code: mqtt.BadUserNameOrPassword}
	case errors.Is(err, users.ErrBusy):
		return nil, broker.ErrBusy
	case err != nil:
		return nil, &mqtt.Error{Code: mqtt.ServerUnavailable}
	case g.Login != nil && a.Certified:
		return &broker.Grant{Account: g.Login, Ceilings: i.users.Ceilings(a.User)}, nil
	case g.Login != nil: // the password proves that this is the cluster's user
		return &broker.Grant{Account: g.Login}, nil
	}

	grant := &broker.Grant{
		User:        g.User,
		NameIsToken: g.NameIsToken,
		Rules:       g.Rules,
		Open:        !g.Closed,
		ByClientID:  g.ByClientID,
		Expires:     g.Expires,
	}
	if !g.Proves(login) { // otherwise the user has moved to the source
		grant.Ceilings = i.users.Ceilings(a.User, g.User)
	}
	if g.Account != nil {
		grant.Account = g.Account
		grant.Rules = nil // those without effect were reported when the source read them
	}
	if g.Guest != nil {
		grant.Account = g.Guest
	}
	return grant, nil
}

// newClusterUsers returns the store of the users that are kept in the replicated state. Changes go
// through the broker.
func (i *instance) newClusterUsers() *replicated.Store {
	return replicated.New(replicated.Config{
		Passwords: i.users,
		Local:     i.users.Knows,
		Open:      i.sources.ClusterOpen,
		Topics:    i.options.topics(),
		Level:     func() uint64 { return i.node.Node().Level() },
		Log:       i.log.Named("users"),
		MayPut:    func() bool { return !i.id.Follower && i.node.Trust().IsAdministrator(i.number()) },
		Put: func(ctx context.Context, cmd *command.Put) (effect.Outcome, error) {
			return i.broker.Put(ctx, cmd)
		},
	})
}

// keyValueChanged passes a changed key-value pair of the replicated state to the store of
// cluster users. It reports whether the rights of connected clients may have changed.
func (i *instance) keyValueChanged(e *effect.KeyValue) (usersChanged bool) {
	ignoredNames := i.ignoresNames()
	changed := i.clusterUsers.Changed(e)
	return changed || i.ignoresNames() != ignoredNames
}

// newBridges returns the bridges. Node, broker and history must exist.
func (i *instance) newBridges(started time.Time) *bridge.Bridges {
	c := bridge.Config{
		Cluster:     i.id.Founding.ClusterID(),
		SecretsDir:  i.secretsDir(),
		NodeTimeout: i.options.NodeTimeout,
		Topics:      i.options.topics(),
		Loader:      builtin.Load,
		Stream:      i.broker,
		Node:        i.node,
		History:     i.history,
		Members:     i.members,
		Losses:      i.broker.Losses(),
		Log:         i.log.Named("bridge"),

		ShortOfMemory:   func() bool { return i.memoryUsage().Refusing || i.space.Usage().Refusing },
		RefusingChanged: i.node.ReportChanged,
	}
	if i.id.Follower {
		c.MembersRefuse = i.node.Relay().Refuses
	}
	if !i.id.Peers() {
		c.Started = started
	}
	if i.options.SyncInterval > 0 {
		c.Sync = i.store.SyncWritten
	}
	return bridge.New(c)
}

func (i *instance) secretsDir() string { return filepath.Join(i.options.Dir, spec.SecretsDir) }
