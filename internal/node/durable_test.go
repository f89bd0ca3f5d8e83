package node_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/store/faultfs"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// durable is a cluster whose nodes have disks, so a stopped node can start again.
type durable struct {
	*cluster
	dir     string
	configs []node.Config
	stores  []*store.Store
	errs    []error       // those with which restartStopped has found members ended
	past    string        // where the data were of members that are booted without; "": only what was set aside tells
	keep    int64         // bytes of old segments; 0: the default, negative: none
	logs    []*faultfs.FS // what the logs are kept on; nil: the machine's own files
	outages []int         // by member: how often it has lost power

	durability store.Durability     // of the logs
	flight     int                  // how many messages each publisher has under way
	syncing    []context.CancelFunc // by member: ends the store's background work; nil: there is none
	used       func(member int)     // see store.Config.Used
}

func newDurable(t testing.TB, n int) *durable {
	t.Helper()
	d := &durable{
		dir:     t.TempDir(),
		stores:  make([]*store.Store, n),
		outages: make([]int, n),
		syncing: make([]context.CancelFunc, n),
		flight:  100,
	}
	d.cluster = newCluster(t, n, func(_ int, cfg *node.Config) {
		if !long {
			// Signatures are most of a test's cost, so make few events that no round needs.
			cfg.Policy.MinInterval = int64(20 * time.Millisecond)
			cfg.Policy.MaxInterval = cfg.Policy.MinInterval
		}
		d.configs = append(d.configs, *cfg)
		cfg.Disk = &hollow{} // boot replaces this node before it runs
	})
	d.latency = 15 * time.Millisecond
	t.Cleanup(func() {
		for i := range d.stores {
			d.halt(i)
		}
	})
	return d
}

func (d *durable) path(i int) string { return filepath.Join(d.dir, fmt.Sprint(i)) }

// boot starts members from what their disks hold.
func (d *durable) boot(members ...int) {
	d.t.Helper()
	for _, i := range members {
		disk := store.Config{
			Dir:           d.path(i),
			KeepBytes:     d.keep,
			Replicated:    true,
			StopOnDamage:  len(d.members) > 3,
			ScrubInterval: time.Millisecond,
			Level:         level.Highest,
			Durability:    d.durability,
			Boot:          fmt.Sprint("boot ", d.outages[i]),
		}
		if d.logs != nil {
			disk.FS, disk.ScrubInterval = d.logs[i], 0
		}
		if d.used != nil {
			disk.Used = func() { d.used(i) }
		}
		s, err := store.Open(disk)
		if err != nil {
			d.t.Fatalf("node %d: %v", i, err)
		}
		cfg := d.configs[i]
		cfg.Disk, cfg.Past = s, cmp.Or(s.Recovered().Lost, d.past)
		m := d.members[i]
		if m.node, err = node.New(cfg); err != nil {
			d.t.Fatal(err)
		}
		m.seen = newRecord()
		d.stores[i] = s
		if d.logs != nil {
			d.syncing[i] = runStore(s)
			d.showLog(i)
		}
		d.start(i)
	}
}

// runStore has a store sync its log in the background, until the returned function is called.
func runStore(s *store.Store) (end context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(ctx) }) // it returns nil unless it finds damage, and it does not look for any
	return func() { cancel(); running.Wait() }
}

// halt stops a member as a kill would: nothing is written at the end. It returns the error with
// which the node ended.
func (d *durable) halt(i int) error {
	if d.stores[i] == nil {
		return nil
	}
	err := d.end(i)
	if end := d.syncing[i]; end != nil {
		end()
		d.syncing[i] = nil
	}
	if err := d.stores[i].Close(); err != nil && !errors.Is(err, faultfs.ErrPower) {
		d.t.Errorf("close the disk of node %d: %v", i, err)
	}
	d.stores[i] = nil
	return err
}

// end stops a member and cuts it off.
func (d *durable) end(i int) error {
	m := d.members[i]
	if m.stop == nil {
		return nil
	}
	for j := range d.members {
		if j != i && d.members[j].stop != nil {
			d.disconnect(i, j)
		}
	}
	err := m.stop()
	m.stop = nil
	return err
}

// load submits that many messages, some of them retained, at each of the members at once.
func (d *durable) load(from, count int, members ...int) {
	d.t.Helper()
	var all sync.WaitGroup
	for _, i := range members {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			connection := uint64(from + 1)
			commands := []command.Command{&command.Connect{
				Connection: connection, ClientID: fmt.Sprintf("c%d", i), Expiry: 3600,
			}}
			for k := range count {
				commands = append(commands, &command.Publish{Connection: connection, Message: command.Message{
					Topic: fmt.Sprintf("%d/%d", i, k%50), Payload: fmt.Append(nil, from+k), Retain: k%3 == 0,
				}})
			}
			for _, cmd := range commands {
				if err := d.members[i].node.Pool().Submit(ctx, fair.Key{}, cmd, effect.Token{}); err != nil {
					d.t.Errorf("submit at node %d: %v", i, err)
					return
				}
			}
		})
	}
	all.Wait()
	for _, i := range members {
		eventually(d.t, "all is applied", func() bool { return d.members[i].node.Status().PoolCount == 0 })
	}
}

// agree waits until the members have the same stream hash, at the index or beyond, and the same
// retained messages.
func (d *durable) agree(index uint64, members ...int) node.Mark {
	d.t.Helper()
	mark := func(i int) node.Mark { return d.members[i].node.Status().Stream }
	for _, i := range members {
		eventually(d.t, fmt.Sprintf("node %d comes to the mark of node %d", i, members[0]), func() bool {
			return mark(i).Index >= index && mark(i) == mark(members[0])
		})
	}
	for _, i := range members[1:] { // what was under way may come between the two looks
		eventually(d.t, fmt.Sprintf("nodes %d and %d retain the same", members[0], i), func() bool {
			return d.retained(members[0]) == d.retained(i)
		})
	}
	return mark(members[0])
}

func (d *durable) retained(i int) string {
	d.t.Helper()
	var text strings.Builder
	err := d.members[i].node.Do(func(m *replica.Machine) {
		m.Retained("#", "", func(r replica.Retained) bool {
			fmt.Fprintf(&text, "%s=%s@%d ", r.Message.Topic, r.Message.Payload, r.Index)
			return true
		})
	})
	if err != nil {
		d.t.Fatal(err)
	}
	return text.String()
}

// awaitCheckpoint waits until each of the members has a further checkpoint on its disk.
func (d *durable) awaitCheckpoint(members ...int) {
	d.t.Helper()
	before := map[int]uint64{}
	for _, i := range members {
		before[i] = d.stores[i].Stats().Checkpoints
	}

	for _, i := range members {
		eventually(d.t, "a checkpoint", func() bool {
			d.load(1<<20+int(d.members[i].node.Status().Index), 20, i)
			return d.stores[i].Stats().Checkpoints > before[i]
		})
	}
}

// TestAllRestart: after all have stopped at once, they go on where they were.
func TestAllRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 4)
		d.boot(0, 1, 2, 3)
		for round := range 3 {
			d.load(1000*round, 300, 0, 1, 2, 3)
			before := d.agree(0, 0, 1, 2, 3)
			for i := range 4 {
				if err := d.halt(i); err != nil {
					t.Fatalf("node %d: %v", i, err)
				}
			}
			d.boot(0, 1, 2, 3)
			if after := d.agree(before.Index, 0, 1, 2, 3); after.Index == before.Index && after != before {
				t.Fatalf("at index %d the hash is %s, it was %s", after.Index, after.Hash, before.Hash)
			}
		}
	})
}

// TestOneRestartsAlone: a node without peers has all its data after a restart.
func TestOneRestartsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 1)
		d.boot(0)
		d.load(0, 500, 0)
		d.awaitCheckpoint(0)
		d.load(1000, 100, 0)
		before, retained := d.agree(0, 0), d.retained(0)
		if err := d.halt(0); err != nil {
			t.Fatal(err)
		}
		d.boot(0)
		eventually(t, "it is active", func() bool { return d.members[0].node.Status().State == "active" })
		if d.retained(0) != retained || d.agree(before.Index, 0).Index < before.Index {
			t.Errorf("it retains %s, it was %s", d.retained(0), retained)
		}
		d.load(5000, 100, 0)
	})
}

// TestARestartEndsOldConnectionsUnasked: the connections that a crash left in the state end although
// nothing else is submitted, so that wills are sent and sessions expire on time.
func TestARestartEndsOldConnectionsUnasked(t *testing.T) {
	for _, members := range [][]int{{0}, {0, 1, 2, 3}} {
		synctest.Test(t, func(t *testing.T) {
			d := newDurable(t, len(members))
			connections := func() int { return d.members[0].node.Status().Machine.Connections }
			d.boot(members...)
			d.load(0, 1, 0)
			eventually(t, "the client is connected", func() bool { return connections() == 1 })

			if err := d.halt(0); err != nil {
				t.Fatal(err)
			}
			d.boot(0)
			eventually(t, "it is active", func() bool { return d.members[0].node.Status().State == "active" })

			time.Sleep(time.Second)
			if left := connections(); left != 0 {
				t.Errorf("of %d members: %d connections are left", len(members), left)
			}
		})
	}
}

// TestWipedNodeFetches: a node whose disk was lost fetches a checkpoint from the others, who do not
// hold the events from the beginning any more, and takes part again.
func TestWipedNodeFetches(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 4)
		d.keep = -1
		d.boot(0, 1, 2, 3)
		eventually(t, "the first events are ancient", func() bool {
			d.load(1000*int(d.members[0].node.Status().Round), 50, 0, 1, 2, 3)
			return d.members[0].node.Status().Round > 2*consensus.DefaultRoundsKept
		})
		d.awaitCheckpoint(0, 1, 2, 3)
		d.agree(0, 0, 1, 2, 3)
		for i := range 4 {
			if err := d.halt(i); err != nil {
				t.Fatal(err)
			}
		}
		dir, err := store.SetAside(d.path(3), "wiped")
		if err != nil || dir == d.path(3) {
			t.Fatal(dir, err)
		}
		d.boot(0, 1, 2, 3) // restarted from their checkpoints, 0 to 2 have no older events
		d.load(10_000, 50, 0, 1, 2)
		eventually(t, "the wiped node has installed a checkpoint", func() bool { return d.members[3].ended() })
		if err := d.halt(3); !errors.Is(err, node.ErrInstalled) {
			t.Fatalf("it ended with %v", err)
		}
		d.boot(3)
		mark := d.agree(0, 0, 1, 2, 3)
		d.load(20_000, 50, 0, 1, 2, 3)
		d.agree(mark.Index+200, 0, 1, 2, 3)
	})
}

// startAfresh starts a halted member with an empty disk, and restarts it once it has fetched
// a checkpoint.
func (d *durable) startAfresh(i int) {
	d.t.Helper()
	if _, err := store.SetAside(d.path(i), "aside"); err != nil {
		d.t.Fatal(err)
	}
	d.boot(i)
	other := d.members[(i+1)%len(d.members)]
	eventually(d.t, "it has everything, or a checkpoint", func() bool {
		return d.members[i].ended() || d.members[i].node.Status().Stream == other.node.Status().Stream
	})
	if d.members[i].ended() {
		if err := d.halt(i); !errors.Is(err, node.ErrInstalled) {
			d.t.Fatalf("it ended with %v", err)
		}
		d.boot(i)
	}
}
