package join

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"
)

// yielding is a history that keeps the function which tells it to leave the link to the node.
type yielding struct {
	erasures
	needsLink *atomic.Pointer[func(bool) bool]
}

func (y yielding) YieldTo(needsLink func(bool) bool) { y.needsLink.Store(&needsLink) }

func TestHistoryYieldsWhileAFollowerLags(t *testing.T) {
	run(t, 1, func(c *cluster) {
		m, f := c.members[0], c.newMachine()
		history := yielding{erasures{&f.erasure}, new(atomic.Pointer[func(bool) bool])}
		f.cfg.History = history
		c.check(f.join(c.invite(0)))
		c.start(f)

		yields := func(readerWaits bool) bool { return (*history.needsLink.Load())(readerWaits) }
		if yields(false) {
			c.t.Error("the history yields although the follower keeps up")
		}

		// The next feed is silent, while the member still reports its index.
		m.lie.Store(new(lie(func(ctx context.Context, _ io.Writer) error { <-ctx.Done(); return nil })))
		f.stop()
		f.launch()
		m.publish(1, 1)
		time.Sleep(3 * time.Second)
		if !yields(false) {
			c.t.Error("the history does not yield although the follower lags")
		}
		if yields(true) {
			c.t.Error("a reader must wait although the follower lags only a little")
		}
		time.Sleep(2 * time.Second)
		if !yields(true) {
			c.t.Error("a reader may use the link although the follower could be declared dead")
		}

		m.lie.Store(nil)
		f.works(m)
		if yields(false) {
			c.t.Error("the history yields although the follower has caught up")
		}
	})
}
