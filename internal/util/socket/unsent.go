package socket

import "net"

// DiscardOnClose sets whether closing a TCP connection resets it, and discards the data that the
// peer has not acknowledged. It does nothing for other connections.
func DiscardOnClose(conn net.Conn, discard bool) {
	seconds := -1 // the system goes on sending in the background
	if discard {
		seconds = 0
	}
	if tcp := tcpOf(conn); tcp != nil {
		_ = tcp.SetLinger(seconds) // fails only if it is closed
	}
}

// tcpOf returns the TCP connection below TLS or WebSocket, or nil.
func tcpOf(conn net.Conn) *net.TCPConn {
	switch conn := conn.(type) {
	case *net.TCPConn:
		return conn
	case interface{ NetConn() net.Conn }:
		return tcpOf(conn.NetConn())
	case interface{ Transport() net.Conn }:
		return tcpOf(conn.Transport())
	}
	return nil
}
