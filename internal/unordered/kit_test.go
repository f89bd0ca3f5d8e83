package unordered

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/keyvalue"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// The numbers of two followers.
const (
	robot = follower.FirstNumber + iota
	drone
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func keyOf(number int) *ecdsa.PrivateKey {
	secret := sha256.Sum256(fmt.Append(nil, number))
	return must(ecdsa.ParseRawPrivateKey(elliptic.P256(), secret[:]))
}

// cluster is meshes that are linked in memory, in virtual time.
type cluster struct {
	*testing.T
	nodes map[int]*testNode
	pipes map[[2]int]*pipe // by sender and receiver

	mu     sync.Mutex
	keys   map[int]follower.Key
	rules  *replica.Trust
	feeder int // of all followers
}

// inCluster runs a test with nodes that have the list #, and no links yet.
func inCluster(t *testing.T, numbers []int, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, nodes: map[int]*testNode{}, pipes: map[[2]int]*pipe{}, keys: map[int]follower.Key{}}
		for _, number := range numbers {
			c.keys[number] = follower.KeyOf(&keyOf(number).PublicKey)
		}
		for _, number := range numbers {
			c.start(number)
		}
		c.pass(patience)
		test(c)
	})
}

func (c *cluster) pass(d time.Duration) {
	synctest.Sleep(d)
}

// change changes what the nodes know of the cluster, and lets them notice it.
func (c *cluster) change(f func()) {
	c.mu.Lock()
	f()
	c.mu.Unlock()
	c.pass(time.Second)
}

// testNode is a mesh, its view of the cluster, and what it has delivered.
type testNode struct {
	*Mesh
	c   *cluster
	got []Message // guarded by c.mu
}

// start starts a node, or starts it anew without links.
func (c *cluster) start(number int) *testNode {
	for other := range c.nodes {
		c.cut(number, other)
	}

	n := &testNode{c: c}
	n.Mesh = New(Config{Self: number, Key: keyOf(number), Cluster: n, Deliver: n.deliver})
	n.SetList(must(keyvalue.NewUnordered("#")))
	go n.Run(c.Context())
	c.nodes[number] = n
	return n
}

func (n *testNode) NodeKey(number int) (follower.Key, bool) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	key, ok := n.c.keys[number]
	return key, ok
}

func (n *testNode) Living() []int {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return slices.Sorted(maps.Keys(n.c.keys))
}

func (n *testNode) Feeder() int {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if !n.isFollower() {
		return -1
	}
	return n.c.feeder
}

func (n *testNode) Trust() *replica.Trust {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return n.c.rules
}

func (n *testNode) deliver(_ int, batch []Message) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	for _, m := range batch {
		m.Detach()
		m.Picks = slices.Clone(m.Picks)
		n.got = append(n.got, m)
	}
}

// take returns what was delivered since the last call.
func (n *testNode) take() []Message {
	synctest.Wait()
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	got := n.got
	n.got = nil
	return got
}

func (n *testNode) expect(topics ...string) {
	n.c.Helper()
	var got []string
	for _, m := range n.take() {
		got = append(got, m.Topic)
	}
	if !slices.Equal(got, topics) {
		n.c.Fatalf("node %d got %q, want %q; %+v", n.cfg.Self, got, topics, n.Stats())
	}
}

// subscribe subscribes as a client whose user has the same name, and waits as a SUBACK does.
func (n *testNode) subscribe(client, filter string) *Subscription {
	s := &Subscription{Filter: filter, User: client, ClientID: client}
	n.Subscribe(s)
	n.AwaitConfirmed(n.c.Context())
	return s
}

func (n *testNode) publisher(client string) *Publisher {
	return n.NewPublisher(&command.Sender{User: client, ClientID: client}, client)
}

func (n *testNode) publish(topics ...string) {
	p := n.publisher("sensor")
	for _, name := range topics {
		send(p, command.Message{Topic: name})
	}
	synctest.Wait()
}

func send(p *Publisher, m command.Message) (pause bool) {
	p.Add(&m, 0, 0)
	return p.Flush()
}

// pipe is one end of a Bypass.
type pipe struct {
	ctx     context.Context
	end     context.CancelFunc
	in, out chan []byte

	delay, perByte atomic.Int64 // the time of each Send, and of each of its bytes
	paced, losing  atomic.Bool  // losing drops frames of messages
	last           atomic.Value // the last frame of messages
}

func (p *pipe) Receive() ([]byte, error) { return pace.Receive(p.ctx, p.in, context.Canceled) }
func (p *pipe) Close()                   { p.end() }
func (p *pipe) Paced() bool              { return p.paced.Load() }
func (p *pipe) BatchSize() int           { return 16 << 10 }

func (p *pipe) Send(frames ...[]byte) error {
	pace.Sleep(p.ctx, time.Duration(p.delay.Load()))
	for _, frame := range frames {
		pace.Sleep(p.ctx, time.Duration(p.perByte.Load()*int64(len(frame))))
		frame = bytes.Clone(frame)
		if frame[0] >= kindMessages {
			p.last.Store(frame)
			if p.losing.Load() {
				continue
			}
		}
		pace.Send(p.ctx, p.out, frame)
	}
	return p.ctx.Err()
}

func (p *pipe) lastFrame() []byte {
	frame, _ := p.last.Load().([]byte)
	return bytes.Clone(frame)
}

// inject sends a frame as a faulty node would.
func (p *pipe) inject(frame []byte) {
	pace.Send(p.ctx, p.out, frame)
	synctest.Wait()
}

func (c *cluster) pipe(from, to int) *pipe { return c.pipes[[2]int{from, to}] }

// link links a node to others.
func (c *cluster) link(a int, others ...int) {
	for _, b := range others {
		ctx, end := context.WithCancel(c.Context())
		serve := func(from, to int, in, out chan []byte) {
			p := &pipe{ctx: ctx, end: end, in: in, out: out}
			c.pipes[[2]int{from, to}] = p
			n := c.nodes[from]
			go func() { _ = n.Serve(ctx, to, p) }()
		}

		there, back := make(chan []byte), make(chan []byte)
		serve(a, b, back, there)
		serve(b, a, there, back)
	}
	synctest.Wait()
}

func (c *cluster) cut(a, b int) {
	if p := c.pipe(a, b); p != nil {
		p.Close()
		synctest.Wait()
	}
}
