package broker

import (
	"errors"
	"io"
	"net"
	"syscall"

	"go.uber.org/zap"
)

// tellRefusal logs a refusal with the client's identity. The log has a rate limit.
func (c *client) tellRefusal(what string, why zap.Field) {
	c.logTo(c.broker.refusals, zap.InfoLevel, what, why)
}

// hasGone reports whether the client has simply closed the connection, as the health checks of load balancers do.
func hasGone(err error) bool {
	for _, gone := range []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, gone) {
			return true
		}
	}
	return false
}
