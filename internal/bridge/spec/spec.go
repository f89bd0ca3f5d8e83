// Package spec reads bridges.toml: which bridges there are, what each sends and receives, and under
// which names. Only Load does I/O, so a file means the same on every node.
package spec

import (
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/kafka"
	"github.com/foxmq/foxmq/internal/bridge/mqttbridge"
	"github.com/foxmq/foxmq/internal/bridge/redis"
	"github.com/foxmq/foxmq/internal/bridge/sqlbridge"
	"github.com/foxmq/foxmq/internal/bridge/webhook"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/panics"
	"github.com/foxmq/foxmq/internal/util/unicode15"
)

// Plan is a bridge's configuration, validated and completed with defaults. It does not change, and
// goroutines may share it.
type Plan struct {
	Table
	Spec      command.BridgeSpec // the bridge as the cluster stores it
	Kind      string             // "kafka", "webhook", "mqtt", "redis" or "sql"
	Connector connector.Settings
	Traits    connector.Traits

	mu      sync.Mutex
	filters topic.Trie[int, struct{}] // maps each filter to its rule's index in Out; guarded by mu
}

// Table is one [[bridge]] table of bridges.toml. docs/reference/bridges.md explains the keys.
type Table struct {
	Name      string   `toml:"name"`
	Key       string   `toml:"key"`
	Events    []string `toml:"events"`
	EventsTo  string   `toml:"events-to"`
	BatchSize *int     `toml:"batch-size"`
	RetryMin  Delay    `toml:"retry-min"`
	RetryMax  Delay    `toml:"retry-max"`
	Limit     Size     `toml:"limit"`
	AtLimit   string   `toml:"at-limit"`
	Out       []Out    `toml:"out"`
	In        []In     `toml:"in"`

	Kafka   *kafka.Settings      `toml:"kafka"`
	Webhook *webhook.Settings    `toml:"webhook"`
	MQTT    *mqttbridge.Settings `toml:"mqtt"`
	Redis   *redis.Settings      `toml:"redis"`
	SQL     *sqlbridge.Settings  `toml:"sql"`
}

// MinLimit is the least limit, since the backlog is measured in history segments of 1 MiB.
const MinLimit = 4 << 20

// Values of Key and AtLimit.
const (
	ByTopic    = "topic"
	ByClient   = "client"
	DropOldest = "drop-oldest"
	Refuse     = "refuse"
)

// Out is a rule for messages that the bridge sends to the remote system.
type Out struct {
	Filter string `toml:"filter"`
	MaxAge Age    `toml:"max-age"` // older messages are skipped
	Mapping
}

// In is a rule for messages that the bridge receives from the remote system.
type In struct {
	From string `toml:"from"`
	Mapping
}

// Mapping says how a rule changes a message's topic, QoS and retain flag.
type Mapping struct {
	To  string `toml:"to"`
	QoS *int   `toml:"qos"` // replaces the QoS; if nil, the message keeps its QoS
	// MaxQoS caps the QoS. It and Retain serve remote systems that lack high QoS or retained
	// messages and do not announce that in CONNACK.
	MaxQoS *int  `toml:"max-qos"`
	Retain *bool `toml:"retain"` // false clears the flag

	template template
}

// bridge returns what the connector needs to know of the table.
func (p *Plan) bridge() connector.Bridge {
	b := connector.Bridge{Name: p.Name, Out: len(p.Out)+len(p.Events) > 0}
	b.Rules = unicode15.QuoteList(p.Events) + unicode15.Quote(p.EventsTo)
	for i := range p.Out {
		b.Rules += unicode15.Quote(p.Out[i].Filter) + unicode15.Quote(p.Out[i].To)
	}
	for i := range p.In {
		b.In = append(b.In, connector.From{Name: p.In[i].From, QoS: p.In[i].QoSOf(1)})
	}
	return b
}

// RulesHash returns the connector.Bridge.RulesHash of the bridge.
func (p *Plan) RulesHash() string { return p.bridge().RulesHash() }

// shortestAge returns the least max-age of the rules, or 0 if none has one.
func (p *Plan) shortestAge() (shortest time.Duration) {
	for i := range p.Out {
		if age := p.Out[i].MaxAge.Duration(); age > 0 && (shortest == 0 || age < shortest) {
			shortest = age
		}
	}
	return shortest
}

// NewestKey returns the bridge's key that needs the highest machine level, and that level. Below it,
// some nodes cannot read the key. The level is 0 if all can.
func (p *Plan) NewestKey() (key string, needs uint64) {
	switch {
	case p.SQL != nil:
		return "sql", level.SQLBridges
	case p.MQTT != nil && p.MQTT.QueueQoS0 != nil:
		return "queue-qos0", level.ImportedBridges
	case p.MQTT != nil && p.MQTT.NameCheck != nil:
		return "name-check", level.ImportedBridges
	case p.MQTT != nil && p.MQTT.Clean != "":
		return "clean", level.CleanBridges
	case p.shortestAge() > 0:
		return "max-age", level.RobotBridges
	case p.MQTT == nil:
	case p.MQTT.URLs != nil:
		return "urls", level.RobotBridges
	case p.MQTT.Will != nil:
		return "will", level.RobotBridges
	case p.MQTT.Birth != nil:
		return "birth", level.RobotBridges
	}
	return "", 0
}

// Match returns the first rule whose filter matches a topic, or nil.
func (p *Plan) Match(name string) *Out {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := len(p.Out)
	p.filters.Match(name, func(i int, _ struct{}) { first = min(first, i) })
	if first == len(p.Out) {
		return nil
	}
	return &p.Out[first]
}

// QoSOf returns the QoS at which a message is passed on.
func (m *Mapping) QoSOf(own byte) byte {
	switch {
	case m.QoS != nil:
		return byte(*m.QoS)
	case m.MaxQoS != nil:
		return min(own, byte(*m.MaxQoS))
	}
	return own
}

// RetainOf returns the retain flag with which a message is passed on.
func (m *Mapping) RetainOf(own bool) bool { return own && (m.Retain == nil || *m.Retain) }

// Delay is a time between two attempts, such as "500ms".
type Delay struct{ duration time.Duration }

// Duration returns the delay.
func (d Delay) Duration() time.Duration { return d.duration }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Delay) UnmarshalText(text []byte) (err error) {
	d.duration, err = config.ParseTime(string(text), 10*time.Millisecond, time.Hour)
	return err
}

// Age is a limit on how long a message may wait, such as "2s". The zero value sets none.
type Age struct{ duration time.Duration }

// Duration returns the limit, or 0.
func (a Age) Duration() time.Duration { return a.duration }

// UnmarshalText implements encoding.TextUnmarshaler.
func (a *Age) UnmarshalText(text []byte) (err error) {
	a.duration, err = config.ParseTime(string(text), 10*time.Millisecond, 365*24*time.Hour)
	return err
}

// Size is a limit on disk space, such as "1GiB".
type Size struct{ bytes int64 }

// Bytes returns the size.
func (s Size) Bytes() int64 { return s.bytes }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Size) UnmarshalText(text []byte) (err error) {
	s.bytes, err = config.ParseSize(string(text))
	switch {
	case err != nil:
		return err
	case s.bytes < MinLimit:
		return fmt.Errorf("want a size of at least %dMiB", MinLimit>>20)
	}
	return nil
}

// Owner has what a connector needs from the node that runs the bridge.
type Owner interface {
	connector.Note
	ReportProblem(subject string, cause error)
	ReportLoss(subject string, count uint64)
	ReportLostSession()
	ReportRollback(subject string)
	ReportPanic(caught *panics.Error, topic string)
	Warn(message, subject string)
	Failing() bool
	Level() uint64
}

// Load reads this node's secrets from dir, and fails if the node cannot or may not run the bridge.
// A caller that will not use the returned Dial may pass "" for the cluster's ID, and nil for owner.
func (p *Plan) Load(load connector.Loader, cluster, dir string, owner Owner) (connector.Dial, error) {
	allowed, err := p.checkServers(filepath.Join(dir, serversFile))
	if err != nil {
		return nil, err
	}

	b := p.bridge()
	b.Allowed = allowed
	b.MaxAge = p.shortestAge()
	b.Disjoint = p.checkReturn(p) == nil
	b.Cluster, b.Dir = cluster, dir
	if owner != nil {
		b.Note = owner
		b.Failing = owner.Failing()
		b.Level = owner.Level()
		b.OnProblem = owner.ReportProblem
		b.OnLoss = owner.ReportLoss
		b.OnLostSession = owner.ReportLostSession
		b.OnRollback = owner.ReportRollback
		b.OnPanic = owner.ReportPanic
		b.OnWarning = owner.Warn
	}
	dial, err := load(p.Connector, b)
	if err != nil {
		return nil, fmt.Errorf("%s.%w", p.Kind, err)
	}
	return dial, nil
}
