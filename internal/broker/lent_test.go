package broker

import (
	"bufio"
	"bytes"
)

// In all tests, a read buffer is overwritten as soon as its client releases it.
func init() {
	put, poison := recycle, bytes.Repeat([]byte{'!'}, readBufferSize)
	recycle = func(in *bufio.Reader) {
		in.Reset(bytes.NewReader(poison))
		_, _ = in.Peek(readBufferSize) // cannot fail
		put(in)
	}
}
