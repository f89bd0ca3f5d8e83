package node_test

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// slowState is a disk whose checkpoints wait until it is released.
type slowState struct {
	*store.Store
	released chan struct{}
	asked    atomic.Bool
}

func (s *slowState) Commit(c store.Checkpoint) error {
	s.asked.Store(true)
	<-s.released
	return s.Store.Commit(c)
}

// submit gives the first member a command.
func (d *durable) submit(cmd replica.Command) {
	if err := d.members[0].node.Pool().Submit(d.t.Context(), fair.Key{}, cmd, replica.Token{}); err != nil {
		d.t.Fatal(err)
	}
}

// counts waits until the first member has applied everything submitted, and returns its counts.
func (d *durable) counts() (counts replica.Counts) {
	n := d.members[0].node
	d.atLast("all is applied", func() bool { return n.Status().PoolCount == 0 })
	if err := n.Do(func(m *replica.Machine) { counts = m.Counts() }); err != nil {
		d.t.Fatal(err)
	}
	return counts
}

// While a checkpoint hangs, changes pile up. Then events become small, and the changes are written
// although the node is idle by then.
func TestManyChangesAreWrittenSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const messages, small = 600, 1000
		d := newDurable(t, 1)
		s, err := store.Open(store.Config{Dir: d.path(0), Replicated: true, Level: level.Highest})
		if err != nil {
			t.Fatal(err)
		}
		cfg, m, disk := d.configs[0], d.members[0], &slowState{Store: s, released: make(chan struct{})}
		release := sync.OnceFunc(func() { close(disk.released) })
		defer release()
		cfg.Disk, cfg.Policy.MaxPayload = disk, 64<<10
		if m.node, err = node.New(cfg); err != nil {
			t.Fatal(err)
		}
		m.consumer, m.seen, d.stores[0] = window{}, newRecord(), s
		d.start(0)
		d.submit(&replica.Connect{Connection: 1, ClientID: "publisher"})
		d.atLast("a checkpoint is begun", func() bool { d.submit(&replica.Tick{}); return disk.asked.Load() })
		for i := range messages {
			d.submit(&replica.Publish{
				Connection: 1,
				Message:    replica.Message{Topic: fmt.Sprint(i), Payload: make([]byte, 62<<10), Retain: true},
			})
		}
		d.counts()
		before := m.node.Status().Round
		for range small {
			d.submit(&replica.Publish{
				Connection: 1, Message: replica.Message{Topic: "passing", Payload: make([]byte, 1100)},
			})
		}
		if d.counts(); m.node.Status().Round-before < small/8 {
			t.Errorf("%d messages took only %d rounds", small, m.node.Status().Round-before)
		}
		release()
		d.atLast("the changes are written", func() bool { return s.Stats().Records >= messages })
	})
}

func TestWhatTheMachineCountsBoundsTheHeap(t *testing.T) {
	if testing.Short() {
		t.Skip("the race detector, with which the short tests are run, takes memory of its own")
	}
	const things = 10_000
	message := func(i, size int) replica.Message {
		return replica.Message{Topic: fmt.Sprintf("eve/%d", i), Payload: make([]byte, size), QoS: 1}
	}
	publish := func(size int, retain bool) func(*durable, int) {
		return func(d *durable, i int) {
			m := message(i, size)
			m.Retain = retain
			d.submit(&replica.Publish{Connection: 1, Message: m})
		}
	}
	for name, way := range map[string]struct {
		filter string // of a session that sleeps
		add    func(d *durable, i int)
	}{
		"retained":       {add: publish(600, true)},
		"short retained": {add: publish(1, true)},
		"waiting":        {filter: "eve/#", add: publish(600, false)},
		"queue":          {filter: "$queue/q/eve/#", add: publish(600, false)},
		"sessions with a subscription": {add: func(d *durable, i int) {
			c := uint64(3 + i)
			d.submit(&replica.Connect{Connection: c, ClientID: fmt.Sprint(i), Expiry: 3600})
			d.submit(&replica.Subscribe{
				Connection: c, Subscriptions: []replica.Subscription{{Filter: fmt.Sprintf("eve/%d/in", i), QoS: 1}},
			})
			d.submit(&replica.End{Connection: c})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDurable(t, 1)

				// The latest events stay in memory.
				d.configs[0].Policy.MaxPayload, d.configs[0].Limits.KeptBytes = 8<<10, 1
				d.configs[0].RiseAfter, d.members[0].consumer = 1, window{}
				d.boot(0)
				d.atLast("the level has risen", func() (risen bool) {
					_ = d.members[0].node.Do(func(m *replica.Machine) { risen = m.Level() == level.Highest })
					return risen
				})
				d.submit(&replica.Connect{Connection: 1, ClientID: "publisher"})
				if way.filter != "" {
					d.submit(&replica.Connect{Connection: 2, ClientID: "sleeper", Expiry: 3600})
					d.submit(&replica.Subscribe{
						Connection: 2, Subscriptions: []replica.Subscription{{Filter: way.filter, QoS: 1}},
						Queues: &replica.QueueTerms{Settings: replica.DefaultQueueSettings, Window: 1},
					})
					d.submit(&replica.End{Connection: 2})
				}
				d.counts()
				before := liveHeap()
				for i := range things {
					way.add(d, i)
				}
				c := d.counts()
				d.atLast("all is written", func() bool {
					d.submit(&replica.Tick{})
					return d.stores[0].Stats().Records >= uint64(things+c.Subscriptions)
				})
				counted := int(c.RetainedBytes+c.QueuedBytes) + c.Subscriptions*replica.SubscriptionCost("eve/10000/in")
				used := liveHeap() - before
				if t.Logf("%.2f bytes for each that is counted", float64(used)/float64(counted)); used > 2*counted {
					t.Errorf("%d bytes are counted, %d in use", counted, used)
				}
			})
		})
	}
}

func liveHeap() int {
	runtime.GC()
	runtime.GC() // what is in a sync.Pool goes at the second
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}
