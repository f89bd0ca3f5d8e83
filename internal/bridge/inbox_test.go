package bridge

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/plan"
	"github.com/foxmq/foxmq/internal/bridge/side"
	"github.com/foxmq/foxmq/internal/fair"
	"github.com/foxmq/foxmq/internal/loss"
	"github.com/foxmq/foxmq/internal/replica"
)

// cramped is a cluster of one machine with room for one retained message.
type cramped struct {
	machine   *replica.Machine
	header    replica.Header
	delivered []string
}

func (c *cramped) Order(_ context.Context, _ fair.Key, commands ...replica.Command) (outcomes []replica.Outcome, _ error) {
	for _, cmd := range commands {
		var res replica.Result
		c.machine.Apply(1, 0, cmd.Append(c.header.Append(nil)), &res)
		c.header.Number++
		outcomes = append(outcomes, res.Outcome)
		for _, e := range res.Effects {
			c.delivered = append(c.delivered, e.Message.Topic)
		}
	}
	return outcomes, nil
}

func (c *cramped) Check(*replica.Message) error      { return nil }
func (c *cramped) Do(f func(*replica.Machine)) error { f(c.machine); return nil }
func (c *cramped) Ready() (bool, string)             { return true, "" }
