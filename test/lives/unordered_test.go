package lives

import (
	"bytes"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// radioCluster is a cluster of four members in which all topics are unordered.
type radioCluster struct {
	*thinCluster
	radios *radios
}

func (c *thinCluster) withRadios() *radioCluster {
	c.check(c.setUnordered("#"))
	c.sleep(2 * time.Second)
	return &radioCluster{c, c.newRadios(c.ctx)}
}

// runRadios runs a test with four members and two followers.
func runRadios(t *testing.T, test func(*radioCluster)) {
	runEven(t, func(c *thinCluster) {
		c.join(2)
		test(c.withRadios())
	})
}

// radio connects a radio, and returns as soon as it has its SUBACKs.
func (c *radioCluster) radio(h *host, filters ...string) *radio {
	r := c.radios.connect(h, mqtt.Connect{CleanStart: true}, filters...)
	if r == nil {
		c.fatalf("%s admits no radio", h)
	}

	r.subscribe()
	for began := time.Now(); !r.subscribed(); c.sleep(100 * time.Microsecond) {
		if time.Since(began) > 5*time.Second {
			c.fatalf("%s gets no SUBACK", r)
		}
	}
	return r
}

// keepSending lets a radio send at a fixed rate until its connection ends.
func (r *radio) keepSending(name string, every time.Duration, count, padding int) {
	go func() {
		for pace.Sleep(r.set.ctx, every) && !r.gone.Load() {
			r.send(name, count, padding)
		}
	}()
}

// chatter gives each node a radio that hears the others, and sends at a fixed rate.
func (c *radioCluster) chatter(every time.Duration, hosts ...*host) {
	for _, h := range hosts {
		c.radio(h, "pose").keepSending("pose", every, 1, 0)
	}
}

// reroutedWithin is how long messages may take to find another route. QUIC gives up a link after 5 s.
const reroutedWithin = 9 * time.Second

func (c *radioCluster) awaitFlow(when string, hosts ...*host) {
	since := time.Now()
	c.await("messages flow "+when, reroutedWithin, func() error { return c.radios.flows(hosts, since) })
}

// sever cuts the links between a node and some others, and returns the function that heals them.
func (l *life) sever(h *host, others ...*host) (heal func()) {
	add := func(cuts int) {
		l.network.change([]*host{h}, others, func(l *link) { l.cuts += cuts })
		l.network.change(others, []*host{h}, func(l *link) { l.cuts += cuts })
	}
	add(1)
	return func() { add(-1) }
}

// files lists the files of all nodes, each with its size and the time of its last change.
func (l *life) files() (all []string) {
	list := func(path string, entry fs.DirEntry, err error) error {
		l.check(err)
		info, err := entry.Info()
		l.check(err)
		all = append(all, fmt.Sprint(path, " ", info.Size(), info.ModTime()))
		return nil
	}

	l.atRest(func() {
		for _, h := range l.nodes() {
			l.check(filepath.WalkDir(h.dataDir(), list))
		}
	})
	return all
}

func TestUnorderedMessagesCostOnlyTheirLinks(t *testing.T) {
	runRadios(t, func(c *radioCluster) {
		members, followers := c.present(), c.following()
		sender := c.radio(members[0])
		listeners := []*radio{c.radio(members[1], "pose"), c.radio(members[1], "#"), c.radio(followers[0], "pose")}

		// These nodes are not interested, or no longer.
		c.radio(members[2], "scan")
		c.radio(members[2], "$share/g/pose").raw.Close()
		c.radio(members[3], "pose").raw.send(&mqtt.Unsubscribe{PacketID: 9, Filters: []string{"pose"}})
		c.radio(followers[1], "pose").raw.Close()
		c.sleep(20 * time.Second)

		events, files := c.eventsMade(), c.files()
		before := map[*host]int{}
		for _, h := range c.nodes() {
			_, before[h] = c.network.carried(h)
		}
		const count, size = 1000, 1000
		for range count / 10 {
			sender.send("pose", 10, size)
			c.sleep(10 * time.Millisecond)
		}
		c.sleep(time.Second)

		for _, r := range listeners {
			if got := r.from(sender).count; got != count {
				c.errorf("%s gets %d of %d messages", r, got, count)
			}
		}
		c.atMost("events", float64(c.eventsMade()-events), 0)
		for _, file := range c.files() {
			if !slices.Contains(files, file) {
				c.errorf("a node has written %s", file)
			}
		}
		wanted := map[*host]float64{members[1]: 1.2, followers[0]: 1.2}
		for _, h := range c.nodes()[1:] {
			_, down := c.network.carried(h)
			c.atMost("copies to "+h.name, float64(down-before[h])/(count*size), wanted[h]+0.01)
		}
	})
}

// awaitCount waits until a radio has got so many unordered messages from a sender.
func (c *radioCluster) awaitCount(r, sender *radio, want int) {
	c.await(fmt.Sprintf("%s %q hears %s", r, r.filters, sender), readyWithin, func() error {
		if got := r.from(sender).count; got != want {
			return fmt.Errorf("it has %d of %d messages", got, want)
		}
		return nil
	})
}

// Each sender sends once, as soon as the SUBACK is there, so no later message can hide a loss.
func TestUnorderedMessagesArriveFromSubackOn(t *testing.T) {
	runRadios(t, func(c *radioCluster) {
		c.sever(c.hosts[0], c.hosts[3])
		c.sleep(reroutedWithin)

		var senders []*radio
		for _, h := range c.nodes() {
			senders = append(senders, c.radio(h))
		}
		for _, to := range c.nodes() {
			for _, prefix := range []string{"", "$share/g/"} {
				name := fmt.Sprint(to, len(prefix))
				r := c.radio(to, prefix+name)
				for _, sender := range senders {
					sender.send(name, 1, 0)
				}
				for _, sender := range senders {
					c.awaitCount(r, sender, 1)
				}
			}
		}
	})
}

func TestUnorderedTopicsBeginWithoutALoss(t *testing.T) {
	runEven(t, func(even *thinCluster) {
		even.join(2)
		c := &radioCluster{even, even.newRadios(even.ctx)}
		var all []*radio
		for _, h := range c.nodes()[2:] {
			all = append(all, c.radio(h, "pose"))
		}

		const count = 200
		var sending sync.WaitGroup
		for _, r := range all {
			sending.Go(func() {
				for range count {
					r.send("pose", 1, 0)
					time.Sleep(time.Millisecond)
				}
			})
		}
		c.check(c.setUnordered("#"))
		sending.Wait()

		c.await("all messages have arrived", reroutedWithin, func() error {
			c.radios.mu.Lock()
			defer c.radios.mu.Unlock()
			if missing := count*len(all)*len(all) - len(c.radios.delivered); missing > 0 {
				return fmt.Errorf("%d are missing", missing)
			}
			return nil
		})
		c.check(c.radios.flows(c.nodes()[2:], all[0].sent[0].at))
	})
}

func TestUnorderedMessagesNeedNoQuorum(t *testing.T) {
	runRadios(t, func(c *radioCluster) {
		left := slices.Concat(c.present()[:2], c.following())
		worker := c.radio(left[0], "$share/g/pose")
		c.chatter(time.Second/2, left...)

		c.kill(c.present()[2:]...)
		c.sleep(2 * c.options.NodeTimeout)
		if left[0].ready() == nil {
			c.fatalf("half of the members have a quorum")
		}
		since := time.Now()
		c.awaitFlow("without a quorum", left...)
		if worker.from(c.radios.on(left[3])).sentAt.Before(since) {
			c.errorf("a shared subscription gets nothing without a quorum")
		}

		c.chatter(time.Second/2, left...)
		c.awaitFlow("between clients that came without a quorum", left...)
	})
}

// The detour is slow, so messages are still on it when the direct link is back.
func TestUnorderedMessagesGoAroundACutLink(t *testing.T) {
	runEven(t, func(even *thinCluster) {
		c := even.withRadios()
		ends, others := c.hosts[:2], c.hosts[2:]
		c.network.change(others, ends, func(l *link) { l.delay = 200 * time.Millisecond })
		c.chatter(40*time.Millisecond, ends...)

		heal := c.sever(ends[0], ends[1])
		c.awaitFlow("around the cut", ends...)
		for _, forwarder := range others {
			forwarder.terminate()
			c.awaitFlow("through the other member", ends...)
			forwarder.start()
			c.sleep(6 * time.Second)
		}

		heal()
		c.await("messages take the direct link", readyWithin, func() error {
			if age := time.Since(c.radios.on(ends[0]).from(c.radios.on(ends[1])).sentAt); age > 100*time.Millisecond {
				return fmt.Errorf("the latest one is %v old", age)
			}
			return nil
		})
		c.sleep(time.Second)
	})
}

func TestUnorderedMessagesOutliveFeeders(t *testing.T) {
	runRadios(t, func(c *radioCluster) {
		ends := c.following()
		for i, h := range c.present() {
			c.network.change([]*host{h}, ends, func(l *link) { l.delay = time.Duration(1+i) * 50 * time.Millisecond })
		}
		c.chatter(40*time.Millisecond, ends...)
		c.awaitFlow("between followers", ends...)

		for _, h := range ends {
			heal := c.sever(h, ends[0].awaitFeeder())
			c.awaitFlow("while a feeder lacks the link to "+h.name, ends...)
			heal()
			c.awaitReconnected()
		}

		feeder := ends[0].awaitFeeder()
		c.kill(feeder)
		c.awaitFlow("after a feeder's death", ends...)
		feeder.start()
		c.awaitReady()
		c.awaitFlow("after its return", ends...)
	})
}

func TestUnorderedMessagesFlowAfterRestarts(t *testing.T) {
	runRadios(t, func(c *radioCluster) {
		ends := []*host{c.hosts[0], c.hosts[1], c.following()[0]}
		c.chatter(time.Second/5, ends...)
		c.forgot.Store(ends[1].number, true)

		for _, h := range ends[1:] {
			for _, wiped := range []bool{false, true} {
				c.kill(h)
				if wiped {
					h.wipe()
				}
				h.boot++
				c.setSkew(h, time.Duration(h.skew.Load())-time.Hour)
				h.start()
				c.awaitReady()

				c.chatter(time.Second/5, h)
				c.awaitFlow(fmt.Sprintf("after a restart of %s with an earlier clock; wiped: %t", h, wiped), ends...)
			}
		}
	})
}

func TestUnorderedMessagesFlowThroughAChangeOfMembers(t *testing.T) {
	runRadios(t, func(c *radioCluster) {
		c.chatter(time.Second/10, c.nodes()[2:]...)

		s := &storm{life: c.life}
		s.change(s.nextList([]int{0}, []membership.Member{s.newMember()}), trouble{})
		c.awaitReady()
		c.chatter(time.Second/10, c.hosts[1], c.hosts[len(c.hosts)-1])
		c.awaitFlow("among the new members", c.nodes()...)
	})
}

// Two followers without a common member would need two forwarders.
func TestUnorderedMessagesAreForwardedOnlyOnce(t *testing.T) {
	runRadios(t, func(c *radioCluster) {
		ends := c.following()
		c.chatter(time.Second/2, ends...)
		awaitWarning := func(want bool) {
			c.await("the status is right", readyWithin, func() error {
				out, err := ends[0].request("GET /status", nil)
				if err == nil && bytes.Contains(out, []byte(`"unordered_unreachable"`)) != want {
					err = fmt.Errorf("unordered_unreachable is raised: %t", !want)
				}
				return err
			})
		}

		since := time.Now()
		c.sever(ends[0], c.present()[:2]...)
		heal := c.sever(ends[1], c.present()[2:]...)
		c.sleep(reroutedWithin)
		awaitWarning(true)
		if c.radios.on(ends[1]).from(c.radios.on(ends[0])).sentAt.After(since) {
			c.errorf("a message has arrived without a route")
		}

		heal()
		awaitWarning(false)
		c.awaitFlow("with a common member", ends...)
	})
}

func TestUnorderedAndOrderedMessagesOfAKeyMeet(t *testing.T) {
	runRadios(t, func(c *radioCluster) {
		var workers []*rawClient
		for i, h := range append(c.nodes()[2:], c.hosts[2]) {
			w := h.dialRaw(c.ctx, &mqtt.Connect{ClientID: fmt.Sprint("worker", i), CleanStart: true})
			w.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
				{Filter: "$share/foxmq-by-topic.g/topic/+"}, {Filter: "$share/foxmq-by-client.g/client/+"},
			}})
			awaitPacket[*mqtt.Suback](w, time.Minute)
			workers = append(workers, w)
		}

		// A payload is the message's key. RETAIN keeps a message in the stream.
		const clients, topicsEach = 20, 50
		for i := range clients {
			id := fmt.Sprint("robot", i)
			robot := c.nodes()[i%6].dialRaw(c.ctx, &mqtt.Connect{ClientID: id, CleanStart: true})
			for j := range 2 * topicsEach {
				name := fmt.Sprint("topic/", i*topicsEach+j/2)
				robot.send(&mqtt.Publish{Topic: name, Payload: []byte(name), Retain: j%2 == 0})
				robot.send(&mqtt.Publish{Topic: fmt.Sprint("client/", j), Payload: []byte(id), Retain: j%2 == 0})
			}
		}

		owners := map[string]int{}
		counts := map[bool]int{} // by whether a message is unordered
		for i, w := range workers {
			next := func() *mqtt.Publish { return awaitPacket[*mqtt.Publish](w, time.Second) }
			for p := next(); p != nil; p = next() {
				if owner, known := owners[string(p.Payload)]; known && owner != i {
					c.fatalf("the workers %d and %d have messages of %s", owner, i, p.Payload)
				}
				owners[string(p.Payload)] = i
				counts[bytes.Contains(p.Forward, []byte(unorderedProperty))]++
			}
		}
		if want := 2 * clients * topicsEach; counts[true] != want || counts[false] != want {
			c.errorf("%d unordered and %d ordered messages arrive, want %d each", counts[true], counts[false], want)
		}
	})
}
