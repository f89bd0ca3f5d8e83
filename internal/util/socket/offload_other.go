//go:build !linux

package socket

import "net"

// Offload returns the socket unchanged: only Linux has generic receive offload.
func Offload(conn net.PacketConn, _ func(*net.UDPAddr) bool) net.PacketConn { return conn }
