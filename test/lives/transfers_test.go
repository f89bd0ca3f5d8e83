package lives

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit"
)

// The buffers of a link: three packets, and far more than an event may wait.
const smallBuffer, bloatedBuffer = 0, 5 * time.Second

// onThinnestLink runs a test at 256 kbit/s with the usual buffer, or with both for -all-links.
func onThinnestLink(t *testing.T, usual time.Duration, test func(*thinCluster)) {
	for _, buffer := range []time.Duration{smallBuffer, bloatedBuffer} {
		if buffer == usual || *allLinks {
			t.Run(buffer.String(), func(t *testing.T) { runThin(t, bandwidth{256, buffer}, 20*time.Millisecond, test) })
		}
	}
}

// miss stops the thin node, and publishes so many bytes. The node can then get them only from a
// checkpoint and the history, because erasing a message makes the others drop their events.
func (c *thinCluster) miss(bytes int, retain bool) {
	const size = 100_000
	c.thin.terminate()

	publisher := c.dial(c.strong)
	for i := range bytes / size {
		c.check(publisher.Publish(c.ctx, fmt.Sprint("missed/", i), make([]byte, size), 1, retain))
	}
	_, err := c.strong.request(fmt.Sprint("DELETE /v1/stream/", c.nodeStatus(c.strong).Index), nil)
	c.check(err)
	c.sleep(30 * time.Second)
}

func (c *thinCluster) awaitLine(text string) {
	logged := c.logged(text)
	c.await("a node logs "+text, 2*time.Minute, func() error {
		if !pace.Closed(logged) {
			return os.ErrDeadlineExceeded
		}
		return nil
	})
}

func (c *thinCluster) awaitHistory() {
	c.await("the history has no gap", 5*time.Minute, func() error {
		out, err := c.thin.request("GET /v1/stream", nil)
		if err != nil {
			return err
		}
		var kept admin.Kept
		c.check(json.Unmarshal(out, &kept))
		if len(kept.Ranges) != 1 || kept.Ranges[0].First != 1 {
			return fmt.Errorf("it has %v", kept.Ranges)
		}
		return nil
	})
}

// fetchBegins is part of the line with which a node accepts an offer.
const fetchBegins = `msg="fetching a checkpoint"`

func (c *thinCluster) checkpointsBegun() int {
	log, err := os.ReadFile(c.log.Name())
	c.check(err)
	return strings.Count(string(log), fetchBegins)
}

func (c *thinCluster) expectOneCheckpoint() {
	if count := c.checkpointsBegun(); count != 1 {
		c.errorf("%d checkpoints were fetched", count)
	}
}

// The checkpoint takes longer than any timeout, the load goes on, and the connection breaks.
func TestTransferOfACheckpointIsResumed(t *testing.T) {
	onThinnestLink(t, bloatedBuffer, func(c *thinCluster) {
		c.miss(800_000, true)
		c.publishEvery(6*time.Second, 40_000, c.strong)
		c.narrow()
		c.thin.start()

		c.awaitLine(fetchBegins)
		c.sleep(20 * time.Second)
		c.network.change(c.hosts[:3], c.hosts[3:], func(l *link) { l.cuts++ })
		c.sleep(8 * time.Second)
		c.network.change(c.hosts[:3], c.hosts[3:], func(l *link) { l.cuts-- })
		c.awaitCurrent()

		c.expectOneCheckpoint()
	})
}

// The same happens if a purge takes the log after a checkpoint that the node has just installed.
func TestTransferLeavesOutWhatTheNodeHas(t *testing.T) {
	onThinnestLink(t, smallBuffer, func(c *thinCluster) {
		const state = 3_000_000
		c.miss(state, true)
		c.thin.start()
		c.awaitCurrent()
		c.awaitHistory()

		c.miss(100_000, true)
		c.narrow()
		before := c.received()
		c.thin.start()
		c.awaitLine(fetchBegins)
		c.awaitCurrent()
		c.atMost("bytes received for a byte of the state", float64(c.received()-before)/state, 0.3)
	})
}

// Each purge ends a follower's transfer, and the checkpoint takes longer than the time between two.
func TestTransferOutlastsRepeatedErasures(t *testing.T) {
	onThinnestLink(t, smallBuffer, func(c *thinCluster) {
		c.followers = 1
		c.addFollowers()
		c.thin = c.following()[0]
		c.miss(2_000_000, true)
		missed := c.nodeStatus(c.strong).Index
		publisher := c.dial(c.strong)
		c.narrow()
		c.thin.start()

		for erasures := 0; c.nodeIndex(c.thin) < missed; erasures++ {
			if erasures == 15 {
				c.fatalf("the transfer never finishes")
			}
			c.check(publisher.Publish(c.ctx, "secret", []byte("secret"), 1, false))
			_, err := c.strong.request(fmt.Sprint("DELETE /v1/stream/", c.nodeStatus(c.strong).Index), nil)
			c.check(err)
			c.sleep(25 * time.Second)
		}
		c.awaitCurrent()

		if count := c.checkpointsBegun(); count < 2 {
			c.errorf("no purge has ended a transfer: %d began", count)
		}
	})
}

// nodeIndex returns how far a node is, or 0 if it does not answer.
func (c *thinCluster) nodeIndex(h *host) uint64 {
	s, err := h.status()
	if err != nil {
		return 0
	}
	return s.Node.Index
}

func TestTransferOfHistoryIsNotRepeated(t *testing.T) {
	onThinnestLink(t, smallBuffer, func(c *thinCluster) {
		const missed = 3_000_000
		c.miss(missed, false)
		c.narrow()
		before := c.received()
		c.thin.start()

		c.awaitCurrent()
		c.awaitHistory()
		c.expectOneCheckpoint()
		c.atMost("bytes received for a byte missed", float64(c.received()-before)/missed, 1.5)
	})
}

// A throttled node acknowledges many packets at once. If the sender answered each time with a burst,
// the buffer would overflow, and QUIC would slow down.
func TestTransferFillsALinkWithASmallBuffer(t *testing.T) {
	runThin(t, bandwidth{1000, smallBuffer}, 100*time.Millisecond, func(c *thinCluster) {
		const watched = 20 * time.Second
		c.miss(4_000_000, true)
		c.narrow()
		c.thin.processor.setSpeed(speed{slowdown: 5, quota: quotaPeriod / 10})
		c.thin.start()

		c.awaitLine(fetchBegins)
		c.sleep(5 * time.Second)
		before := c.received()
		c.sleep(watched)

		c.atMost("unused share of the link", 1-float64(c.received()-before)/float64(c.bytesIn(watched)), 0.5)
	})
}

// All links are thin, so both the serving and the fetching node share theirs with a transfer.
func TestTransferLeavesRoomForClients(t *testing.T) {
	onThinnestLink(t, bloatedBuffer, func(c *thinCluster) {
		c.miss(300_000, true)
		var loads []*steadyLoad
		for _, h := range c.hosts[:3] {
			c.network.limit(h, c.link, c.link)
			loads = append(loads, c.publishEvery(3*time.Second, 32, h))
		}
		c.narrow()
		c.thin.start()

		c.awaitCurrent()
		stale := map[*host]uint64{c.thin: c.nodeStatus(c.thin).StaleEvents} // from before it knew that it is behind
		loads = append(loads, c.publishEvery(3*time.Second, 32, c.thin))
		listing, err := c.thin.request("GET /v1/clients", nil)
		if err != nil || strings.Contains(string(listing), `"reason"`) {
			c.errorf("not all members answer a question: %s, %v", listing, err)
		}
		c.awaitHistory()

		c.expectOneCheckpoint()

		// Waits reach 2 to 3 s here; behind a full buffer, each of several hops would take seconds.
		for i, h := range c.hosts {
			c.atMost("longest wait of a client", loads[i].take().longest.Seconds(), 4)
			c.atMost("stale events", float64(c.nodeStatus(h).StaleEvents-stale[h]), 0)
		}
	})
}

// The next quorum needs a newcomer, so the change waits until one has caught up by the
// members' feeds.
func TestTransferLetsANewcomerJoin(t *testing.T) {
	onThinnestLink(t, smallBuffer, func(c *thinCluster) {
		c.publishEvery(4*time.Second, 10_000, c.strong)
		c.replaceTwoByThinNodes(0)
	})
}

// At this level a newcomer asks as earlier releases do, so each feed repeats what it has.
func TestTransferLetsANewcomerJoinOlderMembers(t *testing.T) {
	runThinAt(t, level.ResumedFeeds-1, bandwidth{kbits: 256}, 20*time.Millisecond, func(c *thinCluster) {
		c.publishEvery(4*time.Second, 10_000, c.strong)
		c.replaceTwoByThinNodes(0)
	})
}

// Without a pause, the rounds for these messages take more than the newcomers' links.
func TestTransferDoesNotOutrunANewcomer(t *testing.T) {
	runThin(t, bandwidth{kbits: 256}, 2*time.Millisecond, func(c *thinCluster) {
		c.check(c.dial(c.strong).Publish(c.ctx, "state", make([]byte, 300_000), 1, true))
		c.publishEvery(time.Second/5, 32, c.strong)
		c.replaceTwoByThinNodes(10 * time.Minute)
	})
}

// replaceTwoByThinNodes allows the change so much more time than a life does.
func (c *thinCluster) replaceTwoByThinNodes(patience time.Duration) {
	s := &storm{life: c.life}
	newcomers := []membership.Member{s.newMember(), s.newMember()}
	for _, h := range c.hosts[4:] {
		c.network.limit(h, c.link, c.link)
	}

	s.running.Go(func() { // the time limit of change begins when this has ended
		kit.Comes(patience, func() bool {
			c.sleep(time.Second)
			status, err := c.strong.status()
			return err == nil && status.Node.List.Number == 2
		})
	})

	// The removed members stop only when a newcomer has fetched the history too, beside the load.
	s.change(s.nextList([]int{2, 3}, newcomers), trouble{slower: patience})
	c.awaitReady()
	c.t.Logf("ready after %v", time.Since(c.began))
}
