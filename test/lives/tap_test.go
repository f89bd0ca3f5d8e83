package lives

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/testutils/simnet"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/tlsutil"
)

// The ALPN names of docs/internals/wire.md.
const followProtocol, joinProtocol = "foxmq-follow/1", "foxmq-join/1"

// tap is a proxy between a follower and a member, on the member's side of their link. It has both
// keys, so it can lie in the name of either while both run the real program. This file passes
// connections on; tap_lies_test.go changes what they carry.
type tap struct {
	*sockets
	life             *life
	follower, member *host
	front, back      *quic.Transport // towards the follower and the member
	stop             context.CancelFunc
	running          sync.WaitGroup

	lies     atomic.Pointer[lies]
	forgery  atomic.Pointer[forgery]   // of the member's unordered messages; nil: none
	toMember atomic.Pointer[quic.Conn] // the latest connection
	sent     *batchRecord              // shared by the follower's taps
}

// route is the way of a machine's datagrams to one address.
type route struct {
	from netip.Addr
	to   netip.AddrPort
}

var tapConfig = &quic.Config{MaxIdleTimeout: 5 * time.Second, KeepAlivePeriod: time.Second}

// tapConnections puts a tap between each member and a follower that has not started yet.
func (l *life) tapConnections(follower *host) {
	sent := &batchRecord{}
	for _, member := range l.present() {
		ip := netip.AddrFrom4([4]byte{10, 0, 2, byte(len(l.taps) + 1)})
		pair := []*host{member, {ip: ip}}
		l.network.change(pair, pair, func(l *link) { l.delay = 0 })

		t := &tap{life: l, follower: follower, member: member, sent: sent}
		t.sockets = &sockets{network: l.network, ip: ip, spend: func(time.Duration) {}}
		t.lies.Store(&lies{honest, honest, honest})
		t.start()
		l.taps = append(l.taps, t)
	}
}

func (t *tap) route() route { return route{t.follower.ip, netip.AddrPortFrom(t.member.ip, gossipPort)} }

// AddNode implements simnet.Router for the socket that takes the member's place.
func (t *tap) AddNode(_ net.Addr, r simnet.PacketReceiver) {
	t.network.mu.Lock()
	defer t.network.mu.Unlock()
	t.network.diverted[t.route()] = r
}

func (t *tap) start() {
	ctx, stop := context.WithCancel(t.life.ctx)
	t.stop = stop
	back, err := t.ListenPacket(ctx, "udp", anyPort)
	t.life.check(err)
	t.back = &quic.Transport{Conn: back}
	t.front = &quic.Transport{Conn: simnet.NewBlockingSimConn(net.UDPAddrFromAddrPort(t.route().to), t)}
	t.own(t.front.Conn.Close)

	listener, err := t.front.Listen(t.tlsAs(t.member.key, followProtocol, joinProtocol), tapConfig)
	t.life.check(err)
	t.running.Go(func() {
		for {
			conn, err := listener.Accept(ctx)
			if err != nil {
				return
			}
			t.running.Go(func() { t.serve(ctx, conn) })
		}
	})
}

// removeTaps closes the tapped connections. The followers then reach the members themselves.
func (l *life) removeTaps() {
	for _, t := range l.taps {
		t.stop()
		t.running.Wait()
		t.front.Close()
		t.back.Close()
		t.closeAll()
		t.AddNode(nil, nil)
	}
	l.taps = nil
}

func (t *tap) tlsAs(key *ecdsa.PrivateKey, protocols ...string) *tls.Config {
	cert, err := tlsutil.Certificate(key, "")
	t.life.check(err)
	return tlsutil.Mutual(cert, protocols, func(tlsutil.Peer) error { return nil })
}

func (t *tap) followerKey() *ecdsa.PrivateKey {
	key, err := addressbook.LoadKey(filepath.Join(t.follower.dataDir(), store.FollowerDir, "key.pem"))
	t.life.check(err)
	return key
}

// serve passes a connection of the follower on to the member.
func (t *tap) serve(ctx context.Context, front *quic.Conn) {
	protocol := front.ConnectionState().TLS.NegotiatedProtocol
	back, err := t.back.Dial(ctx, net.UDPAddrFromAddrPort(t.route().to), t.tlsAs(t.followerKey(), protocol), tapConfig)
	if err != nil {
		closeLike(front, err)
		return
	}
	if protocol == followProtocol {
		t.toMember.Store(back)
	}

	t.running.Go(func() { t.passStreams(ctx, back, front) })
	t.running.Go(func() { t.passBypasses(ctx, back, front, t.copyFrames) })
	t.running.Go(func() { t.passBypasses(ctx, front, back, copyAll) })
	t.passStreams(ctx, front, back)
}

// closeLike closes a connection for the reason for which another has ended.
func closeLike(conn *quic.Conn, cause error) {
	closed := &quic.ApplicationError{}
	errors.As(cause, &closed)
	conn.CloseWithError(closed.ErrorCode, closed.ErrorMessage)
}

// passStreams passes on the streams that one side opens.
func (t *tap) passStreams(ctx context.Context, from, to *quic.Conn) {
	for {
		in, err := from.AcceptStream(ctx)
		if err != nil {
			closeLike(to, err)
			return
		}
		if out, err := to.OpenStreamSync(ctx); err == nil {
			t.running.Go(func() { t.passStream(in, out) })
		}
	}
}

// passBypasses passes on the one-way streams that one side opens. Each bypass has one for frames, and
// then one for receipts.
func (t *tap) passBypasses(ctx context.Context, from, to *quic.Conn, copyFrames copier) {
	for {
		for _, c := range []copier{copyFrames, copyAll} {
			in, err := from.AcceptUniStream(ctx)
			if err != nil {
				return
			}
			out, err := to.OpenUniStreamSync(ctx)
			if err != nil {
				return
			}
			t.running.Go(func() { pass(out, in, c) })
		}
	}
}

func (t *tap) passStream(asker, answerer *quic.Stream) {
	pass(answerer, asker, func(to io.Writer, from *bufio.Reader) error {
		kind, err := copyOpening(to, from)
		up, down := t.copiersFor(kind)
		t.running.Go(func() { pass(asker, answerer, down) })
		if err != nil {
			return err
		}
		return up(to, from)
	})
}

// copier copies one direction of a stream, and may change it.
type copier func(to io.Writer, from *bufio.Reader) error

func copyAll(to io.Writer, from *bufio.Reader) error {
	_, err := from.WriteTo(to)
	return err
}

// The ends of one direction of a stream.
type (
	sendingEnd interface {
		io.WriteCloser
		Context() context.Context
		CancelWrite(quic.StreamErrorCode)
	}
	receivingEnd interface {
		io.Reader
		CancelRead(quic.StreamErrorCode)
	}
)

// pass runs a copier, and passes on how either side ends that direction.
func pass(to sendingEnd, from receivingEnd, c copier) {
	context.AfterFunc(to.Context(), func() { from.CancelRead(0) })
	if err := c(to, bufio.NewReader(from)); err != nil && !errors.Is(err, io.EOF) {
		to.CancelWrite(0)
	}
	to.Close()
}
