// Package codec reads and writes blocks of bytes, each behind its length as an unsigned varint. An empty block marks the
// end of a list.
package codec

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// ErrMalformed means that bytes from elsewhere are not what they should be.
var ErrMalformed = errors.New("malformed")

// AppendBlock appends a block.
func AppendBlock(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// trusted is how much memory is allocated for a length that was only claimed, in bytes.
const trusted = 1 << 20

// ReadBlock reads a block of at most limit bytes.
func ReadBlock(r *bufio.Reader, limit int) ([]byte, error) {
	length, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if length > uint64(limit) {
		return nil, fmt.Errorf("%w: %d bytes, at most %d allowed", ErrMalformed, length, limit)
	}
	b := make([]byte, min(int(length), trusted))
	for have := 0; ; {
		n, err := io.ReadFull(r, b[have:])
		if err != nil {
			return nil, err
		}
		if have += n; have == int(length) {
			return b, nil
		}
		grown := make([]byte, min(int(length), 2*have))
		copy(grown, b)
		b = grown
	}
}

// Writer writes blocks through a buffer. After an error it only returns that error.
type Writer struct {
	to  *bufio.Writer
	err error
}

// NewWriter returns a Writer.
func NewWriter(to io.Writer) *Writer { return &Writer{to: bufio.NewWriterSize(to, 64<<10)} }

// Number writes a number as an unsigned varint.
func (w *Writer) Number(v uint64) error {
	if w.err == nil {
		_, w.err = w.to.Write(binary.AppendUvarint(w.to.AvailableBuffer(), v))
	}
	return w.err
}

// Block writes a block.
func (w *Writer) Block(b []byte) error {
	if w.Number(uint64(len(b))) == nil {
		_, w.err = w.to.Write(b)
	}
	return w.err
}

// Record writes a key and a value.
func (w *Writer) Record(key, value []byte) error {
	_ = w.Block(key) // the next call returns the error
	return w.Block(value)
}

// End writes an empty block and empties the buffer.
func (w *Writer) End() error {
	_ = w.Number(0) // Flush returns the error
	return w.Flush()
}

// Flush empties the buffer. If NewWriter was given a bufio.Writer of 64 KiB or more, it is that one.
func (w *Writer) Flush() error {
	if w.err == nil {
		w.err = w.to.Flush()
	}
	return w.err
}

// Err returns the error of writing, if there was one.
func (w *Writer) Err() error { return w.err }
