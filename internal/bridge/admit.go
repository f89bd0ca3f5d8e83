package bridge

import (
	"slices"
	"strconv"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Admit reports whether a client's message may be ordered: not if it loops or a backlog is full.
// code is the client's reason code.
func (b *Bridges) Admit(m *command.Message) (code mqtt.ReasonCode, order bool) {
	if len(b.view.Load().All) == 0 {
		return mqtt.Success, true
	}
	switch via := connector.Route(m.Properties, connector.ViaMark); {
	case slices.Contains(via, b.cfg.Cluster):
		// The message came from this cluster and has looped back: acknowledge and drop it.
		return mqtt.Success, false
	case len(via) >= connector.MaxRoute: // too many hops; the sending bridge stores it as a dead letter
		return mqtt.NotAuthorized, false
	case b.refuses(m.Topic, ""):
		return mqtt.QuotaExceeded, false
	}
	return mqtt.Success, true
}

// Greet returns the CONNACK properties that tell another cluster's bridge this cluster's ID. That
// bridge adds the ID to the messages that it receives from here, to prevent loops. It also learns
// of the last restore, which may have taken messages that this cluster had acknowledged.
func (b *Bridges) Greet(clientID string) mqtt.UserProperties {
	if connector.ClusterOf(clientID) == "" {
		return nil
	}

	properties := mqtt.UserProperties(nil).Add(connector.ClusterProperty, b.cfg.Cluster)
	if noted := b.restored.Load(); noted != 0 {
		properties = properties.Add(connector.RestoreProperty, strconv.FormatInt(noted, 10))
	}
	return properties
}

// gate keeps publishers from a bridge's topics while its backlog is at the limit.
type gate struct {
	spec   command.BridgeSpec
	plan   *spec.Plan // nil if this node cannot read the configuration
	closed func() bool
}

// refuses reports whether a bridge that sends the topic is refusing publishers. The bridge with the
// name except does not count.
func (b *Bridges) refuses(topic, except string) bool {
	return slices.ContainsFunc(*b.gates.Load(), func(g *gate) bool {
		return g.closed() && g.spec.Name != except && g.plan != nil && g.plan.Match(topic) != nil
	})
}

// Refusing returns the sorted names of the bridges whose topics this node refuses. It does
// not wait.
func (b *Bridges) Refusing() (names []string) {
	for _, g := range *b.gates.Load() {
		if g.closed() {
			names = append(names, g.spec.Name)
		}
	}
	return names
}

// gate returns a member's gate, which follows its own backlog.
func (r *runner) gate() *gate { return &gate{r.spec, r.plan, r.refusing.Load} }

// reportedGate returns a follower's gate, which follows the members' reports.
func (b *Bridges) reportedGate(s bridges.Bridge) *gate {
	same := func(g *gate) bool { return g.spec.Name == s.Name && g.spec.Config == s.Config }
	if g := container.Find(*b.gates.Load(), same); g != nil {
		return g
	}

	plan, _ := spec.Of(&s.BridgeSpec) // the members report a bad configuration
	return &gate{s.BridgeSpec, plan, func() bool { return b.cfg.MembersRefuse(s.Name) }}
}
