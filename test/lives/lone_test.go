package lives

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// A lone member signs only the events that leave it. These lives make it hand out events that it
// has logged without a signature, before and after a kill.

func TestALoneMemberGrowsAfterAKill(t *testing.T) {
	runLone(t, func(s *storm) {
		s.change(s.nextList(nil, []membership.Member{s.newMember(), s.newMember(), s.newMember()}), trouble{})
	})
}

func TestALoneMemberGetsAFollowerAfterAKill(t *testing.T) {
	runLone(t, func(s *storm) {
		s.followers = 1
		s.addFollowers()
		s.checkReceipt(s.following()[0])
	})
}

// runLone runs a life whose only member works, is killed, and works again before the storm.
func runLone(t *testing.T, happen func(*storm)) {
	runCalm(t, func(l *life) { l.size = 1 }, func(l *life) {
		only := l.hosts[0]
		l.trickle(only)
		l.kill(only)
		only.start()
		l.awaitReady()
		l.trickle(only)

		l.weather(&stormKind{name: t.Name(), happen: happen})
		l.awaitOneStream()
		l.awaitStatus("no signature was refused", func(s cluster.Status) bool { return s.Node.BadSignatures == 0 })
	})
}

// trickle publishes enough messages for a checkpoint, each in an event of its own.
func (l *life) trickle(h *host) {
	publisher := l.dialWith(h, client.Options{})
	defer publisher.Close()
	for range 50 {
		l.check(publisher.Publish(l.ctx, "trickle", nil, 1, false))
		l.sleep(50 * time.Millisecond)
	}
}
