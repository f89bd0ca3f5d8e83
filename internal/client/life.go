package client

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// errSilent ends a connection on which the server has sent nothing for too long.
var errSilent = errors.New("the server does not answer")

// life records signs that the server is alive.
type life struct {
	packets atomic.Uint64 // the number of packets received
	busy    atomic.Bool   // a packet is being handled, so others may be waiting unread
}

func (l *life) begin() {
	l.packets.Add(1)
	l.busy.Store(true)
}

func (l *life) end() { l.busy.Store(false) }

// interval returns the keep alive; 0 means none.
func (c *Client) interval() time.Duration {
	seconds := c.options.KeepAlive
	if c.connack.HasServerKeepAlive {
		seconds = c.connack.ServerKeepAlive
	}
	return time.Duration(seconds) * time.Second
}

// keepAlive sends a PINGREQ twice per interval, and ends the connection when nothing has arrived for one and a half intervals.
func (c *Client) keepAlive(interval time.Duration) {
	tick := time.NewTicker(interval / 2)
	defer tick.Stop()
	for heard, silent := uint64(0), 0; ; {
		select {
		case <-c.done:
			return
		case <-tick.C:
		}
		if now := c.life.packets.Load(); now != heard || c.life.busy.Load() {
			heard, silent = now, 0
		} else if silent++; silent > 2 {
			c.fail(errSilent)
			return
		}
		c.answer(&mqtt.Pingreq{})
	}
}
