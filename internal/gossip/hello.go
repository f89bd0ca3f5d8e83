package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Version is the version of the hello and of the messages after it. It changes whenever nodes of two versions would
// misunderstand each other.
const Version = 2

// helloSize is the length of a hello's body in bytes.
const helloSize = 1 + 2 + 32 + 8 + 8

// hello is the first frame of each side. The dialler sends first; the answer repeats the dialler's generation.
type hello struct {
	version    byte
	member     uint16   // sender's number in the founding book, or newcomer
	book       [32]byte // hash of the founding book
	instance   uint64   // random for each process
	generation uint64   // higher than that of any earlier connection of the dialler with this peer
}

func (h *hello) append(dst []byte) []byte {
	dst = append(dst, h.version)
	dst = binary.BigEndian.AppendUint16(dst, h.member)
	dst = append(dst, h.book[:]...)
	dst = binary.BigEndian.AppendUint64(dst, h.instance)
	return binary.BigEndian.AppendUint64(dst, h.generation)
}

// decodeHello decodes a hello. If the version differs, only the version is set.
func decodeHello(b []byte) (hello, error) {
	switch {
	case len(b) == 0:
		return hello{}, errors.New("empty hello")
	case b[0] != Version:
		return hello{version: b[0]}, nil
	case len(b) != helloSize:
		return hello{}, fmt.Errorf("hello of %d bytes", len(b))
	}
	return hello{
		version:    b[0],
		member:     binary.BigEndian.Uint16(b[1:]),
		book:       [32]byte(b[3:]),
		instance:   binary.BigEndian.Uint64(b[35:]),
		generation: binary.BigEndian.Uint64(b[43:]),
	}, nil
}
