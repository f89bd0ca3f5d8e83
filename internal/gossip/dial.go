package gossip

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/quic-go/quic-go"
	"go.uber.org/zap"
)

// dial opens a connection to the peer whenever there is none, until the context ends.
//
// Both sides of a pair dial. The side with the lower rank waits less, so that the two seldom connect at the same time. If they do,
// link.beats decides.
func (p *peer) dial(ctx context.Context) {
	b := backoff{least: p.t.cfg.MinBackoff, most: p.t.cfg.MaxBackoff}
	pause := time.Duration(0)
	if p.rank < 0 {
		b.least = min(2*b.least, b.most)
		pause = b.next()
	}
	for p.await(ctx, pause, &b) {
		if err := p.connect(ctx); err != nil && ctx.Err() == nil {
			p.dialFailed(err, &b)
		}
		pause = max(b.next(), p.blockedFor())
	}
}

// await waits until the pause is over and there is no link, and returns false if the context ends first. Each time a link ends, a
// new pause begins.
func (p *peer) await(ctx context.Context, pause time.Duration, b *backoff) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case how := <-p.lost:
			b.adjust(how)
			timer.Reset(max(b.next(), p.blockedFor()))
		case <-p.moved:
			b.reset()
			timer.Reset(p.blockedFor())
		case <-timer.C:
			if !p.connected() && p.addr() != "" {
				return true
			}
		}
	}
}

// adjust sets the next pause according to how a link ended.
func (b *backoff) adjust(how ending) {
	switch how {
	case endedLate:
		b.reset()
	case endedBlamed:
		b.exhaust()
	case endedEarly: // continue as after a failed attempt
	}
}

// connect opens a connection, exchanges hellos and offers the link.
func (p *peer) connect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.t.cfg.HandshakeTimeout)
	defer cancel()
	p.mu.Lock()
	p.cancelDial = cancel
	p.mu.Unlock()
	all, err := resolve(ctx, p.addr(), p.t.quic.Conn.LocalAddr())
	if err != nil {
		return fmt.Errorf("resolve: %w", err)
	}
	p.setResolved(all)
	addr := net.UDPAddrFromAddrPort(all[rand.IntN(len(all))]) // at random, so that all are tried over time
	conn, err := p.t.quic.Dial(ctx, addr, p.clientTLS(addr), p.t.quicConfig(peerRequests))
	if err != nil {
		return fmt.Errorf("dial: %w", err)
	}
	if p.connected() { // the peer's own connection came first, and the peer does not know of this one yet
		return conn.CloseWithError(codeReplaced, "another connection is in use")
	}
	l, err := p.sendHello(conn)
	if err != nil {
		return err
	}
	p.offer(l)
	return nil
}

// sendHello exchanges hellos on a connection that this node opened.
func (p *peer) sendHello(conn *quic.Conn) (*link, error) {
	stream, err := conn.OpenStream()
	if err != nil {
		_ = conn.CloseWithError(codeUnresponsive, "no stream")
		return nil, fmt.Errorf("open stream: %w", err)
	}
	p.t.setHelloDeadline(stream)
	mine := p.t.hello(p.nextGeneration())
	if err = writeHello(stream, mine); err != nil {
		_ = conn.CloseWithError(codeUnresponsive, "hello not taken")
		return nil, fmt.Errorf("send hello: %w", err)
	}
	theirs, err := readHello(stream)
	if err == nil {
		err = p.check(theirs, conn)
	}
	if stray, ok := errors.AsType[*otherBookError](err); ok {
		err = p.compareBooks(conn, stray)
	}
	if err != nil {
		_ = conn.CloseWithError(p.closeReason(err))
		return nil, fmt.Errorf("read hello: %w", err)
	}
	_ = stream.SetDeadline(time.Time{})
	return &link{
		conn: conn, stream: stream, since: time.Now(), protocol: protocolOf(conn),
		instance: theirs.instance, generation: mine.generation,
	}, nil
}

// noCommonProtocol is the error of an acceptor that does not know the ALPN name: the TLS alert no_application_protocol
// (RFC 7301 §3.2) as QUIC reports it.
const noCommonProtocol quic.TransportErrorCode = 0x100 + 120

// dialFailed logs a failed attempt and adjusts the backoff. A peer that is simply down is only logged once the pauses have reached their
// maximum.
func (p *peer) dialFailed(err error, b *backoff) {
	var transport *quic.TransportError
	switch {
	case errors.Is(err, errRefused):
	case errors.Is(err, context.Canceled): // the peer's address has changed
	case blamed(err):
		b.exhaust()
		p.notices.blocksUs.warn(p.log(), "peer blocks this node for a while", zap.Error(err))
	case errors.As(err, &transport) && transport.Remote && transport.ErrorCode == noCommonProtocol:
		b.exhaust()
		p.notices.differs.warn(p.log(), "peer speaks another version", zap.Strings("versions", p.t.offered()),
			zap.String("hint", "run the newer of the two releases on both nodes"), zap.Error(err))
	case errors.As(err, &transport) && transport.Remote && transport.ErrorCode.IsCryptoError():
		b.exhaust()
		p.notices.refusesUs.warn(p.log(), "peer refuses this node's key", zap.Error(err),
			zap.String("address_book", p.t.bookHex))
	case b.exhausted() && !closedWith(err, codeReplaced):
		p.notices.unreachable.warn(p.log(), "peer cannot be reached", zap.Error(err))
	default:
		p.log().Debug("peer not reached", zap.Error(err))
	}
}
