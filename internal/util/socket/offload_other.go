//go:build !linux

package socket

import "net"

// Offload returns the socket: only Linux has generic receive offload.
func Offload(conn net.PacketConn) net.PacketConn { return conn }
