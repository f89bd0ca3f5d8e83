package broker

import (
	"bufio"
	"bytes"

	"github.com/foxmq/foxmq/internal/broker/netio"
)

// In all tests, a read buffer is overwritten as soon as its client releases it.
func init() {
	put, poison := netio.Recycle, bytes.Repeat([]byte{'!'}, netio.BufferSize)
	netio.Recycle = func(in *bufio.Reader) {
		in.Reset(bytes.NewReader(poison))
		_, _ = in.Peek(netio.BufferSize) // cannot fail
		put(in)
	}
}
