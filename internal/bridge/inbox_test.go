package bridge

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// cramped is a cluster of one machine with little room for retained messages.
type cramped struct {
	machine   *replica.Machine
	header    replica.Header
	delivered []string
	last      *replica.Message
}

func (c *cramped) Order(_ context.Context, _ fair.Key, commands ...replica.Command) (outcomes []replica.Outcome, _ error) {
	for _, cmd := range commands {
		var res replica.Result
		c.machine.Apply(1, 0, cmd.Append(c.header.Append(nil)), &res)
		c.header.Number++
		outcomes = append(outcomes, res.Outcome)
		for _, e := range res.Effects {
			c.delivered, c.last = append(c.delivered, e.Message.Topic), e.Message
		}
	}
	return outcomes, nil
}

func (c *cramped) Check(*replica.Message) error      { return nil }
func (c *cramped) Do(f func(*replica.Machine)) error { f(c.machine); return nil }
func (c *cramped) Ready() (bool, string)             { return true, "" }

func TestAMessageWithoutRoomStopsNoOther(t *testing.T) {
	for _, at := range []uint64{level.Shares - 1, level.Shares} {
		limits := replica.DefaultLimits
		limits.RetainedBytes = 64 << 10
		c := &cramped{machine: replica.New(1, limits), header: replica.Header{Incarnation: 1}}
		c.machine.Trust(func(*event.LevelPromise) bool { return true })
		spec := replica.BridgeSpec{Name: "b", Config: `bridge = [{ name = "b", in = [{ from = "#" }], mqtt.url = "mqtt://localhost" }]`}
		_, _ = c.Order(t.Context(), fair.Key{}, &replica.Rise{Level: at, Promises: []event.LevelPromise{{Level: at}}},
			&replica.SetBridges{Specs: []replica.BridgeSpec{spec}}, &replica.SteerBridge{Name: "b"})
		b := &Bridges{cfg: Config{Cluster: "c", Stream: c, Node: c, Losses: &loss.Ledger{}, Log: zap.NewNop()}}
		b.view.Store(c.machine.Bridges())
		b.runners.Store(new([]*runner))
		in := &inbox{owner: b.newRunner(b.state("b")).newOwner(b.state("b"), time.Now())}
		if in.Begin() != (at == level.Shares) {
			t.Fatalf("level %d: the inbox has the wrong mode", at)
		}
		take := func(messages ...string) {
			var batch []connector.Incoming
			for _, name := range messages {
				m := connector.Message{Topic: name, Payload: []byte("x"), Retain: true}
				m.Properties = mqtt.UserProperties(nil).Add(replica.IfProperty, "4711").Add("own", "kept")
				if strings.HasSuffix(name, "large") {
					m.Payload = make([]byte, limits.RetainedBytes)
				}
				batch = append(batch, connector.Incoming{Message: m, Stored: true})
			}
			if err := in.Take(t.Context(), batch); err != nil {
				t.Fatalf("level %d: %v", at, err)
			}
		}
		take("a", "large", "$large", "b", "$twice", "$twice")
		in.deadLetters.count = maxDeadLetters
		take("$late", "c", "a")
		got := slices.DeleteFunc(slices.Clone(c.delivered), func(name string) bool { return strings.HasPrefix(name, replica.RefusedPrefix) })
		if lost := b.cfg.Losses.Snapshot()[loss.RetainedFull].Count; fmt.Sprint(got) != "[a b c]" || len(c.delivered) != 4 || lost != 3 {
			t.Errorf("level %d: delivered %v and told of %d losses", at, c.delivered, lost)
		}
		if p := string(c.last.Properties); strings.Contains(p, replica.IfProperty) || !strings.Contains(p, "kept") {
			t.Errorf("level %d: a fetched message has the properties %q", at, p)
		}
	}
}
