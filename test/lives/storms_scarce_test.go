package lives

import (
	"fmt"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// While bandwidth or processor time is scarce, messages may take scarcePatience plus scarceFactor
// times as long as their bytes need. That tells slow from stuck; make bench measures the speed.
const (
	scarcePatience = 30 * time.Second
	scarceFactor   = 8
)

// feedPerPair, times the square of the members, is about how many bytes of events order a single message.
const feedPerPair = 420

// scarceStorm is a storm that is judged while its scarcity lasts.
type scarceStorm struct {
	*storm
	scarcity
	peers     int         // of each member
	shipments []*shipment // all so far
	mustWipe  bool        // see requireCheckpoint
}

// scarce makes links thin or processors slow, and lets the cluster work under that.
func (s *storm) scarce() {
	c := &scarceStorm{storm: s, peers: len(s.present()) - 1}
	lack := pick(s.rng, "link", "link", "link", "processor", "both")
	if lack != "processor" {
		c.up, c.down = drawLink(s.rng, c.peers*kbitsPerPeer)
	}
	if lack != "link" {
		c.speed = drawSpeed(s.rng)
	}

	if s.mayForget > 0 && s.rng.IntN(4) == 0 {
		c.requireCheckpoint()
	}
	c.weak = drawWeak(s.rng, shuffled(s.rng, s.present()))
	if len(s.following()) > 0 && s.rng.IntN(3) == 0 {
		c.weakenFollower()
	}

	// The ordinary clients are a load too, and they cost most of a life's real time.
	crowded := c.room() > 0.5 && s.rng.IntN(3) == 0
	if crowded && s.clients == nil {
		s.startClients()
	}
	if crowded && c.weak[0].follows {
		crowded = c.hasRoomForFeed()
	}
	if !crowded && s.clients != nil {
		s.finishClients()
	}

	c.endure()

	if s.clients == nil {
		s.awaitReady()
		s.startClients() // lost events become ancient only while rounds are made
	}
}

// weakenFollower moves the scarcity to one follower. Members slow down for each other, but not for a
// follower, so its link must carry their events. These grow with the square of the peers.
func (c *scarceStorm) weakenFollower() {
	c.weak = []*host{pick(c.rng, c.following()...)}

	if c.kbits() < c.quietFeed() {
		c.up.kbits *= 2
		c.down.kbits *= 2
	}
}

// quietFeed returns the kbit/s that a follower needs while messages are rare.
func (c *scarceStorm) quietFeed() int { return c.peers * c.peers * kbitsPerPeer / 3 }

// hasRoomForFeed reports whether the weak follower's present feed will take at most half of its link
// and processor. It needs the rest for the trials. The feed is measured, because it depends on the
// delay between the members.
func (c *scarceStorm) hasRoomForFeed() bool {
	const window = 3 * time.Second
	_, before := c.network.carried(c.weak[0])
	c.sleep(window)
	_, after := c.network.carried(c.weak[0])

	need := c.timeToReceive(after - before)
	c.logf("%s will need %v for the feed of %v", c.weak[0], need, window)
	return need <= window/2
}

// timeToReceive returns how long the link or the processor of a weak node needs for so many bytes.
func (c *scarceStorm) timeToReceive(bytes int) time.Duration {
	return max(c.down.timeFor(bytes), c.speed.timeFor(bytes))
}

// requireCheckpoint has a node wiped later, and makes sure that it must then fetch a large
// checkpoint. A life is too short for peers to drop its first events, but a change of members
// begins a new graph.
func (c *scarceStorm) requireCheckpoint() {
	from := c.present()[0]
	const retained = 4
	size := min(c.bytesIn(from, between(c.rng, 2*time.Second, 20*time.Second)), 2_000_000) / retained
	for range retained {
		c.carry(&shipment{what: "a part of the state", from: from, count: 1, size: size})
	}

	leaves := pick(c.rng, c.list.Members...).Number
	c.change(c.nextList([]int{leaves}, []membership.Member{c.newMember()}), trouble{})
	c.awaitReady()
	c.mustWipe = true
}

// endure puts the cluster through some trials while the scarcity lasts.
func (c *scarceStorm) endure() {
	defer c.impose(c.scarcity)()
	if c.rng.IntN(3) == 0 {
		defer c.fluctuate()()
	}
	if c.rng.IntN(3) > 0 {
		defer c.changeRoutes()()
	}

	pick(c.rng, c.largeMessage, c.largeMessage, c.burst, c.overload)()
	c.awaitWell()

	if c.mustWipe {
		c.restart()
	} else {
		pick(c.rng, c.largeMessage, c.burst, c.restart, c.restart)()
	}
	c.awaitWell()
}

// fluctuate eases the scarcity again and again, until stop is called.
func (c *scarceStorm) fluctuate() (stop func()) {
	rng := c.newRand()
	stopped := make(chan struct{})
	c.running.Go(func() {
		for !pace.Closed(stopped) {
			lift := c.impose(c.eased(pick(rng, 2, 5, 20)))
			c.sleep(between(rng, 0, 4*time.Second))
			lift()
			c.logf("scarce at %v", c.scarcity)
			c.sleep(between(rng, time.Second, 6*time.Second))
		}
	})
	return func() { close(stopped) }
}

// judged returns the nodes that must work during the scarcity. If all members have thin links, none
// has room to feed a follower.
func (c *scarceStorm) judged() []*host {
	if len(c.weak) > 1 && c.kbits() > 0 {
		return c.present()
	}
	return c.nodes()
}

// room returns the share of the link that a node does not need for itself, but at least a tenth.
func (c *scarceStorm) room() float64 {
	if c.kbits() == 0 {
		return 1
	}
	return max(0.1, 1-float64(c.peers*kbitsPerPeer)/float64(c.kbits()))
}

// timeFor returns how long so many bytes need from one member to all others.
func (c *scarceStorm) timeFor(from *host, bytes int) time.Duration {
	copies := 1
	if slices.Contains(c.weak, from) && !from.follows {
		copies = c.peers
	}
	return max(c.up.timeFor(copies*bytes), c.timeToReceive(bytes))
}

// bytesIn is the inverse of timeFor.
func (c *scarceStorm) bytesIn(from *host, d time.Duration) int {
	const sample = 1_000_000
	return int(sample * d / c.timeFor(from, sample))
}

// drawSource draws the node of a publisher, mostly a weak one.
func (c *scarceStorm) drawSource() *host {
	return pick(c.rng, c.weak[0], pick(c.rng, c.present()...))
}

func (c *scarceStorm) largeMessage() {
	from := c.drawSource()
	size := min(c.bytesIn(from, between(c.rng, time.Second, 8*time.Second)), 1_000_000)
	c.carry(&shipment{what: "a large message", from: from, count: 1, size: size})
}

func (c *scarceStorm) burst() {
	from, size := c.drawSource(), pick(c.rng, 100, 1000)
	count := c.bytesIn(from, between(c.rng, time.Second, 6*time.Second)) / (size + messageOverhead)
	c.carry(&shipment{what: "a burst", from: from, count: min(count, 1000), size: size})
}

// overload publishes twice as much as can be carried, for some seconds.
func (c *scarceStorm) overload() {
	const every = 50 * time.Millisecond
	from := c.drawSource()
	size := c.bytesIn(from, 2*every)
	count := min(int(between(c.rng, 2*time.Second, 6*time.Second)/every), 3_000_000/size)
	c.carry(&shipment{what: "an overload", from: from, count: count, size: size, every: every})
}

// carry publishes a shipment, and waits until a subscriber of each node has it.
func (c *scarceStorm) carry(s *shipment) {
	c.prepare(s)
	need := c.timeFor(s.from, s.bytes())
	began := time.Now()
	deadline := began.Add(scarcePatience + scarceFactor*need)

	tasks := []func() error{func() error { return s.publish(deadline, nil) }}
	for _, h := range c.judged() {
		tasks = append(tasks, func() error { return s.receive(h, deadline) })
	}
	results := make(chan error, len(tasks))
	for _, task := range tasks {
		c.running.Go(func() { results <- task() })
	}
	for range tasks {
		c.judge(s, <-results)
	}
	c.logf("%s has arrived after %v; its bytes need %v", s.what, time.Since(began), need)
}

// prepare gives a shipment its topic and its place in the history.
func (c *scarceStorm) prepare(s *shipment) {
	s.topic = fmt.Sprintf("scarce/%d/%d", len(c.storms), len(c.shipments))
	s.index = s.from.index()
	c.shipments = append(c.shipments, s)
	c.logf("%v begins", s)
}

func (c *scarceStorm) judge(s *shipment, err error) {
	if err != nil {
		c.describe()
		c.fatalf("%v: %v; scarce at %v", s, err, c.scarcity)
	}
}

// awaitWell waits until all nodes are ready, and a weak one gets a small message through.
func (c *scarceStorm) awaitWell() {
	c.awaitAll(fmt.Sprint("all nodes are ready while it is scarce at ", c.scarcity), c.judged(), (*host).ready)
	c.carry(&shipment{what: "a small message", from: c.weak[0], count: 1, size: 100})
}

// restart takes a weak node down, and may wipe it. It must become ready under a load that takes a
// third of the room, and then have all shipments in its history.
func (c *scarceStorm) restart() {
	h := c.weak[0]
	other := c.present()[(slices.Index(c.present(), h)+1)%len(c.present())]
	away := between(c.rng, time.Second, 12*time.Second)
	missed := c.bytesIn(other, away/3)
	defer h.lock()()

	how := pick(c.rng, "stopped", "killed", "wiped")
	if c.mustWipe {
		how = "wiped"
	}
	if how == "wiped" && !h.follows && !c.allowForgetting(h) {
		how = "killed"
	}
	c.logf("%s is %s, and away for %v", h, how, away)
	if how == "stopped" {
		h.terminate()
	} else {
		c.kill(h)
	}
	if how == "wiped" {
		h.wipe()
		missed += c.storedBytes(other)
	}

	within := readyWithin + scarceFactor*c.timeFor(other, missed)
	stopLoad := func() {}
	if h.follows || tolerated(len(c.present())) > 0 { // otherwise nothing is ordered without the node
		stopLoad = c.startLoad(other, away+within)
	}
	c.sleep(away)

	h.start()
	began := time.Now()
	c.await(fmt.Sprintf("the %s node is ready while it is scarce at %v", how, c.scarcity), within, h.ready)
	c.logf("%s is ready after %v; what it missed needs %v", h, time.Since(began), c.timeFor(other, missed))
	stopLoad()

	deadline := time.Now().Add(within)
	for _, s := range c.shipments {
		c.judge(s, s.receive(h, deadline))
	}
}

// storedBytes estimates what a node without data has to fetch from a peer.
func (c *scarceStorm) storedBytes(peer *host) int {
	bytes := int(peer.index()) * messageOverhead
	for _, s := range c.shipments {
		bytes += s.bytes() + s.size // the history, and the retained message in the checkpoint
	}
	return bytes
}

// startLoad fills a third of the room until stop is called, but at most for so long.
func (c *scarceStorm) startLoad(from *host, longest time.Duration) (stop func()) {
	const soonest = 250 * time.Millisecond
	size := min(int(c.room()*float64(c.bytesIn(from, soonest/3))), 25_000)

	// Members make fewer events for a weak member, but not for a follower. So its load includes them,
	// and takes a third of its whole link or processor.
	every := soonest
	if members := c.peers + 1; c.weak[0].follows {
		every = max(every, 3*c.timeToReceive(size+members*members*feedPerPair))
	}

	s := &shipment{what: "a steady load", from: from, count: int(longest / every), size: size, every: every}
	c.prepare(s)

	stopped, result := make(chan struct{}), make(chan error, 1)
	deadline := time.Now().Add(longest + scarcePatience)
	c.running.Go(func() { result <- s.publish(deadline, stopped) })
	return func() {
		close(stopped)
		c.judge(s, <-result)
	}
}
