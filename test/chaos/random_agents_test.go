package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/test/chaos/agents"
	"github.com/foxmq/foxmq/test/chaos/trial"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// startAgents starts the agents of a round, with tellers and owners. All nodes must be ready.
func startAgents(t *testing.T, s *trial.Trial, round int) *agents.Group {
	t.Helper()
	program := cluster.Binary(t)
	operate := func(lot int, timeout time.Duration, args ...string) (string, error) {
		args = append(args, "--admin-addr", s.Nodes[lot%len(s.Nodes)].Admin, "--timeout", timeout.String())
		out, err := exec.Command(program, args...).Output()
		if failed, ok := errors.AsType[*exec.ExitError](err); ok {
			err = fmt.Errorf("foxmq %v: %w: %s", args, err, failed.Stderr)
		}
		return strings.TrimSpace(string(out)), err
	}

	group := &agents.Group{
		Root:        fmt.Sprintf("round%d-agents", round),
		Seed:        seed() + uint64(round)<<32,
		Every:       200 * time.Millisecond,
		Owners:      true,
		SkipEarlier: true,
	}
	group.Dial = func(ctx context.Context, lot int) (net.Conn, error) {
		return (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", s.Nodes[lot%len(s.Nodes)].MQTT)
	}
	group.Dismiss = func(clientID string, lot int) {
		_, _ = operate(lot, time.Second, "disconnect", clientID) // the node may be down
	}
	group.SetQuota = func(user string, retained, lot int) error {
		_, err := operate(lot, 5*time.Second, "quota", "set", user, "--retained", fmt.Sprint(retained))
		return err
	}

	member, teller := s.Present()[0], group.Teller()
	secret, err := operate(member, kit.Patience, "user", "add", "--cluster", "--generate-secret", teller)
	kit.Must(t, err)
	_, err = operate(member, kit.Patience, "user", "permit", "--cluster", teller, "publish #", "subscribe #")
	kit.Must(t, err)
	group.TellerPassword = secret

	group.Start()
	t.Cleanup(func() { group.Stop() })
	return group
}

// judgeAgents fails the test if the agents' history shows a broken promise, and then saves the
// history in dir.
func judgeAgents(t *testing.T, h *agents.History, dir string) {
	t.Helper()
	faults, kinds := h.Check(0, 0), map[string]int{}
	for _, ops := range h.Ops {
		for _, op := range ops {
			kinds[op.Kind]++
		}
	}
	t.Logf("the agents have done %v, and seen %d messages; put to the test: %v", kinds, len(h.Seen), h.Counts)

	for _, what := range agents.Certain {
		if h.Counts[what] == 0 && *chaosMinutes >= 1 {
			faults = append(faults, "there were no "+what)
		}
	}
	if len(faults) > 0 {
		t.Errorf("agents:\n%s", strings.Join(faults, "\n"))
		text, err := json.Marshal(h)
		if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "agents.json"), text, 0o600)); err != nil {
			t.Error(err)
		}
	}
}
