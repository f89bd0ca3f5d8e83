//go:build unix

package socket

import (
	"net"
	"syscall"
)

// buffers returns the sizes of the socket's buffers in bytes, if known.
func buffers(conn *net.UDPConn) (receive, send int, ok bool) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, 0, false
	}
	var err1, err2 error
	err = raw.Control(func(fd uintptr) {
		receive, err1 = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF)
		send, err2 = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_SNDBUF)
	})
	return receive, send, err == nil && err1 == nil && err2 == nil
}
