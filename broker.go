package foxmq

import (
	"strconv"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/replica/leaf"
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
