package broker

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// PoolIncomingBytes counts the long packets that are being received or handled, and the commands in backlogs.
const (
	// freeIncoming is how many bytes of a packet, and of a backlog, are not counted. So small packets never wait.
	freeIncoming = 64 << 10
	// incomingWait is how long a packet waits for room. It is limited because a waiting reader does not notice that its client has
	// gone.
	incomingWait = 30 * time.Second
)

var errNoRoomToReceive = lawful{&mqtt.Error{Code: mqtt.QuotaExceeded, Detail: "the user has its whole share of the memory for long packets"}}

// countPacket charges the user for a packet that is being received and has grown to the given size.
//
// While less than a quarter of the pool is used, a packet takes only its size so far; otherwise a client could reserve much memory
// by sending a few bytes. Beyond that, it waits for room for a packet of the maximum size; otherwise partly received packets could
// all wait for each other.
func (c *client) countPacket(bytes int) error {
	b, held := c.broker, int(c.input.packet)
	if bytes = min(bytes, c.terms.MaxPacketSize); bytes <= max(held, freeIncoming) {
		return nil
	}
	if !c.takeBelow(PoolIncomingBytes, bytes-held, b.PoolSize(PoolIncomingBytes)/4) {
		bytes = c.terms.MaxPacketSize
		if err := c.awaitIncoming(bytes - held); err != nil {
			return err
		}
	}
	c.input.packet = int32(bytes)
	return nil
}

// awaitIncoming takes so many bytes as soon as the user's share allows it. That time does not count for the keep alive.
func (c *client) awaitIncoming(bytes int) error {
	c.source.pause()
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.ctx, incomingWait)
	defer cancel()
	switch {
	case c.await(ctx, PoolIncomingBytes, bytes):
		c.source.putOff(time.Since(began))
		return nil
	case c.ctx.Err() != nil:
		return errClosing
	}
	return errNoRoomToReceive
}

// releasePacket returns to the pool what CountPacket has taken, except for keep bytes.
func (c *client) releasePacket(keep int32) {
	if c.input.packet > keep {
		c.charge(PoolIncomingBytes, int(keep-c.input.packet))
		c.input.packet = keep
	}
}

// resize changes the size of the backlog, and charges the user in steps of intake.FreeBytes. The first step is free, since
// backlogLimit always allows it. The caller holds mu.
func (b *backlog) resize(more int) {
	if steps := max(1, (b.bytes+more)/freeIncoming) - max(1, b.bytes/freeIncoming); steps != 0 {
		b.client.charge(PoolIncomingBytes, steps*freeIncoming)
	}
	b.bytes += more
}

// backlogLimit returns the size of the backlog above which the reader pauses.
func (c *client) backlogLimit() int {
	if c.backlog.exceeds(freeIncoming) && !c.hasRoom(PoolIncomingBytes, freeIncoming) {
		return min(freeIncoming, c.terms.MaxPacketSize)
	}
	return c.terms.MaxPacketSize
}
