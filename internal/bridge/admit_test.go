package bridge

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// starting is a node that is not ready, so that its runners wait.
type starting struct{ Node }

func (starting) Ready() (bool, string) { return false, "starting" }

// runBridges runs the bridges of a node that cannot submit. The function send makes the bridge "b"
// send the topics of a filter, and returns the result of Observe.
func runBridges(t *testing.T, cfg Config) (b *Bridges, send func(filter string) uint64) {
	c := &cramped{machine: replica.New(1, limit.Defaults), header: command.Header{Incarnation: 1}}
	c.machine.VerifyPromises(func(*event.LevelPromise) bool { return true })
	c.Order(t.Context(), fair.Key{},
		&command.Rise{Level: level.Highest, Promises: []event.LevelPromise{{Level: level.Highest}}})

	cfg.Cluster = "0123456789abcdef"
	cfg.Members = rpc.New(rpc.Config{})
	cfg.History = &history.Store{}
	cfg.Log = zap.NewNop()
	b = New(cfg)
	go b.Run(t.Context())
	t.Cleanup(b.Leave)

	return b, func(filter string) uint64 {
		text := "[[bridge]]\nname = 'b'\nwebhook.url = 'http://localhost'\nout = [{ filter = '" + filter + "' }]"
		plans, err := spec.Parse("bridges.toml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		c.Order(t.Context(), fair.Key{}, &command.SetBridges{Specs: []command.BridgeSpec{plans[0].Spec}})
		defer time.Sleep(time.Second)
		return b.Observe(c.machine)
	}
}

// expectRefused checks which of the topics "x" and "y" is refused.
func expectRefused(t *testing.T, b *Bridges, refused string) {
	t.Helper()
	for _, topic := range []string{"x", "y"} {
		code, order := b.Admit(&command.Message{Topic: topic})
		if order == (topic == refused) || !order && code != mqtt.QuotaExceeded {
			t.Errorf("%s: ordered %t, with code %v", topic, order, code)
		}
	}
}

func TestFollowerRefusesWhatMembersDoAndRunsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reported := ""
		b, send := runBridges(t, Config{MembersRefuse: func(name string) bool { return name == reported }})
		if held := send("x"); held != 0 || len(b.Status()) > 0 {
			t.Errorf("it keeps a backlog from %d, and runs %v", held, b.Status())
		}

		expectRefused(t, b, "")
		reported = "b"
		expectRefused(t, b, "x")
		send("y")
		expectRefused(t, b, "y")

		mark := mqtt.UserProperties(nil).Add(connector.ViaMark, b.cfg.Cluster)
		if code, order := b.Admit(&command.Message{Topic: "x", Properties: mark}); order || code != mqtt.Success {
			t.Errorf("a message that has looped: ordered %t, with code %v", order, code)
		}
	})
}

func TestMemberNamesTheBridgesThatItRefusesFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var changed atomic.Bool
		b, send := runBridges(t, Config{Node: starting{}, RefusingChanged: func() { changed.Store(true) }})
		if send("x") == 0 {
			t.Error("it keeps no backlog")
		}

		(*b.runners.Load())[0].refusing.Store(true)
		expectRefused(t, b, "x")
		if !slices.Equal(b.Refusing(), []string{"b"}) {
			t.Errorf("refusing: %v", b.Refusing())
		}

		changed.Store(false)
		send("y")
		if b.Refusing() != nil || !changed.Load() {
			t.Errorf("after a change, refusing %v; told: %t", b.Refusing(), changed.Load())
		}
	})
}
