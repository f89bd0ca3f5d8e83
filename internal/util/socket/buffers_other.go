//go:build !unix

package socket

import "net"

// buffers returns the sizes of the socket's buffers in bytes, if known.
func buffers(*net.UDPConn) (receive, send int, ok bool) { return 0, 0, false }
