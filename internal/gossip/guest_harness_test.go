package gossip

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// register is one member's Followers.
type register struct {
	keys       sync.Map // a registered value, by fingerprint
	changed    pace.Signal
	unexpected atomic.Bool
}

type registered struct {
	number    int
	admission Admission
}

func (r *register) set(key *ecdsa.PrivateKey, number int, a Admission) {
	r.keys.Store(addressbook.Fingerprint(&key.PublicKey), registered{number, a})
	r.changed.Raise()
}

func (r *register) Expected() bool                     { return !r.unexpected.Load() }
func (r *register) AdmissionsChanged() <-chan struct{} { return r.changed }
func (r *register) Live([]byte) bool                   { return true }

func (r *register) Admission(key *ecdsa.PublicKey) (int, Admission) {
	if found, ok := r.keys.Load(addressbook.Fingerprint(key)); ok {
		return found.(registered).number, found.(registered).admission
	}
	return 0, Unknown
}

func (r *register) ServeFollower(ctx context.Context, f Follower, request []byte, answer io.Writer) (err error) {
	switch string(request) {
	case "endless":
		return endless(ctx, 0, request, answer)
	case "burst":
		_, err = answer.Write(make([]byte, 10_000))
	case "hang":
		answer.(interface{ Flush() error }).Flush()
		<-ctx.Done()
	default:
		_, err = fmt.Fprint(answer, f.Number)
	}
	return err
}

func (r *register) ServeStream(ctx context.Context, _ Follower, request []byte, stream io.ReadWriteCloser) error {
	switch string(request) {
	case "echo":
		_, err := io.CopyN(stream, stream, 4)
		return err
	case "hang":
		<-ctx.Done()
	}
	return errors.New("no such stream")
}

func (r *register) ServeStranger(ctx context.Context, key *ecdsa.PublicKey, request []byte, answer io.Writer) error {
	if string(request) == "hang" {
		<-ctx.Done()
	}
	_, err := io.WriteString(answer, addressbook.Fingerprint(key))
	return err
}

// askerNumber answers a question with the asker's number.
type askerNumber struct{}

func (askerNumber) Takes(request []byte) bool { return request[0] == '?' }

func (askerNumber) Serve(_ context.Context, asker int, _ []byte, answer io.Writer) error {
	_, err := fmt.Fprint(answer, "asked by ", asker)
	return err
}

// linkDelay is the delay of a fleet's network.
const linkDelay = 5 * time.Millisecond

// fleet is a cluster in virtual time whose followers all run on one host.
type fleet struct {
	*world
	t         *testing.T
	members   []member
	nodes     []*node
	registers []*register
	ports     atomic.Int32

	serveBypass func(context.Context, *Bypass) error // of the followers that start from now on
}

func newFleet(t *testing.T, members int, cfg Config) *fleet {
	f := &fleet{world: newWorld(linkDelay), t: t, members: simulatedMembers(t, members), nodes: make([]*node, members)}
	for i := range members {
		f.registers = append(f.registers, &register{changed: pace.NewSignal()})
		f.startMember(i, cfg)
	}
	time.Sleep(time.Second)
	return f
}

// startMember starts a member, at its address unless the configuration has a socket.
func (f *fleet) startMember(i int, cfg Config) {
	cfg.Key = f.members[i].key
	cfg.Followers = f.registers[i]
	cfg.Questions = askerNumber{}
	cfg.MaxBackoff = 2 * time.Second
	if cfg.Conn == nil {
		cfg.Conn = f.socket(f.t, f.members[i].addr)
	}
	f.nodes[i] = run(f.t, setup{Config: cfg, Book: newBook(f.members), Self: i, Server: askerNumber{}})
}

// admit returns the key of a new follower.
func (f *fleet) admit(number int) *ecdsa.PrivateKey {
	key := newKey(f.t)
	for _, r := range f.registers {
		r.set(key, number, Admitted)
	}
	return key
}

func (f *fleet) nextAddr(host int) string {
	return fmt.Sprintf("10.0.1.%d:%d", host, 1000+f.ports.Add(1))
}

// following is a follower under test.
type following struct {
	*node
	addr  string
	ended chan error // the result of Run
}

func (f *fleet) follow(key *ecdsa.PrivateKey) *following { return f.followFrom(key, f.nextAddr(1)) }

func (f *fleet) followFrom(key *ecdsa.PrivateKey, addr string) *following {
	n := prepare(f.t, setup{Book: newBook(f.members), Self: -1, Config: Config{
		Follows: true, Key: key, Conn: f.socket(f.t, addr), Questions: askerNumber{}, MaxBackoff: 2 * time.Second,
		ServeBypass: f.serveBypass,
	}})
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	var running sync.WaitGroup
	running.Go(func() { ended <- n.Run(ctx) })
	n.stop = func() {
		cancel()
		running.Wait()
	}
	f.t.Cleanup(n.stop)
	return &following{n, addr, ended}
}

// expect checks how many members the follower reaches, and the error with which it has ended.
func (f *following) expect(t *testing.T, members int, end error) {
	t.Helper()
	reached := 0
	for _, p := range f.Peers() {
		if p.Connected {
			reached++
		}
	}
	var err error
	if len(f.ended) > 0 {
		err = <-f.ended
	}
	if reached != members || !errors.Is(err, end) {
		t.Fatalf("reaches %d members, and has ended with %v; want %d and %v", reached, err, members, end)
	}
}

// oneSocket is a network that has only this socket.
type oneSocket struct {
	platform.Network
	conn net.PacketConn
}

func (s oneSocket) ListenPacket(context.Context, string, string) (net.PacketConn, error) {
	return s.conn, nil
}

// visit visits member 0 from a host, and makes one request.
func (f *fleet) visit(key *ecdsa.PrivateKey, host int) (*Visit, error) {
	ctx := platform.With(f.t.Context(), platform.Platform{Network: oneSocket{conn: f.socket(f.t, f.nextAddr(host))}})
	v, err := Dial(ctx, f.members[0].addr, key)
	if err != nil {
		return nil, err
	}
	f.t.Cleanup(func() { v.Close() })
	_, err = v.FoundingBook(ctx, newBook(f.members).Hash())
	return v, err
}

// textOf returns an answer, or the text of its error.
func textOf(answer io.ReadCloser, err error) string {
	if err != nil {
		return err.Error()
	}
	defer answer.Close()
	text, err := io.ReadAll(answer)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// thinUplink is a socket that sends at a limited rate, behind a buffer of two seconds.
type thinUplink struct {
	net.PacketConn
	rate int

	mu    sync.Mutex
	meter pace.Meter
}

// queue returns how long a packet would wait now.
func (u *thinUplink) queue() time.Duration {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.meter.Debt(time.Now().UnixNano())
}

func (u *thinUplink) WriteTo(b []byte, to net.Addr) (int, error) {
	if to.String() == u.LocalAddr().String() { // loopback passes no link
		return u.PacketConn.WriteTo(b, to)
	}
	if u.queue() < 2*time.Second {
		u.mu.Lock()
		defer u.mu.Unlock()
		packet := append([]byte(nil), b...)
		wait := u.meter.Spend(time.Now().UnixNano(), time.Duration(len(b))*time.Second/time.Duration(u.rate))
		time.AfterFunc(wait, func() { u.PacketConn.WriteTo(packet, to) })
	}
	return len(b), nil
}
