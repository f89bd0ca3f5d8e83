package gossip

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/test/kit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is how long a test waits for an expected event before it fails. No test passes because
// of it.
const patience = 30 * time.Second

// call is one call of a handler.
type call struct {
	kind    string // "connected", "message" or "disconnected"
	peer    int
	message *event.Message
}

// recorder is a handler that forwards every call on channels until it is stopped. It treats a
// message that asks for the event forbidden as a breach.
type recorder struct {
	calls chan call
	quit  chan struct{}
}

var forbidden = event.ID{6, 6, 6}

func newRecorder() *recorder {
	return &recorder{calls: make(chan call, 1024), quit: make(chan struct{})}
}

func (r *recorder) put(c call) {
	select {
	case r.calls <- c:
	case <-r.quit:
	}
}

func (r *recorder) Connected(peer int)    { r.put(call{kind: "connected", peer: peer}) }
func (r *recorder) Disconnected(peer int) { r.put(call{kind: "disconnected", peer: peer}) }
func (r *recorder) Message(peer int, m *event.Message) error {
	if slices.Contains(m.Want, forbidden) {
		return errors.New("forbidden")
	}
	r.put(call{kind: "message", peer: peer, message: m})
	return nil
}

// setup describes a node under test: its Config and its first Roster.
type setup struct {
	Config // Cluster defaults to Book, Holds to !Empty, and Absent to all other members

	Book    *addressbook.Book // the members, at their current addresses
	Self    int               // this node's index in Book
	Handler Handler           // nil: the node's recorder
	Server  Server
}

// node is a transport under test, with its handler and its log.
type node struct {
	*Transport
	*recorder
	cfg  setup
	logs *observer.ObservedLogs
	stop func() // stops the node and waits; may be called twice
}

// member is what a node of a test cluster is made from.
type member struct {
	key  *ecdsa.PrivateKey
	addr string
}

// newMembers makes keys, and opens a socket on a free loopback port for each member.
func newMembers(tb testing.TB, n int) ([]member, []net.PacketConn) {
	tb.Helper()
	members, sockets := make([]member, n), make([]net.PacketConn, n)
	for i := range members {
		socket, err := openSocket(context.Background(), "127.0.0.1:0")
		if err != nil {
			tb.Fatal(err)
		}
		members[i] = member{newKey(tb), socket.LocalAddr().String()}
		sockets[i] = socket
	}
	return members, sockets
}

func newKey(tb testing.TB) *ecdsa.PrivateKey {
	tb.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		tb.Fatal(err)
	}
	return key
}

func newBook(members []member) *addressbook.Book {
	book := &addressbook.Book{}
	for _, m := range members {
		book.Members = append(book.Members, addressbook.Member{Key: &m.key.PublicKey, Addr: m.addr})
	}
	return book
}

// run starts a node with short pauses and a log that the test can read. The test's end stops it.
func run(tb testing.TB, cfg setup) *node {
	tb.Helper()
	return launch(tb, prepare(tb, cfg))
}

// launch starts a prepared node. The test's end stops it.
func launch(tb testing.TB, n *node) *node {
	tb.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	n.stop = sync.OnceFunc(func() {
		close(n.quit)
		cancel()
		if err := <-done; err != nil {
			tb.Errorf("member %d: %v", n.cfg.Self, err)
		}
	})
	tb.Cleanup(n.stop)
	return n
}

// prepare returns a node that is not running yet.
func prepare(tb testing.TB, cfg setup) *node {
	tb.Helper()
	core, logs := observer.New(zapcore.DebugLevel)
	r := newRecorder()
	cfg.Log = zap.New(core)
	if cfg.Handler == nil {
		cfg.Handler = r
	}
	if cfg.MaxBackoff == 0 {
		cfg.MinBackoff, cfg.MaxBackoff = 5*time.Millisecond, 50*time.Millisecond
	}
	cfg.Cluster = cmp.Or(cfg.Cluster, cfg.Book)
	peers := membership.Founding(cfg.Book.Keys()).Members
	var others []int
	for i := range peers {
		peers[i].Addr = cfg.Book.Members[i].Addr
		if i != cfg.Self {
			others = append(others, i)
		}
	}
	if cfg.Holds == nil {
		cfg.Holds = func() bool { return !cfg.Empty }
	}
	if cfg.Absent == nil {
		cfg.Absent = func() []int { return others }
	}
	t, err := New(cfg.Config)
	if err != nil {
		tb.Fatal(err)
	}
	t.AllowBypasses(true)
	t.SetRoster(Roster{
		Domain: cfg.Cluster.Domain(), Peers: peers, Members: len(peers), Handler: cfg.Handler, Server: cfg.Server,
	})
	return &node{Transport: t, recorder: r, cfg: cfg, logs: logs}
}

// newStar starts n nodes of which only member 0 can dial the others. So each pair connects once,
// and no message is lost because two connections cross.
func newStar(tb testing.TB, n int, change func(*setup)) []*node {
	tb.Helper()
	members, sockets := newMembers(tb, n)
	members[0].addr = deadAddr(tb)
	book := newBook(members)
	nodes := make([]*node, n)
	for i, m := range members {
		cfg := setup{Book: book, Self: i, Config: Config{Key: m.key, Conn: sockets[i]}}
		change(&cfg)
		nodes[i] = run(tb, cfg)
	}
	return nodes
}

func asIs(*setup) {}

// deadAddr returns an address at which nobody answers.
func deadAddr(tb testing.TB) string {
	tb.Helper()
	dead, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { dead.Close() })
	return dead.LocalAddr().String()
}

// newCluster starts n nodes that share a book.
func newCluster(tb testing.TB, n int) ([]*node, []member) {
	tb.Helper()
	members, sockets := newMembers(tb, n)
	book := newBook(members)
	nodes := make([]*node, n)
	for i, m := range members {
		nodes[i] = run(tb, setup{Book: book, Self: i, Config: Config{Key: m.key, Conn: sockets[i]}})
	}
	return nodes, members
}

// next returns the next call of the handler that matches, and drops those before.
func (n *node) next(tb testing.TB, match func(call) bool) call {
	tb.Helper()
	deadline := time.After(patience)
	for {
		select {
		case c := <-n.calls:
			if match(c) {
				return c
			}
		case <-deadline:
			tb.Fatalf("member %d: not called; log: %v", n.cfg.Self, n.logs.All())
		}
	}
}

func (n *node) awaitConnected(tb testing.TB, peer int) {
	tb.Helper()
	n.next(tb, func(c call) bool { return c.kind == "connected" && c.peer == peer })
}

func (n *node) awaitDisconnected(tb testing.TB, peer int) {
	tb.Helper()
	n.next(tb, func(c call) bool { return c.kind == "disconnected" && c.peer == peer })
}

func (n *node) awaitMessage(tb testing.TB, peer int) *event.Message {
	tb.Helper()
	return n.next(tb, func(c call) bool { return c.kind == "message" && c.peer == peer }).message
}

// babble writes raw bytes to a peer on the node's current connection.
func (n *node) babble(tb testing.TB, peer int, b []byte) {
	tb.Helper()
	l := n.peers()[peer].latestConnection()
	if l == nil {
		tb.Fatalf("member %d is not connected to %d", n.cfg.Self, peer)
	}
	if _, err := l.stream.Write(b); err != nil {
		tb.Fatal(err)
	}
}

// awaitLog returns the first log line with the message.
func (n *node) awaitLog(tb testing.TB, message string) observer.LoggedEntry {
	tb.Helper()
	var lines []observer.LoggedEntry
	kit.Await(tb, message, func() bool {
		lines = n.logs.FilterMessage(message).All()
		return len(lines) > 0
	})
	return lines[0]
}

// exchange sends a message until it arrives, since a connection may break.
func exchange(tb testing.TB, from, to *node, m *event.Message) *event.Message {
	tb.Helper()
	deadline := time.After(patience)
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	from.Send(to.cfg.Self, m)
	for {
		select {
		case c := <-to.calls:
			if c.kind == "message" && c.peer == from.cfg.Self {
				return c.message
			}
		case <-again.C:
			from.Send(to.cfg.Self, m)
		case <-deadline:
			tb.Fatalf("no message from %d to %d; logs: %v, %v",
				from.cfg.Self, to.cfg.Self, from.logs.All(), to.logs.All())
		}
	}
}

// newEvent returns an event that any node can decode under the book, with a payload of that
// many bytes.
func newEvent(tb testing.TB, book *addressbook.Book, payload int) *event.Event {
	tb.Helper()
	e := &event.Event{Seq: 1, BirthRound: 1, Time: 1}
	for len(e.Payload) < payload {
		e.Payload = event.AppendTransaction(e.Payload, make([]byte, min(payload, 1<<20)))
	}
	if err := e.Seal(book.Domain()); err != nil {
		tb.Fatal(err)
	}
	return e
}

// Send sends a message under the current roster.
func (t *Transport) Send(to int, m *event.Message) bool { return t.view.Load().Send(to, m) }

// Request sends a request under the current roster.
func (t *Transport) Request(ctx context.Context, peer int, request []byte) (io.ReadCloser, error) {
	return t.view.Load().Request(ctx, peer, request)
}
