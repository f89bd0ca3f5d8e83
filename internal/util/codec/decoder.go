// Package codec has the parts that binary formats share. A [Decoder] reads fields from memory. A
// [BlockWriter] and [ReadBlock] write and read streams of blocks, which are bytes preceded by their
// length. A [ChunkWriter] and a [ChunkReader] protect a stream with checksums.
package codec

import (
	"encoding/binary"
	"fmt"
)

// Decoder reads the fields of an encoding in memory. It keeps the first error, and later reads
// return zero values, so a caller reads all fields and checks Err once. It returns parts of its
// input, without copying them.
type Decoder struct {
	Rest []byte // the input that has not been read yet
	Err  error

	malformed error
}

// NewDecoder returns a decoder of b. Its errors wrap the given error.
func NewDecoder(b []byte, malformed error) Decoder { return Decoder{Rest: b, malformed: malformed} }

// Fail records what is wrong with the input, unless there is an error already.
func (d *Decoder) Fail(what string) {
	if d.Err == nil {
		d.Err = fmt.Errorf("%w: %s", d.malformed, what)
	}
}

// Resume continues after another function has decoded a part of Rest. Pass it the bytes that the
// function left, and its error.
func (d *Decoder) Resume(rest []byte, err error) {
	switch {
	case d.Err != nil:
	case err != nil:
		d.Err = fmt.Errorf("%w: %w", d.malformed, err)
	default:
		d.Rest = rest
	}
}

// Byte reads one byte.
func (d *Decoder) Byte() byte {
	if d.Err != nil || len(d.Rest) == 0 {
		d.Fail("truncated")
		return 0
	}
	b := d.Rest[0]
	d.Rest = d.Rest[1:]
	return b
}

// Fixed reads a field of n bytes. After an error it returns n zeros, so that the result always
// converts to an array.
func (d *Decoder) Fixed(n int) []byte {
	if d.Err != nil || len(d.Rest) < n {
		d.Fail("truncated")
		return make([]byte, n)
	}
	b := d.Rest[:n:n]
	d.Rest = d.Rest[n:]
	return b
}

// Uvarint reads an unsigned varint. It must be in its shortest form, so that each value has
// one encoding.
func (d *Decoder) Uvarint() uint64 {
	v, n := binary.Uvarint(d.Rest)
	padded := n > 1 && d.Rest[n-1] == 0
	if d.Err != nil || n <= 0 || padded {
		d.Fail("bad varint")
		return 0
	}
	d.Rest = d.Rest[n:]
	return v
}

// AtMost reads an unsigned varint that must not exceed limit.
func (d *Decoder) AtMost(limit uint64) uint64 {
	v := d.Uvarint()
	if v > limit {
		d.Fail("number too large")
		return 0
	}
	return v
}

// Block reads a length of at most limit, and that many bytes.
func (d *Decoder) Block(limit uint64) []byte {
	n := d.Uvarint()
	if d.Err != nil || n > limit || n > uint64(len(d.Rest)) {
		d.Fail("truncated")
		return nil
	}
	b := d.Rest[:n:n]
	d.Rest = d.Rest[n:]
	return b
}

// Each reads a count of at most limit, and calls read that many times. It stops at the first error.
func (d *Decoder) Each(limit uint64, read func()) {
	for n := d.AtMost(limit); n > 0 && d.Err == nil; n-- {
		read()
	}
}
