package bridge

import (
	"context"
	"fmt"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// stalling is a node whose last stall has ended a minute ago, unless it is stalled.
type stalling struct {
	stalled bool
	passed  []string

	stream    Stream
	overtaken []string // would be withheld if a stall came while they are ordered
}

func (s *stalling) PassOn(_ string, m command.Message)   { s.passed = append(s.passed, m.Topic) }
func (s *stalling) StalledWithin(ago time.Duration) bool { return s.stalled || ago > time.Minute }

func (s *stalling) OrderImports(
	ctx context.Context, from fair.Key, overtaken func(command.Command) bool, imports ...command.Command,
) ([]effect.Outcome, error) {
	s.stalled = true
	for _, cmd := range imports {
		if overtaken(cmd) {
			s.overtaken = append(s.overtaken, cmd.(*command.Import).Message.Topic)
		}
	}
	s.stalled = false
	return s.stream.Order(ctx, from, imports...)
}

func TestQoS0IsPassedOnDuringAStallAndNeverComesLater(t *testing.T) {
	c := &cramped{machine: replica.New(1, limit.Defaults), header: command.Header{Incarnation: 1}}
	c.machine.VerifyPromises(func(*event.LevelPromise) bool { return true })
	rise := &command.Rise{Level: level.Shares, Promises: []event.LevelPromise{{Level: level.Shares}}}
	spec := command.BridgeSpec{
		Name: "b", Config: `bridge = [{ name = "b", in = [{ from = "#" }], mqtt.url = "mqtt://localhost" }]`,
	}
	_, _ = c.Order(t.Context(), fair.Key{}, rise,
		&command.SetBridges{Specs: []command.BridgeSpec{spec}}, &command.SteerBridge{Name: "b"})

	node := &stalling{stream: c}
	b := &Bridges{cfg: Config{Cluster: "c", Stream: c, Node: c, Losses: &loss.Ledger{}, Log: zap.NewNop()}}
	b.cfg.Passer = node
	b.view.Store(c.machine.Bridges())
	b.gates.Store(new([]*gate))
	in := &inbox{owner: b.newRunner(b.state("b")).newOwner(b.state("b"), time.Now())}

	message := func(name string, qos byte, retain bool, age time.Duration) connector.Incoming {
		m := connector.Message{Topic: name, Payload: []byte("x"), QoS: qos, Retain: retain}
		return connector.Incoming{Message: m, Received: time.Now().Add(-age)}
	}
	batch := []connector.Incoming{
		message("plain", 0, false, time.Hour), message("qos1", 1, false, time.Hour),
		message("kept", 0, true, time.Hour),
	}

	in.PassOn(new(message("before", 0, false, 0)))
	node.stalled = true
	in.PassOn(new(message("$invalid", 0, false, 0)))
	for i := range batch {
		in.PassOn(&batch[i])
	}

	node.stalled = false
	batch = append(batch, message("overtaken", 0, false, 30*time.Second)) // as if only space had been short
	if err := in.Take(t.Context(), append(batch, message("after", 0, false, 0))); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(node.passed, c.delivered, node.overtaken); got != "[plain] [qos1 kept after] [after]" {
		t.Errorf("passed on, ordered, and open to being overtaken: %s", got)
	}
}
