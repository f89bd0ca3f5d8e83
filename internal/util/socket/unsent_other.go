//go:build !linux

package socket

import (
	"net"
	"time"
)

// LimitRetransmission does nothing on this system.
func LimitRetransmission(net.Conn, time.Duration) {}

// CountsAcknowledged returns false on this system.
func CountsAcknowledged(net.Conn) bool { return false }

// Acknowledged returns 0 on this system.
func Acknowledged(net.Conn) uint64 { return 0 }
