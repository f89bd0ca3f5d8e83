package gossip

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// frameHeader is the size of the big-endian length that precedes each frame. A frame holds a hello
// (see hello.go), a message, a request, or what a Bypass carries.
const frameHeader = 4

// maxHello limits the hello of any version, in bytes.
const maxHello = 1024

// maxPrealloc is the most memory that is allocated before a frame's body arrives; for a larger
// frame the buffer grows as data arrives. The size is enough for an event with 1 MiB of payload,
// the default of driver.Policy.MaxPayload.
const maxPrealloc = 1<<20 + 64<<10

// frameError reports an invalid frame. Unlike a connection error it is the peer's fault.
type frameError struct{ length, limit int }

func (e *frameError) Error() string {
	return fmt.Sprintf("frame of %d bytes, at least 1 and at most %d allowed", e.length, e.limit)
}

// readFrame reads a frame of at most limit bytes and returns its body.
func readFrame(r io.Reader, limit int) ([]byte, error) {
	length, err := readLength(r, limit)
	if err != nil {
		return nil, err
	}
	return readBody(r, length, maxPrealloc)
}

// readLength reads the header of a frame of at most limit bytes.
func readLength(r io.Reader, limit int) (int, error) {
	var header [frameHeader]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return 0, err
	}
	length := int(binary.BigEndian.Uint32(header[:]))
	if length <= 0 || length > limit { // negative where int has 32 bits
		return 0, &frameError{length, limit}
	}
	return length, nil
}

// readBody reads the body of a frame. It allocates at most prealloc bytes before data arrives.
func readBody(r io.Reader, length, prealloc int) ([]byte, error) {
	body, err := codec.ReadAnnounced(r, length, prealloc)
	if err != nil {
		return nil, fmt.Errorf("read frame: %w", err)
	}
	return body, nil
}

// appendLength appends the header of a frame.
func appendLength(dst []byte, length int) []byte {
	return binary.BigEndian.AppendUint32(dst, uint32(length))
}

// beginFrame appends space for a frame's header; endFrame fills it in once the body is appended.
func beginFrame(dst []byte) []byte { return append(dst, make([]byte, frameHeader)...) }

func endFrame(frame []byte) []byte {
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-frameHeader))
	return frame
}

// An epoch is one hashgraph; a recovery or a change of members begins the next. After the first
// epoch, each message is prefixed with epochMark (no message begins with that byte) and the epoch's
// number, so that events of other epochs are not mistaken for forgeries.
const epochMark = 8

// epochSize is the maximum number of bytes that appendEpoch appends.
const epochSize = 1 + binary.MaxVarintLen64

func appendEpoch(dst []byte, epoch uint64) []byte {
	if epoch == 0 {
		return dst
	}
	return binary.AppendUvarint(append(dst, epochMark), epoch)
}

// cutEpoch splits the non-empty body of a frame into epoch and message.
func cutEpoch(body []byte) (epoch uint64, message []byte, err error) {
	if body[0] != epochMark {
		return 0, body, nil
	}
	epoch, n := binary.Uvarint(body[1:])
	if n <= 0 || epoch == 0 {
		return 0, nil, event.ErrMalformed
	}
	return epoch, body[1+n:], nil
}
