package unordered

import (
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
)

var image = replica.Message{Topic: "image", Payload: make([]byte, 60<<10)}

func TestAFloodLosesOnlyItsOwnMessages(t *testing.T) {
	for name, tc := range map[string]struct{ burst, memory int }{
		"a second":        {1, DefaultBytes},
		"a link's bytes":  {10, DefaultBytes},
		"a node's memory": {10, 1 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, []int{0, 1}, func(c *cluster) {
				c.link(0, 1)
				c.nodes[1].subscribe("a", "#")
				c.pipe(0, 1).perByte.Store(int64(time.Microsecond))
				c.pipe(0, 1).paced.Store(true)
				n := c.nodes[0]
				n.LimitBytes(tc.memory)

				const rounds = 100
				camera, sensor := n.publisher("camera"), n.publisher("sensor")
				for range rounds {
					send(sensor, replica.Message{Topic: "pose"})
					for range tc.burst {
						if send(camera, image) {
							c.Fatal("a paced link pauses a publisher")
						}
					}
					if queued := n.Stats().QueuedBytes; queued > min(tc.memory, maxQueueBytes*9/8) {
						c.Fatalf("%d bytes wait", queued)
					}
					c.pass(20 * time.Millisecond)
				}
				c.pass(time.Minute)

				got := map[string]int{}
				for _, m := range c.nodes[1].take() {
					got[m.Topic]++
					if m.Age > maxWait || m.Topic == "pose" && m.Age > maxWait/5 {
						c.Fatalf("%s has waited for %v of virtual time", m.Topic, m.Age)
					}
				}
				if s := n.Stats(); got["pose"] != rounds || got["image"]+int(s.Dropped) != rounds*tc.burst {
					c.Errorf("got %v; %+v", got, s)
				}
			})
		})
	}
}

func TestAStuckLinkHarmsNoOther(t *testing.T) {
	inCluster(t, []int{0, 1, 2}, func(c *cluster) {
		c.link(0, 1, 2)
		c.nodes[1].subscribe("a", "#")
		c.nodes[2].subscribe("b", "#")
		c.pipe(0, 1).delay.Store(int64(time.Hour))
		n := c.nodes[0]
		n.LimitBytes(2 << 20)

		p := n.publisher("camera")
		for range 100 {
			if send(p, image) {
				c.Fatal("a link that does not drain pauses a publisher")
			}
			c.nodes[2].expect("image")
			c.pass(25 * time.Millisecond)
		}

		c.pass(3 * maxWait)
		if s := n.Stats(); s.QueuedBytes != 0 {
			c.Errorf("%+v", s)
		}
	})
}

func TestAPublisherPausesForATenthOfItsTime(t *testing.T) {
	inCluster(t, []int{0, 1}, func(c *cluster) {
		c.link(0, 1)
		c.nodes[1].subscribe("a", "#")
		c.pipe(0, 1).delay.Store(int64(time.Millisecond))
		n := c.nodes[0]
		start := time.Now()
		p := n.publisher("camera")
		burst := func() {
			for range 2 * maxQueueBytes / len(image.Payload) {
				if send(p, image) {
					p.Pause(c.Context())
				}
			}
		}

		c.pass(3 * time.Second)
		burst()
		if s := n.Stats(); s.Dropped > 0 {
			c.Errorf("a short burst loses messages: %+v", s)
		}

		burst()
		burst()
		if s := n.Stats(); s.Dropped == 0 || s.Paused > time.Since(start)/pauseShare {
			c.Errorf("after %v of virtual time: %+v", time.Since(start), s)
		}
	})
}
