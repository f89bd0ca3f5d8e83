package server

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
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
)

// newBroker creates the broker. The node must exist.
func (i *Instance) newBroker() (*broker.Broker, error) {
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
func (i *Instance) brokerConfig() broker.Config {
	c := broker.Config{Fixed: i.config.Broker, Limits: i.config.Settings.BrokerLimits()}
	c.Log = i.log.Named("mqtt::broker")

	c.Stream = i.stream()
	c.Hurry = i.node.Pool().Hurry
	c.State = i.node
	c.BanEnd = i.node.BanEnd
	c.CaughtUp = i.node.CaughtUp
	c.Trust = i.node.Trust
	c.ClusterIndex = i.node.ClusterIndex
	c.Node = i.Number
	c.Level = func() uint64 { return i.node.Node().Level() }
	c.NamesUsers = func() bool { return i.node.Node().Level() >= level.UserNames }
	c.Alone = func() bool { return !i.gossip.HasPeers() }

	c.Expiry = i.server.expiry
	c.Logins = i.logins
	c.Watch = i.guard
	c.Repeats = &i.repeats
	c.Admits = i.node.Admits
	c.Refusal = i.refusal
	c.Redirect = i.server.offloader.Redirect

	if c.StallDispatchLocal {
		c.EarlyAccess = i.earlyAccess
		c.DecidedByFiles = i.logins.DecidedByFiles
		c.Keep = i.node.Pool().Keep
	}

	c.Mesh = i.mesh
	c.System = i.systemValues
	c.Tracer = i.tracer
	c.Receipts = i.receiptIssuer()
	c.History = i.history

	// The bridges are created after the broker.
	c.Admit = func(m *command.Message) (mqtt.ReasonCode, bool) { return i.bridges.Admit(m) }
	c.Greet = func(clientID string) mqtt.UserProperties { return i.bridges.Greet(clientID) }
	c.BridgeSkips = func(name, topic string) bool { return i.bridges.Skips(name, topic) }
	c.CountSkipped = func(topic string) { i.bridges.CountSkipped(topic) }
	return c
}

// systemValues returns the values of the $SYS topics that the broker does not count itself.
func (i *Instance) systemValues() []broker.SystemValue {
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
func (i *Instance) receiptIssuer() *receipt.Issuer {
	if !i.history.Keeps() {
		return nil
	}
	return receipt.NewIssuer(i.node, i.history)
}

// newBridges returns the bridges. Node, broker and history must exist.
func (i *Instance) newBridges(started time.Time) *bridge.Bridges {
	c := bridge.Config{
		Cluster:     i.id.Founding.ClusterID(),
		SecretsDir:  i.secretsDir(),
		NodeTimeout: i.config.Node.NodeTimeout,
		Topics:      i.config.Topics,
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
	if i.config.Broker.StallDispatchPass {
		c.Passer = i.broker
	}
	if i.config.SyncInterval > 0 {
		c.Sync = i.store.SyncWritten
	}
	return bridge.New(c)
}

func (i *Instance) secretsDir() string { return filepath.Join(i.config.Dir, spec.SecretsDir) }
