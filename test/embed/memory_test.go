package embed

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/util/memory"
	"github.com/foxmq/foxmq/test/kit"
)

// filledNode is a node of 1,000 MiB whose use of memory the test sets.
type filledNode struct {
	*foxmq.Server
	t              *testing.T
	percent, reads atomic.Int64
}

func (*filledNode) Collect()    {}
func (*filledNode) Leave(int64) {}

// Read reports stacks, since they count at once and without headroom.
func (n *filledNode) Read() memory.Reading {
	n.reads.Add(1)
	return memory.Reading{Stacks: n.percent.Load() * 10 << 20}
}

const directAndClaims = `default = "allow"
[permissions."*"]
topic = [{filter = "$to/#", allowed = ["publish"]}, {filter = "$foxmq/claim/#", allowed = ["subscribe"]}]
`

func startFilled(t *testing.T, level uint64) *filledNode {
	dir := t.TempDir()
	kit.Must(t, os.WriteFile(filepath.Join(dir, "permissions.toml"), []byte(directAndClaims), 0o600))
	server, err := foxmq.New(foxmq.Options{Dir: dir, MaxMemory: 1000 << 20, AllowAnonymousLogin: true})
	kit.Must(t, err)
	n := &filledNode{Server: server, t: t}

	machine := platform.From(t.Context())
	machine.Heap = n
	machine.Level = level
	ended := make(chan error)
	go func() { ended <- server.Run(platform.With(t.Context(), machine)) }()
	t.Cleanup(func() { kit.Must(t, <-ended) })

	kit.Must(t, server.Ready(kit.Context(t)))
	return n
}

// fill sets the use, to which the node adds 3 % for its program, and waits until it has noticed.
func (n *filledNode) fill(percent int64) {
	n.percent.Store(percent)
	reads := n.reads.Load()
	kit.Await(n.t, "a measurement", func() bool { return n.reads.Load() > reads+1 })
}

func (n *filledNode) connect(o client.Options) error {
	c, err := client.Dial(kit.Context(n.t), n.Addr("mqtt").String(), o)
	if err == nil {
		n.t.Cleanup(c.Close)
	}
	return err
}

func lacksQuota(err error) bool {
	refusal, ok := errors.AsType[*client.RefusedError](err)
	return ok && refusal.Code == mqtt.QuotaExceeded
}

func TestANodeThatIsShortOfMemoryRefusesOnlyGrowth(t *testing.T) {
	for _, level := range []uint64{7, 8} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			n := startFilled(t, level)
			ctx := kit.Context(t)
			addr := n.Addr("mqtt").String()
			session := client.Options{ClientID: "device", Resume: true, SessionExpiry: 3600, KeepAlive: 600}
			device := kit.Dial(t, addr, session)
			for _, filter := range []string{"stored", "$queue/q/jobs", "$foxmq/claim/old"} {
				kit.Subscribe(t, device, filter, 1)
			}
			kit.Publish(t, device, "old", "1", 1, true)

			n.fill(90)
			c := kit.Dial(t, addr, client.Options{KeepAlive: 600})
			will := &mqtt.Will{Topic: "w", Payload: make([]byte, 9000)}
			one := []byte("1")
			for what, err := range map[string]error{
				"a session":             n.connect(client.Options{ClientID: "new", SessionExpiry: 1}),
				"a large will":          n.connect(client.Options{Will: will}),
				"a stored subscription": device.Subscribe(ctx, "new", 1),
				"a shared subscription": c.Subscribe(ctx, "$share/g/new", 1),
				"a queue":               c.Subscribe(ctx, "$queue/new/new", 1),
				"a claim":               c.Subscribe(ctx, "$foxmq/claim/new", 1),
				"a retained message":    c.Publish(ctx, "new", one, 1, true),
				"a longer one":          c.Publish(ctx, "old", []byte("22"), 1, true),
				"a delivery":            c.Publish(ctx, "stored", one, 2, false),
				"a job":                 c.Publish(ctx, "jobs", one, 1, false),
				"a direct message":      c.Publish(ctx, "$to/device", one, 1, false),
			} {
				if !lacksQuota(err) {
					t.Errorf("%s: %v", what, err)
				}
			}

			old := kit.Dial(t, addr, client.Options{Version: mqtt.V311, ClientID: "old"})
			kit.Publish(t, old, "new", "dropped", 0, true)
			kit.Publish(t, old, "live", "1", 1, false)
			if old.Publish(ctx, "new", one, 1, true) == nil {
				t.Error("a refused message of MQTT 3.1.1 is acknowledged")
			}

			kit.Subscribe(t, c, "live", 1)
			kit.Subscribe(t, c, "$queue/q", 1)
			kit.Publish(t, c, "live", "1", 1, false)
			kit.Publish(t, c, "old", "2", 1, true)
			kit.Publish(t, c, "old", "", 1, true)
			kit.Subscribe(t, device, "$foxmq/claim/old", 1)
			kit.Subscribe(t, kit.Dial(t, addr, session), "stored", 1)

			n.fill(70)
			kit.Publish(t, c, "new", "1", 1, true)
		})
	}
}

func TestTheSmallestNodeStarts(t *testing.T) {
	foxmqtest.Start(t, 1, func(o *foxmq.Options) { o.MaxMemory = memory.Least })
}

func TestExceptionsFromTheShortageOfMemoryAreBounded(t *testing.T) {
	t.Parallel()
	n := startFilled(t, 7)
	ctx := kit.Context(t)
	program, err := n.Client("program")
	kit.Must(t, err)
	defer program.Close()
	retain := func(topic, payload string) error {
		_, err := program.Publish(ctx, foxmq.Message{Topic: topic, Payload: []byte(payload), Retain: true})
		return err
	}

	n.fill(90)
	kit.Must(t, retain("first", "1"))
	var many mqtt.Subscribe
	for i := range 5000 {
		many.Subscriptions = append(many.Subscriptions, mqtt.Subscription{Filter: fmt.Sprint("a/b/", i)})
	}
	if err := kit.Dial(t, n.Addr("mqtt").String(), client.Options{}).SubscribeTo(ctx, &many); !lacksQuota(err) {
		t.Errorf("many local subscriptions: %v", err)
	}
	if err := n.connect(client.Options{}); !lacksQuota(err) {
		t.Errorf("a connection after them: %v", err)
	}

	n.fill(100)
	if retain("second", "1") == nil {
		t.Error("the program may store more although the memory is exhausted")
	}
	kit.Must(t, retain("first", ""))
}
