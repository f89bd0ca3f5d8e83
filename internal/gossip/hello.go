package gossip

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/quic-go/quic-go"
	"go.uber.org/zap"
)

// Version is the version of the hello and of the messages after it. It changes whenever nodes of
// two versions would misunderstand each other.
const Version = 2

// helloSize is the length of a hello's body in bytes.
const helloSize = 1 + 2 + 32 + 8 + 8

// hello is the first frame that each side sends on a connection. The dialler sends first; the
// answer repeats the dialler's generation. Its encoding is its fields in this order.
type hello struct {
	Version byte

	// Sender's number in the cluster's first address book, or the constant newcomer if the sender
	// joined later.
	Member uint16

	Book       [32]byte // hash of that address book
	Instance   uint64   // random ID of the sender's process
	Generation uint64   // counter that the dialler raises for each new connection with this peer
}

func (h *hello) append(dst []byte) []byte {
	dst, _ = binary.Append(dst, binary.BigEndian, h) // fails only for types without a fixed size
	return dst
}

// decodeHello decodes a hello. If the version differs, only the version is set. Errors
// wrap errHello.
func decodeHello(b []byte) (h hello, err error) {
	switch {
	case len(b) == 0:
		return hello{}, fmt.Errorf("%w: empty hello", errHello)
	case b[0] != Version:
		return hello{Version: b[0]}, nil
	case len(b) != helloSize:
		return hello{}, fmt.Errorf("%w: hello of %d bytes", errHello, len(b))
	}
	_, err = binary.Decode(b, binary.BigEndian, &h)
	return h, err
}

// errHello is wrapped by errors about a malformed hello.
var errHello = errors.New("malformed hello")

// hello returns this node's hello for a connection with the given hello.Generation.
func (t *Transport) hello(generation uint64) *hello {
	return &hello{
		Version: Version, Member: uint16(t.founder(&t.cfg.Key.PublicKey)), Book: t.book,
		Instance: t.instance, Generation: generation,
	}
}

// check returns an error if the peer's hello has another version, another cluster or a wrong member
// number. It logs the first two cases.
func (p *peer) check(theirs hello, conn *quic.Conn) error {
	remote := conn.RemoteAddr()
	switch {
	case theirs.Version != Version:
		p.notices.differs.warn(p.log(), "peer speaks another version", zap.Stringer("remote_addr", remote),
			zap.Int("version", Version), zap.Uint8("peer_version", theirs.Version))
		return fmt.Errorf("%w: version %d", errRefused, theirs.Version)
	case theirs.Book != p.t.book:
		return p.refuseBook(theirs.Book, conn)
	case int(theirs.Member) != p.t.founder(p.key):
		return fmt.Errorf("%w: claims to be member %d", errHello, theirs.Member)
	}
	return nil
}

// refuseBook refuses a peer that seems to be of another cluster. From foxmq-gossip/3 on, a
// node without data can then ask the other for the cluster's first address book, and adopt
// it (founding.go).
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

// closeReason returns the code and reason for closing a connection after an error in the hellos. A
// malformed hello is treated like a malformed message.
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

// readHello reads a hello. If the hello is malformed, the error wraps errHello.
func readHello(r io.Reader) (hello, error) {
	b, err := readFrame(r, maxHello)
	if _, ok := errors.AsType[*frameError](err); ok {
		return hello{}, fmt.Errorf("%w: %w", errHello, err)
	}
	if err != nil {
		return hello{}, err
	}
	return decodeHello(b)
}
