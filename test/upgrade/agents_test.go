package upgrade

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/test/chaos/agents"
	"github.com/foxmq/foxmq/test/chaos/trial"
)

// startAgents starts clients that use conditions, claims and timers, if the release has these. The
// result ends them, and fails the test if they have seen a broken promise.
func startAgents(t *testing.T, s *trial.Trial, from release) (finish func()) {
	if from.level < level.Shares {
		return func() {}
	}

	group := &agents.Group{Root: "agents", Seed: *seed, Every: 200 * time.Millisecond}
	group.Dial = func(ctx context.Context, lot int) (net.Conn, error) {
		return (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", s.Nodes[lot%len(s.Nodes)].MQTT)
	}
	group.Start()
	t.Cleanup(func() { group.Stop() })

	return func() {
		if faults := group.Finish().Check(0, 0); len(faults) > 0 {
			t.Errorf("agents:\n%s", strings.Join(faults, "\n"))
		}
	}
}
