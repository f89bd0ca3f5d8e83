//go:build !linux

package socket

import (
	"net"
	"time"
)

// LimitRetransmission does nothing on this system.
func LimitRetransmission(net.Conn, time.Duration) {}
