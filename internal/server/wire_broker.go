package foxmq

import (
	"path/filepath"
	"strconv"
	"time"

	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/bridge/builtin"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/history/receipt"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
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
		Stream:     i.stream(),
		Hurry:      i.node.Pool().Hurry,
		State:      i.node,
		Mesh:       i.mesh,
		Logins:     i.logins,
		Watch:      i.guard,
		Repeats:    &i.repeats,
		Log:        i.log.Named("mqtt::broker"),
		BanEnd:     i.node.BanEnd,
		Hooks:      i.server.hooks,
		Alone:      func() bool { return !i.gossip.HasPeers() },
		NamesUsers: func() bool { return i.node.Node().Level() >= level.UserNames },
		CaughtUp:   i.node.CaughtUp,
		Trust:      i.node.Trust,
		Node:       i.number,

		Level:        func() uint64 { return i.node.Node().Level() },
		ClusterIndex: i.node.ClusterIndex,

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
