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
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/memory"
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

// bootWithSlowState starts a member on a slowState, and returns the function that releases it.
func (d *durable) bootWithSlowState(i int) (disk *slowState, release func()) {
	s, err := store.Open(store.Config{Dir: d.path(i), Replicated: true, Level: level.Highest})
	if err != nil {
		d.t.Fatal(err)
	}
	d.stores[i] = s
	disk = &slowState{Store: s, released: make(chan struct{})}

	cfg, m := d.configs[i], d.members[i]
	cfg.Disk = disk
	if m.node, err = node.New(cfg); err != nil {
		d.t.Fatal(err)
	}
	m.consumer = window{}
	m.seen = newRecord()
	d.start(i)
	return disk, sync.OnceFunc(func() { close(disk.released) })
}

// submit gives the first member a command.
func (d *durable) submit(cmd command.Command) {
	if err := d.members[0].node.Pool().Submit(d.t.Context(), fair.Key{}, cmd, effect.Token{}); err != nil {
		d.t.Fatal(err)
	}
}

// counts waits until the first member has applied everything submitted, and returns its counts.
func (d *durable) counts() (counts limit.Counts) {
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
		d.configs[0].Policy.MaxPayload = 64 << 10
		m := d.members[0]
		disk, release := d.bootWithSlowState(0)
		defer release()
		d.submit(&command.Connect{Connection: 1, ClientID: "publisher"})
		d.atLast("a checkpoint is begun", func() bool { d.submit(&command.Tick{}); return disk.asked.Load() })
		for i := range messages {
			d.submit(&command.Publish{
				Connection: 1,
				Message:    command.Message{Topic: fmt.Sprint(i), Payload: make([]byte, 62<<10), Retain: true},
			})
		}
		d.counts()
		before := m.node.Status().Round
		for range small {
			d.submit(&command.Publish{
				Connection: 1, Message: command.Message{Topic: "passing", Payload: make([]byte, 1100)},
			})
		}
		if d.counts(); m.node.Status().Round-before < small/8 {
			t.Errorf("%d messages took only %d rounds", small, m.node.Status().Round-before)
		}
		release()
		d.atLast("the changes are written", func() bool { return disk.Stats().Records >= messages })
	})
}

// Consensus keeps the events of its latest rounds, although nobody stores these messages.
func TestAFastPublisherFitsIntoAFullNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 64 << 20
		d := newDurable(t, 4)
		for i, m := range d.members {
			d.configs[i].Memory = memory.NewGauge(memory.Limit{Bytes: limit}) // it shows no room
			d.configs[i].Limits.KeptBytes = 1
			m.consumer = window{}
		}
		d.boot(0, 1, 2, 3)
		d.submit(&command.Connect{Connection: 1, ClientID: "publisher"})
		d.counts()

		message := command.Message{Topic: "t", Payload: make([]byte, 5000)}
		for range 1200 {
			d.submit(&command.Publish{Connection: 1, Message: message})
		}
		d.counts()

		if kept := d.members[0].node.KeptBytes(); kept > limit/32 {
			t.Errorf("events take %d bytes, more than a full node has left", kept)
		}
	})
}

func TestALoneMemberKeepsFewEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDurable(t, 1)
		d.members[0].consumer = window{}
		d.boot(0)
		d.submit(&command.Connect{Connection: 1, ClientID: "publisher"})

		message := command.Message{Topic: "t", Payload: make([]byte, 10_000)}
		for range 600 {
			d.submit(&command.Publish{Connection: 1, Message: message})
			d.counts()
		}

		if kept := d.members[0].node.KeptBytes(); kept > 2<<20 {
			t.Errorf("events take %d bytes, although no peer can ask for them", kept)
		}

		for range 2000 {
			d.submit(&command.Publish{Connection: 1, Message: command.Message{Topic: "t"}})
			d.counts()
		}
		if kept := d.members[0].node.KeptEvents(); kept > 1200 {
			t.Errorf("%d small events are kept", kept)
		}
	})
}

// Another member changes the state while a checkpoint of a small node hangs.
func TestChangesDoNotPileUpBehindACheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, messages, size = 8 << 20, 40, 50_000
		d := newDurable(t, 4)
		for _, m := range d.members {
			m.consumer = window{}
		}
		d.configs[3].Memory = memory.NewGauge(memory.Limit{Bytes: limit})
		d.boot(0, 1, 2)
		disk, release := d.bootWithSlowState(3)
		defer release()
		d.submit(&command.Connect{Connection: 1, ClientID: "publisher"})
		d.atLast("a checkpoint is begun", func() bool { d.submit(&command.Tick{}); return disk.asked.Load() })

		for i := range messages {
			message := command.Message{Topic: fmt.Sprint(i), Payload: make([]byte, size), Retain: true}
			d.submit(&command.Publish{Connection: 1, Message: message})
			d.counts()
		}
		small := d.members[3].node
		if unwritten := small.Status().Machine.RetainedBytes; unwritten > limit/8 {
			t.Errorf("%d bytes wait for the next checkpoint", unwritten)
		}

		release()
		d.atLast("it has caught up", func() bool { return small.Status().Machine.RetainedBytes >= messages*size })
	})
}

func TestWhatTheMachineCountsBoundsTheHeap(t *testing.T) {
	if testing.Short() {
		t.Skip("the race detector, with which the short tests are run, takes memory of its own")
	}
	const things = 10_000
	message := func(i, size int) command.Message {
		return command.Message{Topic: fmt.Sprintf("eve/%d", i), Payload: make([]byte, size), QoS: 1}
	}
	publish := func(size int, retain bool) func(*durable, int) {
		return func(d *durable, i int) {
			m := message(i, size)
			m.Retain = retain
			d.submit(&command.Publish{Connection: 1, Message: m})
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
			d.submit(&command.Connect{Connection: c, ClientID: fmt.Sprint(i), Expiry: 3600})
			d.submit(&command.Subscribe{
				Connection: c, Subscriptions: []command.Subscription{{Filter: fmt.Sprintf("eve/%d/in", i), QoS: 1}},
			})
			d.submit(&command.End{Connection: c})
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
				d.submit(&command.Connect{Connection: 1, ClientID: "publisher"})
				if way.filter != "" {
					d.submit(&command.Connect{Connection: 2, ClientID: "sleeper", Expiry: 3600})
					d.submit(&command.Subscribe{
						Connection: 2, Subscriptions: []command.Subscription{{Filter: way.filter, QoS: 1}},
						Queues: &command.QueueTerms{Settings: command.DefaultQueueSettings, Window: 1},
					})
					d.submit(&command.End{Connection: 2})
				}
				d.counts()
				before := liveHeap()
				for i := range things {
					way.add(d, i)
				}
				c := d.counts()
				d.atLast("all is written", func() bool {
					d.submit(&command.Tick{})
					return d.stores[0].Stats().Records >= uint64(things+c.Subscriptions)
				})
				counted := int(c.RetainedBytes+c.QueuedBytes) + c.Subscriptions*limit.SubscriptionCost("eve/10000/in")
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
