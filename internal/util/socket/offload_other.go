//go:build !linux

package socket

import "net"

// Offload returns the socket unchanged: only on Linux are datagrams joined or repeated.
func Offload(conn net.PacketConn, _ func(*net.UDPAddr, int) bool) net.PacketConn { return conn }
