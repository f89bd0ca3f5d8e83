package broker

import (
	"errors"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

const (
	// paceBurst sets the burst size: after a pause, a client may send at once what its rate allows in this time.
	paceBurst = 5 * time.Second
	// haste is how long a client may exceed its rate without a pause before it is disconnected.
	haste = time.Minute
)

// errTooFast disconnects a client that does not slow down.
var errTooFast = errors.New("the client publishes too fast")

// meter enforces a rate with the generic cell rate algorithm (ITU-T I.371, annex A).
type meter struct {
	due int64 // when what has been taken would have come at exactly that rate, on the broker's clock
}

// take counts n units at a rate of so many per second, and returns how much too early they are. A rate of 0 means no
// limit.
func (m *meter) take(n, rate int, now int64) time.Duration {
	if rate == 0 {
		return 0
	}
	m.due = max(m.due, now) + int64(n)*second/int64(rate)
	return max(0, time.Duration(m.due-now)-paceBurst)
}

// pace enforces the rates of publishes and of their bytes.
type pace struct{ messages, bytes meter }

// take counts a publish, and returns how much too early it is.
func (p *pace) take(size, rate, byteRate int, now int64) time.Duration {
	return max(p.messages.take(1, rate, now), p.bytes.take(size, byteRate, now))
}

// keepPace delays the reader of a client that exceeds its own rate or its user's. Nothing is lost, and the keep alive
// does not run meanwhile. A client that never pauses is disconnected in the end.
func (u *publisher) keepPace(p *mqtt.Publish) error {
	c := u.client
	config := c.broker.limits.Load()
	if c.program != nil || config.MaxPublishRate == 0 && config.MaxPublishBytes == 0 && !c.userQuota.limitsRate() {
		u.hasty = 0
		return nil
	}
	now, size := c.broker.elapsed(), len(p.Topic)+len(p.Payload)+len(p.Forward)
	wait := u.pace.take(size, config.MaxPublishRate, config.MaxPublishBytes, now)
	if wait = max(wait, c.userQuota.take(size, now)); wait == 0 {
		u.hasty = 0
		return nil
	}
	if u.hasty == 0 {
		u.hasty = now
		c.broker.counters.heldUp.Add(1)
	}
	if time.Duration(now-u.hasty)+wait > haste {
		return errTooFast
	}
	c.source.pause()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-c.ctx.Done():
		return errClosing
	case <-timer.C:
		return nil
	}
}
