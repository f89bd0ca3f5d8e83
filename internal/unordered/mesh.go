package unordered

import (
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
	"github.com/foxmq/foxmq/internal/util/cores"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// DefaultBytes is the limit on the memory of all links' queues, until LimitBytes sets another.
const DefaultBytes = 256 << 20

// Cluster says what this node knows of the others. Its methods must neither wait nor call the Mesh.
type Cluster interface {
	// NodeKey returns the key of a present member or follower.
	NodeKey(node int) (key follower.Key, ok bool)
	// Living returns the numbers of the nodes that are believed to run, ascending.
	Living() []int
	// Feeder returns the member that feeds this follower, or -1.
	Feeder() int
	// Trust returns the rules of trust.toml. The pointer changes when they or the nodes do.
	Trust() *replica.Trust
}

// alone is the Cluster of a node without others.
type alone struct{}

func (alone) NodeKey(int) (key follower.Key, ok bool) { return key, false }
func (alone) Living() []int                           { return nil }
func (alone) Feeder() int                             { return -1 }
func (alone) Trust() *replica.Trust                   { return nil }

// Config configures a Mesh. The zero value is that of a node without others.
type Config struct {
	Self    int
	Key     *ecdsa.PrivateKey
	Domain  event.Domain
	Cluster Cluster

	// Deliver gets checked messages from another node. Calls for different origins run concurrently,
	// and may wait only for processor time. Of the batch, only topics and senders may be used after the call.
	Deliver func(origin int, batch []Message)

	// AllowBypasses, if set, is told by Run whether the mesh has any use for bypasses.
	AllowBypasses func(wanted bool)
}

// Mesh is one node's part in carrying unordered messages. It is safe for concurrent use.
type Mesh struct {
	cfg         Config
	incarnation uint64
	started     time.Time
	counters    counters
	pulse       pulse

	list    atomic.Pointer[keyvalue.Unordered]
	newList pace.Signal
	ready   atomic.Bool
	trust   atomic.Pointer[replica.Trust] // what routes and index were last checked against
	serial  atomic.Uint64                 // of the latest frame of messages

	queued    atomic.Int64 // the memory of all queues, in bytes
	maxQueued atomic.Int64

	followerTurns chan struct{} // holds a value for each frame of a follower that is being processed

	mu      sync.Mutex
	own     subscriptions
	waiters waiters
	index   index
	nodes   map[int]*node // never deleted, because their serials must not be forgotten
	links   map[int]*link
	members []*link // the links to members, oldest first
	feeder  int
	tickets uint64 // the latest node.ticket

	entryBytes int // the memory of other nodes' entries
}

// New returns a mesh with an empty list.
func New(cfg Config) *Mesh {
	if cfg.Cluster == nil {
		cfg.Cluster = alone{}
	}

	m := &Mesh{
		cfg:           cfg,
		incarnation:   newIncarnation(time.Now()),
		started:       time.Now(),
		newList:       pace.NewSignal(),
		followerTurns: make(chan struct{}, max(1, cores.Count()/2)),
		own:           newSubscriptions(cfg.Self),
		index:         index{groups: map[string]*group{}},
		nodes:         map[int]*node{},
		links:         map[int]*link{},
		feeder:        -1,
	}
	m.ready.Store(true)
	m.LimitBytes(DefaultBytes)
	return m
}

// LimitBytes sets the limit on the memory of all links' queues, and that of other nodes' subscriptions.
func (m *Mesh) LimitBytes(limit int) { m.maxQueued.Store(int64(limit)) }

// List returns the list that was last set.
func (m *Mesh) List() *keyvalue.Unordered { return m.list.Load() }

// SetList replaces the list of unordered topics. Subscribe to the filters that overlap it first: the
// call tells the other nodes that they know all of those.
func (m *Mesh) SetList(list *keyvalue.Unordered) {
	m.mu.Lock()
	defer m.mu.Unlock()

	digest := digestOf(list)
	if digest != m.own.list {
		m.own.list = digest
		m.awaitNodes()
		m.announceOwn()
	}
	m.list.Store(list)
	m.newList.Raise()
}

// digestOf identifies a list. That of the empty list is 0.
func digestOf(list *keyvalue.Unordered) uint64 {
	if list.Empty() {
		return 0
	}
	sum := sha256.Sum256(list.Put().Value)
	return binary.BigEndian.Uint64(sum[:])
}

// Run follows changes of the cluster and empties the queues of stuck links, until ctx ends.
func (m *Mesh) Run(ctx context.Context) {
	defer m.pulse.stop()

	active := false
	for ctx.Err() == nil {
		wanted := !m.List().Empty()
		if wanted != active && m.cfg.AllowBypasses != nil {
			m.cfg.AllowBypasses(wanted)
		}
		active = wanted

		if !active {
			m.pulse.stop()
			pace.Await(ctx, m.newList)
			continue
		}
		m.pulse.beat(m.now())
		m.tick()
		m.newList.Wait(ctx, pace.Next(time.Second))
	}
}

func (m *Mesh) tick() {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.refresh()
	m.retryOmitted()
	for _, l := range m.links {
		l.queue.expire(m.now())
		if l.wasFrozen() {
			l.end(errFrozen)
		}
	}
}

// now returns the time since the mesh was created. Setting the system's clock does not affect it.
func (m *Mesh) now() time.Duration { return time.Since(m.started) }

func (m *Mesh) isFollower() bool { return follower.Is(m.cfg.Self) }
