//go:build unix

package netio

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// canReadNow says whether readNow works.
const canReadNow = true

// peek returns the unread input of a socket without consuming it. The second result (all) is false if buf is full or the connection has
// ended.
func peek(socket syscall.RawConn, buf []byte) (input []byte, all bool) {
	_ = socket.Control(func(fd uintptr) { // fails if the socket is closed
		n, _, err := syscall.Recvfrom(int(fd), buf, syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		input, all = buf[:max(n, 0)], n > 0 && n < len(buf) || errors.Is(err, syscall.EAGAIN)
	})
	return input, all
}

// readNow reads from a non-blocking socket. It returns at least one byte, or errNothingYet, or another error.
func readNow(fd uintptr, p []byte) (int, error) {
	for {
		n, err := syscall.Read(int(fd), p)
		switch {
		case n > 0:
			return n, nil
		case err == nil:
			return 0, io.EOF
		case errors.Is(err, syscall.EAGAIN):
			return 0, errNothingYet
		case !errors.Is(err, syscall.EINTR):
			return 0, os.NewSyscallError("read", err)
		}
	}
}

// writeNow writes as much as a socket accepts without blocking, and ignores errors.
func writeNow(fd uintptr, p []byte) int {
	n, _ := syscall.Write(int(fd), p)
	return max(n, 0)
}
