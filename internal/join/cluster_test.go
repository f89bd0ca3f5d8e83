package join

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go/testutils/simnet"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/fair"
)

const (
	linkDelay   = 5 * time.Millisecond
	nodeTimeout = 10 * time.Second
	patience    = time.Minute
	clusterPort = 19793
)

// cluster runs nodes with their real transports and disks, in virtual time and without brokers.
type cluster struct {
	t        *testing.T
	founding *addressbook.Book
	members  []*machine
	all      []*machine
	sockets  sync.Map // simnet.PacketReceiver by address
	serial   atomic.Uint64
}

// machine runs one node, and starts it again as a server does.
type machine struct {
	*cluster
	ip   netip.Addr
	dir  string
	cfg  node.Config
	stop func()

	host    atomic.Pointer[node.Host]
	cut     atomic.Bool
	slow    atomic.Bool // it sends checkpoints to followers as on a very thin link
	unsure  atomic.Bool // it does not tell followers whether it has kept its events, as after a start
	erasure atomic.Uint64
	lie     atomic.Pointer[lie]
	offer   atomic.Pointer[[]byte] // what it answers to a request for a checkpoint
	applied atomic.Int64           // own publishes

	mu       sync.Mutex
	ends     []error   // why the node has ended so far
	lastSent time.Time // when its latest datagram arrives
}

// lie answers a follower's request for a feed.
type lie func(ctx context.Context, answer io.Writer) error

func run(t *testing.T, members int, test func(*cluster)) {
	if testing.Short() {
		t.Skip("runs whole nodes")
	}

	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, founding: &addressbook.Book{}}
		for range members {
			m := c.newMachine()
			c.members = append(c.members, m)
			c.founding.Members = append(c.founding.Members, addressbook.Member{Key: m.key(), Addr: m.addr()})
		}
		defer func() {
			stop(c.all...)
			time.Sleep(patience)
		}()

		c.start(c.members...)
		test(c)
	})
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) newMachine() *machine {
	key, err := addressbook.NewKey()
	c.check(err)
	ip := netip.AddrFrom4([4]byte{10, 0, 0, byte(len(c.all) + 1)})
	m := &machine{cluster: c, ip: ip, dir: filepath.Join(c.t.TempDir(), "data"), stop: func() {}}
	m.cfg = node.Config{
		Self:        -1,
		Key:         key,
		NodeTimeout: nodeTimeout,
		RiseAfter:   time.Second,
		Prove:       true,
		Limits:      driver.Limits{KeptEvents: 256},
		History:     erasures{last: &m.erasure},
		Logger:      zaptest.NewLogger(c.t, zaptest.Level(zap.InfoLevel)).Named(ip.String()),
	}
	c.all = append(c.all, m)
	return m
}

func (m *machine) key() *ecdsa.PublicKey { return &m.cfg.Key.PublicKey }
func (m *machine) addr() string          { return netip.AddrPortFrom(m.ip, clusterPort).String() }
func (m *machine) node() *node.Host      { return m.host.Load() }

func (m *machine) context() context.Context {
	return platform.With(context.Background(), platform.Platform{Network: sockets{machine: m}})
}

// launch starts a node, and does not wait for it.
func (m *machine) launch() {
	ctx, cancel := context.WithCancel(m.context())
	var running sync.WaitGroup
	running.Go(func() {
		for m.restartsAfter(m.runOnce(ctx)) && ctx.Err() == nil {
		}
	})
	m.stop = func() {
		cancel()
		running.Wait()
	}
	synctest.Wait()
}

func (c *cluster) start(machines ...*machine) {
	c.t.Helper()
	for _, m := range machines {
		m.launch()
	}
	c.awaitReady(machines...)
}

func stop(machines ...*machine) {
	for _, m := range machines {
		m.stop()
	}
}

func (m *machine) runOnce(ctx context.Context) error {
	disk, err := store.Open(store.Config{Dir: m.dir, Replicated: true, Level: level.Highest, Boot: "first"})
	if err != nil {
		return err
	}
	defer disk.Close()

	cfg := m.cfg
	cfg.Now = func() int64 { return time.Now().UnixNano() }
	cfg.Keys = m.founding.Keys()
	cfg.Domain = m.founding.Domain()
	cfg.Disk = purges{disk, m}
	peers := &network{founding: m.founding}
	h, err := node.NewHost(cfg, peers)
	if err != nil {
		return err
	}

	transport := gossip.Config{Cluster: m.founding, Key: cfg.Key, Follows: cfg.Follower != 0, Log: cfg.Logger}
	if !transport.Follows {
		transport.Listen = m.addr()
		transport.Holds = func() bool { return !disk.Empty() }
		transport.Absent = h.Absent
		transport.Followers = liar{Gate(h), m}
	}
	peers.Transport, err = gossip.New(transport)
	if err != nil {
		return err
	}

	m.host.Store(h)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return h.Run(ctx, m) })
	group.Go(func() error {
		time.Sleep(time.Millisecond) // the node sets the roster first
		return peers.Run(ctx)
	})
	return group.Wait()
}

func (m *machine) restartsAfter(err error) bool {
	if err == nil {
		return false
	}
	m.cfg.Logger.Info("ended", zap.Error(err))
	m.mu.Lock()
	m.ends = append(m.ends, err)
	m.mu.Unlock()

	if wrong, ok := errors.AsType[*node.NumberError](err); ok {
		m.cfg.Follower = wrong.Number
		return true
	}
	if earlier, ok := errors.AsType[*node.ListError](err); ok {
		m.cfg.Expected = earlier.List
		return true
	}
	if errors.Is(err, node.ErrPast) {
		return os.RemoveAll(m.dir) == nil
	}
	return errors.Is(err, node.ErrInstalled) || errors.Is(err, node.ErrEpoch) || errors.Is(err, node.ErrDead)
}

// ended returns the errors with which the node has ended so far.
func (m *machine) ended() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return errors.Join(m.ends...)
}

func (m *machine) Restored(*replica.Machine) {}

func (m *machine) Applied(results []effect.Result) {
	for _, r := range results {
		if r.Own && r.Token.Owner == m && r.Outcome == effect.Applied {
			m.applied.Add(1)
		}
	}
}

func (c *cluster) await(what string, done func() bool) {
	c.t.Helper()
	for end := time.Now().Add(patience); !done(); time.Sleep(linkDelay) {
		if time.Now().Before(end) {
			continue
		}
		for _, m := range c.all {
			if h := m.node(); h != nil {
				_, reason := h.Ready()
				c.t.Logf("%v is at index %d: %q", m.ip, h.Index(), reason)
			}
		}
		c.t.Fatalf("timed out waiting until %s", what)
	}
}

func (m *machine) ready() bool {
	ready, _ := m.node().Ready()
	return ready
}

func (c *cluster) awaitReady(machines ...*machine) {
	c.t.Helper()
	for _, m := range machines {
		c.await(m.addr()+" is ready", m.ready)
	}
}

func (m *machine) awaitEnd(causes ...error) {
	m.t.Helper()
	m.await(fmt.Sprint("the node ends with ", causes), func() bool {
		return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(m.ended(), cause) })
	})
}

func (c *cluster) invite(lasts time.Duration) *follower.Token {
	c.t.Helper()
	token, err := c.members[0].node().Invite(c.t.Context(), container.Map(c.members, (*machine).addr), lasts)
	c.check(err)
	return token
}

func (m *machine) join(token *follower.Token) error {
	ctx, cancel := context.WithTimeout(m.context(), patience)
	defer cancel()
	a, err := Join(ctx, token, m.cfg.Key, m.cfg.Logger)
	if err == nil {
		m.cfg.Follower = a.Number
		m.cfg.Expected = a.List
	}
	return err
}

func (c *cluster) addFollower() *machine {
	c.t.Helper()
	f := c.newMachine()
	c.check(f.join(c.invite(0)))
	c.start(f)
	return f
}

func (m *machine) feeder() *machine { return m.members[m.node().Status().Following.Feeder] }

// publish has retained messages of that size applied, one after another.
func (m *machine) publish(count, size int) {
	m.t.Helper()
	connection := m.serial.Add(1)
	submit := func(cmd command.Command, token effect.Token) {
		m.check(m.node().Pool().Submit(m.t.Context(), fair.Key{}, cmd, token))
	}
	submit(&command.Connect{Connection: connection, ClientID: m.addr()}, effect.Token{})

	for range count {
		want := m.applied.Load() + 1
		message := command.Message{Topic: fmt.Sprint(m.serial.Add(1)), Payload: make([]byte, size), Retain: true}
		submit(&command.Publish{Connection: connection, Message: message}, effect.Token{Owner: m})
		m.await("a publish is applied", func() bool { return m.applied.Load() == want })
	}
}

// works checks that a node can publish, and has the same stream as a member.
func (m *machine) works(member *machine) {
	m.t.Helper()
	m.awaitReady(m)
	m.publish(2, 1)
	m.await("the streams are equal", func() bool { return m.node().Status().Stream == member.node().Status().Stream })
}

// age makes the members write checkpoints, and forget their first events.
func (c *cluster) age() {
	for range 3 {
		c.members[0].publish(15, 1)
		time.Sleep(time.Second)
	}
}

// snapshot copies the members' data, and returns a function that starts them from those copies.
// Members that notice their loss begin an epoch. After a power failure they do not.
func (c *cluster) snapshot() (restore func(noticed bool)) {
	synctest.Sleep(time.Second)
	for _, m := range c.members {
		c.check(os.CopyFS(m.dir+".copy", os.DirFS(m.dir)))
	}

	return func(noticed bool) {
		stop(c.members...)
		for _, m := range c.members {
			c.check(errors.Join(os.RemoveAll(m.dir), os.Rename(m.dir+".copy", m.dir)))
			if !noticed {
				c.check(os.Remove(filepath.Join(m.dir, "PLACE")))
			}
		}
		c.start(c.members...)
	}
}

type network struct {
	*gossip.Transport
	founding *addressbook.Book
}

func (n *network) SetPeers(set *node.PeerSet) node.Transport {
	r := gossip.Roster{Peers: slices.Clone(set.Peers), Members: set.Members, Handler: set.Node, Server: set}
	r.Epoch, r.Domain = set.Node.Epoch()
	for i := range r.Peers {
		if index, ok := n.founding.Find(r.Peers[i].Key); ok {
			r.Peers[i].Addr = n.founding.Members[index].Addr
		}
		if !set.Dials(i) {
			r.Peers[i].Addr = ""
		}
	}
	return n.SetRoster(r)
}

type liar struct {
	gossip.Followers
	machine *machine
}

func (l liar) ServeFollower(ctx context.Context, f gossip.Follower, request []byte, answer io.Writer) error {
	if lie := l.machine.lie.Load(); lie != nil && l.Live(request) {
		return (*lie)(ctx, answer)
	}
	if offer := l.machine.offer.Load(); offer != nil && request[0] == transfer.AskCheckpoint {
		_, err := answer.Write(*offer)
		return err
	}
	if l.machine.unsure.Load() && request[0] == transfer.AskKept {
		return errors.New("this member is catching up")
	}
	if l.machine.slow.Load() && (request[0] == transfer.AskCheckpoint || request[0] == transfer.AskSample) {
		answer = slowWriter{answer}
	}
	return l.Followers.ServeFollower(ctx, f, request, answer)
}

// erasures is a history that keeps nothing.
type erasures struct{ last *atomic.Uint64 }

func (e erasures) LastErasure() uint64                   { return e.last.Load() }
func (erasures) Resume(*replica.Machine)                 {}
func (erasures) Append(*replica.Machine, *effect.Result) {}
func (erasures) Sync(context.Context)                    {}
func (erasures) YieldTo(func(bool) bool)                 {}
func (erasures) HandOver()                               {}
func (erasures) TakeOver(int) bool                       { return true }

// purges resets machine.erasure when it is purged.
type purges struct {
	*store.Store
	machine *machine
}

func (p purges) Purge(ctx context.Context, mark uint64) error {
	err := p.Store.Purge(ctx, mark)
	if err == nil && mark == p.machine.erasure.Load() {
		p.machine.erasure.Store(0)
	}
	return err
}

// sockets is a machine's access to the simulated network, which has only datagrams.
type sockets struct {
	platform.Network
	machine *machine
}

func (s sockets) ListenPacket(_ context.Context, _, addr string) (net.PacketConn, error) {
	at := &net.UDPAddr{IP: s.machine.ip.AsSlice(), Port: clusterPort}
	if strings.HasSuffix(addr, ":0") {
		at.Port += int(s.machine.serial.Add(1))
	}
	return simnet.NewBlockingSimConn(at, s), nil
}

func (s sockets) AddNode(addr net.Addr, r simnet.PacketReceiver) {
	s.machine.sockets.Store(addr.String(), r)
}

func (s sockets) SendPacket(p simnet.Packet) error {
	m := s.machine
	r, ok := m.sockets.Load(p.To.String())
	if !ok || m.cut.Load() {
		return nil
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	wait := max(linkDelay, time.Until(m.lastSent)+time.Microsecond) // timers that are due together fire in any order
	m.lastSent = time.Now().Add(wait)
	time.AfterFunc(wait, func() { r.(simnet.PacketReceiver).RecvPacket(p) })
	return nil
}
