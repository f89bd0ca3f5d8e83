package gossip

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/quic-go/quic-go"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/tlsutil"
)

// errRefused is wrapped by the refusal of a peer, which has been logged.
var errRefused = errors.New("refused")

// errHello is wrapped by errors about a malformed hello.
var errHello = errors.New("malformed hello")

// clientTLS returns the configuration for dialling the peer.
func (p *peer) clientTLS(remote net.Addr) *tls.Config {
	return tlsutil.Mutual(p.t.cert, p.t.offered(), func(who tlsutil.Peer) error {
		if p.key.Equal(who.Key) {
			return nil
		}
		p.notices.wrongKey.warn(p.log(), "peer's address answers with another key",
			p.t.describe(who, remote)...)
		return fmt.Errorf("%w: not the key of member %d", errRefused, p.number())
	})
}

// serverTLS returns the configuration for accepting members' connections.
func (t *Transport) serverTLS() *tls.Config {
	config := t.memberTLS(nil)
	config.GetConfigForClient = func(client *tls.ClientHelloInfo) (*tls.Config, error) {
		t.noticeOutdated(client)
		return t.memberTLS(client.Conn.RemoteAddr()), nil
	}
	return config
}

// memberTLS returns the configuration for a connection that a member opens from the remote address.
func (t *Transport) memberTLS(remote net.Addr) *tls.Config {
	return tlsutil.Mutual(t.cert, t.offered(), func(who tlsutil.Peer) error {
		switch own := t.cfg.Key.PublicKey.Equal(who.Key); {
		case !own && t.view.Load().find(who.Key) == nil:
			t.strangers.Add(1)
			t.strange.warn(t.log, "peer's key is not in the address book", t.describe(who, remote)...)
			return fmt.Errorf("%w: key is not in the address book", errRefused)
		case own && t.isSelf(who):
			return fmt.Errorf("%w: the other side is this process", errRefused)
		case own:
			t.strangers.Add(1)
			t.reportDouble(who, remote)
			return fmt.Errorf("%w: key is this node's own", errRefused)
		}
		return nil
	})
}

// describe returns log fields about a node with a wrong key. Its name is the hash of its address book if it is a foxmq
// node, but is not proven.
func (t *Transport) describe(who tlsutil.Peer, remote net.Addr) []zap.Field {
	return []zap.Field{
		zap.Stringer("remote_addr", remote),
		zap.String("peer_key", addressbook.Fingerprint(who.Key)),
		zap.String("address_book", t.bookHex),
		zap.String("peer_address_book", who.Name),
	}
}

// identify returns the member whose key the other side has proved.
func (t *Transport) identify(state tls.ConnectionState) (*peer, error) {
	who, err := tlsutil.Proven(state)
	if err != nil {
		return nil, err
	}
	p := t.view.Load().find(who.Key)
	if p == nil {
		return nil, errRefused
	}
	return p, nil
}

// hello returns this node's hello for a connection of that generation.
func (t *Transport) hello(generation uint64) *hello {
	return &hello{
		version: Version, member: uint16(t.founder(&t.cfg.Key.PublicKey)), book: t.book,
		instance: t.instance, generation: generation,
	}
}

// check refuses a peer whose hello does not match, and logs why.
func (p *peer) check(theirs hello, conn *quic.Conn) error {
	remote := conn.RemoteAddr()
	switch {
	case theirs.version != Version:
		p.notices.differs.warn(p.log(), "peer speaks another version", zap.Stringer("remote_addr", remote),
			zap.Int("version", Version), zap.Uint8("peer_version", theirs.version))
		return fmt.Errorf("%w: version %d", errRefused, theirs.version)
	case theirs.book != p.t.book:
		return p.refuseBook(theirs.book, conn)
	case int(theirs.member) != p.t.founder(p.key):
		return fmt.Errorf("%w: claims to be member %d", errHello, theirs.member)
	}
	return nil
}

// refuseBook refuses a peer that seems to be of another cluster. With foxmq-gossip/3 the two may still find out that it is the same
// cluster.
func (p *peer) refuseBook(book [sha256.Size]byte, conn *quic.Conn) error {
	fields := []zap.Field{
		zap.Stringer("remote_addr", conn.RemoteAddr()), zap.String("address_book", p.t.bookHex),
		zap.String("peer_address_book", hex.EncodeToString(book[:])),
	}
	old := protocolOf(conn) < 3
	if old && p.t.seeksFoundingBook() {
		fields = append(fields, zap.String("hint",
			"use the address book that the cluster was founded with until all nodes run this release"))
	}
	p.notices.differs.warn(p.log(), "peer has another address book", fields...)
	if old {
		return fmt.Errorf("%w: address book %x", errRefused, book)
	}
	return &otherBookError{book}
}

// closeReason returns the code and reason for closing a connection after an error in the hellos. A malformed hello is
// treated like a malformed message.
func (p *peer) closeReason(err error) (quic.ApplicationErrorCode, string) {
	switch {
	case errors.Is(err, errHello):
		p.punishMalformed(err)
		return codeMalformed, "malformed hello"
	case errors.Is(err, errAnswer):
		p.punishMalformed(err)
		return codeMalformed, "malformed answer"
	case errors.Is(err, errRefused):
		return codeRefused, "version or address book differs"
	}
	return codeUnresponsive, "no hello"
}

func writeHello(w io.Writer, h *hello) error {
	_, err := w.Write(endFrame(h.append(beginFrame(nil))))
	return err
}

// readHello reads a hello; its error wraps errHello if that is malformed.
func readHello(r io.Reader) (hello, error) {
	b, err := readFrame(r, maxHello)
	if err != nil {
		var frame *frameError
		if errors.As(err, &frame) {
			err = fmt.Errorf("%w: %w", errHello, err)
		}
		return hello{}, err
	}
	h, err := decodeHello(b)
	if err != nil {
		return hello{}, fmt.Errorf("%w: %w", errHello, err)
	}
	return h, nil
}
