package foxmq

import (
	"context"
	"encoding/hex"
	"errors"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/history/receipt"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/replicated"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
)

// brokerConfig is what the settings make of the broker. It works on the node.
func (i *instance) brokerConfig() broker.Config {
	o := i.options
	c := broker.Config{
		Stream: i.node.Pool(), State: i.node, Users: gate{i.users}, Permissions: i.users, Watch: i.guard, Log: i.log.Named("mqtt::broker"),
		SystemTime: i.node.SystemTime, Hooks: hooked(o.Hooks), Accounts: i.askSources, Entries: i.entry,
		Alone: func() bool { return !i.gossip.any() }, NamesUsers: func() bool { return i.node.Node().Level() >= leaf.Level },

		Level:          func() uint64 { return i.node.Node().Level() },
		UserLimits:     i.userLimits,
		AllowAnonymous: i.allowAnonymous,
		IgnoreNames:    i.ignoresNames,
		Silent:         i.silent,

		StallDispatchLocal: o.StallDispatch == "local",
		Redirect:           i.server.offloader.Redirect,
		Admits:             i.node.Admits,
		Admit:              i.admit,
		Greet:              i.greet,
		System:             i.system,
		Tracer:             i.tracer,
		Receipts:           i.issuer(),
		History:            i.history,
	}
	o.configureBroker(&c)
	return c
}

func (i *instance) allowAnonymous() bool {
	return i.options.AllowAnonymousLogin || i.users.AllowAnonymous()
}

// ignoresNames reports whether who names a user is taken for anonymous, since there are no users.
func (i *instance) ignoresNames() bool {
	return i.users.Users()+i.clusterUsers.Len() == 0 && i.sources.Len() == 0 && i.allowAnonymous()
}

// userLimits returns the limits of a user of users.toml or of the cluster.
func (i *instance) userLimits(user string) broker.UserLimits {
	if i.users.Knows(user) {
		return broker.UserLimits(i.users.Limits(user))
	}
	return broker.UserLimits(i.clusterUsers.Limits(user))
}

// silent tells whether who is refused is told nothing.
func (i *instance) silent() bool {
	return i.options.SilentConnectErrors || i.users.SilentConnectErrors()
}

// system is what the $SYS topics say beside what the broker counts.
func (i *instance) system() []broker.SystemValue {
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

// issuer returns what makes this node's receipts, or nil if it keeps no history.
func (i *instance) issuer() *receipt.Issuer {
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
		Certified:       i.certifiesUsers(),
		Log:             i.log.Named("users"),
	})
}

// certifiesUsers reports whether clients may come in on a certificate instead of a password.
func (i *instance) certifiesUsers() bool {
	return i.options.TLSUsernameFromCert && (i.options.MQTTS || i.options.QUIC)
}

// gate shows the users to the broker.
type gate struct{ store *users.Store }

// Authenticate implements broker.Authenticator.
func (g gate) Authenticate(ctx context.Context, from netip.Addr, user string, password []byte) (broker.Login, error) {
	login, err := g.store.Authenticate(ctx, from, user, password)
	switch {
	case errors.Is(err, users.ErrBusy):
		return nil, broker.ErrBusy
	case err != nil:
		return nil, err
	}
	return login, nil
}

// askSources leaves the users of users.toml, and those whom no source knows, to users.toml.
func (i *instance) askSources(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
	if !i.clusterUsers.Knows(a.User) { // only users of the cluster may wait long, for their password check
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, i.options.ConnectTimeout)
		defer cancel()
	}
	g, err := i.sources.Authenticate(ctx, &sources.Login{
		ClientID: a.ID, User: a.User, Certified: a.Certified, Address: a.Address, Password: a.Password,
		Verify: i.users.Verify, Cluster: i.clusterUsers,
	}, i.users.Knows)
	switch {
	case errors.Is(err, sources.ErrUnknown):
		return nil, broker.ErrPass
	case errors.Is(err, sources.ErrWrong):
		return nil, &mqtt.Error{Code: mqtt.BadUserNameOrPassword}
	case errors.Is(err, users.ErrBusy):
		return nil, broker.ErrBusy
	case err != nil:
		return nil, &mqtt.Error{Code: mqtt.ServerUnavailable}
	case g.Login != nil:
		return &broker.Grant{Account: g.Login}, nil
	}
	grant := &broker.Grant{User: g.User, NameIsToken: g.NameIsToken, Rules: g.Rules, Open: !g.Closed, Expires: g.Expires}
	if g.Account != nil {
		grant.Account = g.Account
	}
	return grant, nil
}

// newClusterUsers returns the users whom the cluster keeps in its state. The broker must exist when they are changed.
func (i *instance) newClusterUsers() *replicated.Store {
	return replicated.New(replicated.Config{
		Passwords: i.users, Open: i.sources.ClusterOpen, Log: i.log.Named("users"),
		Put: func(ctx context.Context, cmd *replica.Put) (replica.Outcome, error) { return i.broker.Put(ctx, cmd) },
	})
}

// entry passes an entry of the cluster's state to the part that it is for, and reports whether that concerns connected clients.
func (i *instance) entry(e *replica.Entry) (usersChanged bool) {
	if !strings.HasPrefix(e.Key, replicated.Space) {
		return false
	}
	before := i.ignoresNames()
	return i.clusterUsers.Changed(e) || i.ignoresNames() != before
}

// newBridges returns the bridges. Node, broker and history must exist.
func (i *instance) newBridges() *bridge.Bridges {
	cluster := i.id.Founding.Hash()
	return bridge.New(bridge.Config{
		Cluster: hex.EncodeToString(cluster[:8]), SecretsDir: i.secretsDir(), NodeTimeout: i.options.NodeTimeout,
		Stream: i.broker, Node: i.node, History: i.history, Members: i.members, Losses: i.broker.Losses(), Log: i.log.Named("bridge"),
	})
}

func (i *instance) secretsDir() string { return filepath.Join(i.options.Dir, spec.SecretsDir) }

// admit, greet and held are for the parts that are made before the bridges.
func (i *instance) admit(m *replica.Message) (mqtt.ReasonCode, bool) { return i.bridges.Admit(m) }
func (i *instance) greet(clientID string) mqtt.UserProperties        { return i.bridges.Greet(clientID) }
func (i *instance) held(m *replica.Machine) uint64                   { return i.bridges.Observe(m) }
