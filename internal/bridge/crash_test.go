package bridge

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/panics"
)

// loneNode is a node that orders each command at once.
type loneNode struct {
	Stream
	mu      sync.Mutex
	machine *replica.Machine
	history *history.Store
}

func (*loneNode) Ready() (bool, string) { return true, "" }

func (n *loneNode) Do(f func(*replica.Machine)) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	f(n.machine)
	return nil
}

func (n *loneNode) Order(ctx context.Context, _ fair.Key, all ...command.Command) (outcomes []effect.Outcome, _ error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	for _, cmd := range all {
		var res effect.Result
		n.machine.Apply(1, 0, cmd.Append(command.Header{Incarnation: 1, Number: n.machine.Index()}.Append(nil)), &res)
		n.history.Append(n.machine, &res)
		outcomes = append(outcomes, res.Outcome)
	}
	return outcomes, nil
}

// newLoneBridges returns the bridges of a loneNode.
func newLoneBridges(t *testing.T, log *zap.Logger, load connector.Loader) (*Bridges, *loneNode) {
	t.Helper()
	node := &loneNode{machine: replica.New(1, limit.Defaults)}
	node.machine.VerifyPromises(func(*event.LevelPromise) bool { return true })

	members := rpc.New(rpc.Config{Numbers: func() []int { return []int{0} }})
	b := New(Config{
		Stream: node, Node: node, Members: members, Losses: &loss.Ledger{}, Log: log,
		SecretsDir: t.TempDir(), Loader: load,
	})
	node.history = history.Open(history.Config{Dir: t.TempDir(), Held: b.Observe})
	b.cfg.History = node.history
	node.history.Resume(node.machine)

	rise := &command.Rise{Level: level.RobotBridges, Promises: []event.LevelPromise{{Level: level.RobotBridges}}}
	_, _ = node.Order(t.Context(), fair.Key{}, rise)
	return b, node
}

// buggyRemote is a connector that panics at the topic "odd" until it is mended.
type buggyRemote struct {
	connector.Conn
	mu     sync.Mutex
	mended bool
	got    []string
}

func (*buggyRemote) Committed() connector.RecordID { return connector.RecordID{} }
func (*buggyRemote) Close()                        {}

func (r *buggyRemote) Send(_ context.Context, records []connector.Record, _ connector.RecordID) ([]error, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.mended && slices.ContainsFunc(records, func(r connector.Record) bool { return r.Topic == "odd" }) {
		panic("a bug")
	}

	for i := range records {
		r.got = append(r.got, records[i].Topic)
	}
	return make([]error, len(records)), nil
}

func (r *buggyRemote) expect(t *testing.T, want ...string) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.got, want) {
		t.Errorf("the remote system has %q, want %q", r.got, want)
	}
}

func TestAPanicRestartsOnlyItsBridge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		remotes := map[string]*buggyRemote{"buggy": {}, "sound": {mended: true}}
		core, logs := observer.New(zap.ErrorLevel)
		load := func(_ connector.Settings, b connector.Bridge) (connector.Dial, error) {
			conn := remotes[b.Name]
			return func(context.Context, connector.Lease) (connector.Conn, error) { return conn, nil }, nil
		}
		b, node := newLoneBridges(t, zap.New(core), load)

		set := &command.SetBridges{}
		for _, name := range []string{"buggy", "sound"} {
			config := `bridge = [{ name = "` + name + `", out = [{ filter = "#" }], webhook.url = "http://localhost" }]`
			spec := command.BridgeSpec{Name: name, Sends: true, Filters: []string{"#"}, Config: config}
			set.Specs = append(set.Specs, spec)
		}
		_, _ = node.Order(t.Context(), fair.Key{}, set, &command.Connect{Connection: 1, ClientID: "c"})
		for _, topic := range []string{"before", "odd", "after"} {
			publish := &command.Publish{Connection: 1, Message: command.Message{Topic: topic}}
			_, _ = node.Order(t.Context(), fair.Key{}, publish)
		}

		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() { b.Run(t.Context()) })
		time.Sleep(5 * time.Minute)

		remotes["sound"].expect(t, "before", "odd", "after")
		remotes["buggy"].expect(t, "before")
		if all := b.Status(); !strings.Contains(all[0].Problem, "panic at crash_test.go") || all[1].Problem != "" {
			t.Errorf("the problems are %q and %q", all[0].Problem, all[1].Problem)
		}

		if logs.Len() < 3 || logs.Len() > 15 {
			t.Fatalf("%d restarts in five minutes", logs.Len())
		}
		last := logs.All()[logs.Len()-1].ContextMap()
		stack, _ := last["stack"].(string)
		if last["bridge"] != "buggy" || last["topic"] != "odd" || !strings.Contains(stack, "buggyRemote") {
			t.Errorf("the log has %v", last)
		}

		remotes["buggy"].mu.Lock()
		remotes["buggy"].mended = true
		remotes["buggy"].mu.Unlock()
		time.Sleep(lossShown + time.Minute)

		remotes["buggy"].expect(t, "before", "odd", "after")
		if s := b.Status()[0]; !s.Running || s.Problem != "" {
			t.Errorf("afterwards the status is %+v", s)
		}
	})
}

func TestAPanicInTheHistoryIsNoBridgesOwn(t *testing.T) {
	var store *history.Store
	if caught := panics.Catch(func() { store.Ranges() }); !inSharedState(caught.Stack) {
		t.Errorf("the node would go on after this panic:\n%s", caught.Stack)
	}
}
