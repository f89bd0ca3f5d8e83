package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

const (
	headSize  = 8
	chunkSize = 64 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ChunkWriter writes a stream with checksums, which reveal changed, missing and added bytes. After
// an error, every call returns that error.
//
// A chunk is a length (4 bytes), a checksum (4 bytes) and up to 64 KiB of data. The checksum is
// CRC-32C over the lengths and data of all chunks so far, so chunks cannot be reordered. An empty
// chunk marks the end, and nothing may follow it. Numbers are big-endian.
type ChunkWriter struct {
	to    io.Writer
	sum   uint32
	chunk []byte // the chunk being filled; it begins with space for the length and checksum
	err   error
}

// NewChunkWriter returns a ChunkWriter. The stream is complete only after Close.
func NewChunkWriter(to io.Writer) *ChunkWriter {
	return &ChunkWriter{to: to, chunk: make([]byte, headSize, headSize+chunkSize)}
}

// Write implements io.Writer.
func (w *ChunkWriter) Write(b []byte) (n int, err error) {
	for n < len(b) && w.err == nil {
		room := cap(w.chunk) - len(w.chunk)
		piece := b[n:min(len(b), n+room)]
		w.chunk = append(w.chunk, piece...)
		n += len(piece)
		if len(w.chunk) == cap(w.chunk) {
			w.flush()
		}
	}
	return n, w.err
}

// Close writes the buffered data and the end mark. It does not close the underlying writer.
func (w *ChunkWriter) Close() error {
	if len(w.chunk) > headSize {
		w.flush()
	}
	w.flush() // an empty chunk is the end mark
	return w.err
}

func (w *ChunkWriter) flush() {
	if w.err != nil {
		return
	}

	length, bytes := w.chunk[:4], w.chunk[headSize:]
	binary.BigEndian.PutUint32(length, uint32(len(bytes)))
	w.sum = crc32.Update(w.sum, castagnoli, length)
	w.sum = crc32.Update(w.sum, castagnoli, bytes)
	binary.BigEndian.PutUint32(w.chunk[4:], w.sum)

	_, w.err = w.to.Write(w.chunk)
	w.chunk = w.chunk[:headSize]
}

// ErrDamaged is wrapped by a ChunkReader's errors about the format.
var ErrDamaged = errors.New("damaged")

// ChunkReader reads what a ChunkWriter wrote. It returns io.EOF only after the end mark. After an
// error, every call returns that error.
type ChunkReader struct {
	from  io.Reader
	sum   uint32
	at    int64 // number of valid bytes read
	chunk [headSize + chunkSize]byte
	rest  []byte // unread part of the chunk
	err   error
}

// NewChunkReader returns a ChunkReader for a stream that a ChunkWriter wrote.
func NewChunkReader(from io.Reader) *ChunkReader { return &ChunkReader{from: from} }

// Read implements io.Reader.
func (r *ChunkReader) Read(b []byte) (int, error) {
	for len(r.rest) == 0 && r.err == nil {
		r.err = r.next()
	}
	if len(r.rest) == 0 {
		return 0, r.err
	}

	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// next reads and verifies a chunk, and sets r.rest to its data.
func (r *ChunkReader) next() error {
	head := r.chunk[:headSize]
	if _, err := io.ReadFull(r.from, head); err != nil {
		return r.short(err)
	}
	length := binary.BigEndian.Uint32(head)
	if length > chunkSize {
		return r.damage("wrong length")
	}

	bytes := r.chunk[headSize : headSize+length]
	if _, err := io.ReadFull(r.from, bytes); err != nil {
		return r.short(err)
	}
	r.sum = crc32.Update(r.sum, castagnoli, head[:4])
	r.sum = crc32.Update(r.sum, castagnoli, bytes)
	if r.sum != binary.BigEndian.Uint32(head[4:]) {
		return r.damage("wrong checksum")
	}

	r.at += headSize + int64(length)
	if length == 0 {
		return r.end()
	}
	r.rest = bytes
	return nil
}

// end returns io.EOF if nothing follows the end mark.
func (r *ChunkReader) end() error {
	n, err := io.ReadFull(r.from, r.chunk[:1])
	if n > 0 {
		return r.damage("extra bytes after the end")
	}
	return err
}

// short turns an early end of the input into ErrDamaged.
func (r *ChunkReader) short(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return r.damage("the rest is missing")
	}
	return err
}

func (r *ChunkReader) damage(what string) error {
	return fmt.Errorf("%w: %s after %d bytes", ErrDamaged, what, r.at)
}
