package socket

import (
	"math"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// LimitRetransmission makes a TCP connection fail when data has stayed unacknowledged for so long.
// It does nothing for other connections.
func LimitRetransmission(conn net.Conn, limit time.Duration) {
	tcp := tcpOf(conn)
	if tcp == nil {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}

	// Without the option, the connection lasts until its keep alive ends it.
	milliseconds := int(min(limit.Milliseconds(), math.MaxInt32))
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, milliseconds)
	})
}

// CountsAcknowledged reports whether Acknowledged works for this kind of connection.
func CountsAcknowledged(conn net.Conn) bool { return tcpOf(conn) != nil }

// Acknowledged returns how many bytes the peer of a TCP connection has acknowledged, or 0 if that is unknown.
func Acknowledged(conn net.Conn) (bytes uint64) {
	tcp := tcpOf(conn)
	if tcp == nil {
		return 0
	}

	withDescriptor(tcp, func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			bytes = info.Bytes_acked
		}
	})
	return bytes
}
