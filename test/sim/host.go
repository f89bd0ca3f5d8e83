package sim

import (
	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// host is a simulated node: a driver with its disk, clock, clients and connections. A faulty member
// may run two hosts.
type host struct {
	w            *World
	index        int // index in the address book
	correct      bool
	driver       *driver.Driver
	source       *source
	localClock   clock // the node's own clock, which may be wrong
	started      bool
	crashed      bool
	life         int         // number of crashes so far; lets actions scheduled before a crash see that they are void
	stuck        bool        // it cannot write because its disk is full
	flushing     bool        // a sync is scheduled
	returns      bool        // it has crashed and will start again
	replaying    bool        // it is replaying its log
	fetching     bool        // it cannot catch up from events, and is looking for a checkpoint
	connected    []bool      // by member: connected, as far as the driver knows
	audience     []bool      // by member: it exchanges messages with that member; nil: with all
	liar         *liar       // nil unless it is a Byzantine member that follows a scheme (see byzantine_node.go)
	timer        uint64      // number of timers set; only the last one fires
	log          *nodeRecord // the checker's record of this node
	disk         disk
	disks        uint64                      // number of disks that it has had
	backup       disk                        // an earlier copy of the disk
	taking       *checkpoint                 // the checkpoint that is being made, or nil
	checkpointed int64                       // when the last checkpoint ended
	snapshots    map[uint64]*driver.Snapshot // snapshots of the rounds that are not applied yet, by round
	state        state                       // the applied state
	backlog      []consensus.Round           // rounds that are decided and not applied yet
	paused       bool                        // its process is paused
	held         []func()
}

// populate creates the hosts of a member, or its puppet (a Byzantine member without a driver).
func (w *World) populate(index int) {
	m := &w.members[index]
	switch {
	case index < w.sc.Twins:
		a, b := w.newHost(index), w.newHost(index)
		m.hosts = []*host{a, b}
		w.splitAudience(a, b)
	case index < w.sc.Twins+w.sc.Puppets:
		m.puppet = newPuppet(w, index)
	case index < w.sc.liars():
		m.hosts = []*host{w.newSchemer(index, w.sc.Scheme)}
	case index >= w.sc.Members-w.sc.Dead:
		m.hosts = []*host{{w: w, index: index, crashed: true}}
	default:
		h := w.newHost(index)
		m.hosts = []*host{h}
		w.check.join(h)
		h.openDisk()
		h.correct = true
	}
}

// foundingGap is the longest time between the starts of two nodes of a new cluster, in ns.
const foundingGap = 5e9

func (w *World) newHost(index int) *host {
	h := &host{w: w, index: index, connected: make([]bool, w.sc.Members)}
	h.snapshots = make(map[uint64]*driver.Snapshot)
	h.source = &source{host: h}
	h.localClock = w.newClock(index)
	h.disk, h.backup = h.newDisk(), h.newDisk()
	h.state = h.disk.state.clone()
	h.driver = driver.New(h.config())
	start := int64(0)
	switch {
	case w.sc.Found:
		start = int64(index) * w.between(0, foundingGap)
	case w.sc.Late:
		start = w.between(0, 100*w.sc.Delay)
	}
	w.after(start, h.start)
	return h
}

// link describes the connection to a peer. In every other run, the last member acts as an
// older program.
func (h *host) link(peer int) driver.Link {
	last := h.w.sc.Members - 1
	older := h.w.sc.Seed%2 == 1 && (h.index == last || peer == last)

	now := h.w.now
	in, out := &h.w.net.links[peer][h.index], &h.w.net.links[h.index][peer]
	l := driver.Link{
		RoundTrip: in.mean + out.mean,
		Queue:     in.extraDelay(now) + out.extraDelay(now),
		Received:  in.received,
		Replies:   !older,
	}
	if in.readingSince > 0 {
		l.Reading = max(1, now-in.readingSince)
	}
	return in.distortion.measure(l, now-startTime)
}

func (h *host) config() driver.Config {
	w := h.w
	coin := func() byte { return byte(w.rng.Uint32()) }
	return driver.Config{
		Members: w.sc.Members,
		Self:    h.index,
		Domain:  domain,
		Source:  h.source,
		Durable: w.sc.Found,
		Coin:    coin,
		Link:    h.link,
		Refills: func() bool { return true },
		Count:   func() int { return len(h.source.queue) - h.source.next },
		Sign:    func(e *event.Event) error { e.Signature[1] = coin(); return nil },
		Engine: consensus.Config{
			Mutation: w.sc.Mutation, Observer: observer{h}, SnapshotEvery: w.sc.SnapshotEvery,
		},
		// A transport's queue must have room for several messages. If an answer is larger than the
		// queue, it is dropped with the whole queue every time, and the peer never catches up.
		Limits:   driver.Limits{KeptEvents: w.sc.Kept, MessageBytes: w.sc.Queue / 4},
		Policy:   driver.Policy{RoundRobinWait: h.roundRobinWait()},
		Mutation: w.sc.DriverMutation,

		Exclusive: h.index >= w.sc.liars(), // two Byzantine hosts with one key must keep running
	}
}

// up reports whether the node is running and not blocked by a full disk.
func (h *host) up() bool { return h.started && !h.crashed && !h.stuck }

// receivesFrom reports whether messages from the member reach this host.
func (h *host) receivesFrom(from int) bool {
	return h.up() && (h.audience == nil || h.audience[from])
}

func (h *host) start() {
	h.started = true
	h.connectAll()
	h.handleReady()
	if h.correct {
		h.w.underLoad(h.w.between(0, 20*h.w.sc.Delay), h.submit)
	} else {
		h.w.underLoad(0, h.submit)
	}
	h.scheduleClock()
}

func (h *host) connectAll() {
	for p := range h.w.members {
		if p != h.index {
			h.connect(p, true)
		}
	}
}

// connect tells the driver whether a peer can be reached. A peer that has crashed is never reported
// as reachable.
func (h *host) connect(peer int, up bool) {
	m := &h.w.members[peer]
	if up && m.puppet == nil && m.hosts[0].crashed || h.connected[peer] == up || !h.up() {
		return
	}
	h.connected[peer] = up
	if up {
		h.w.net.links[peer][h.index].received = 0
		h.driver.Connected(peer, h.clock())
	} else {
		h.driver.Disconnected(peer)
	}
	h.handleReady()
}

func (h *host) receive(from int, m *event.Message) {
	h.whenAwake(func() {
		if h.up() {
			h.driver.Receive(from, m, h.clock())
			h.handleReady()
		}
	})
}

// handleReady processes the driver's output, unless the process crashes meanwhile, and sets
// the timer.
func (h *host) handleReady() {
	if !h.up() {
		return
	}
	r := h.driver.Ready()
	late := h.w.sc.DiskBug == RotatesLate
	if !late && !h.rotate(&r) || !h.write(r.Persist) || late && !h.rotate(&r) {
		return
	}
	h.w.check.ready(h, &r)
	if h.liar != nil {
		h.liar.observe(r.Persist)
	}
	for _, s := range r.Send {
		if h.crashPoint() {
			return
		}
		h.transmit(s.To, s.Message)
	}
	if h.crashPoint() {
		return
	}
	h.applyReady(&r)
	if h.crashPoint() {
		return
	}
	h.driver.Advance()
	h.fetchCheckpoint()
	h.setTimer()
}

// setTimer schedules the driver's next tick.
func (h *host) setTimer() {
	h.timer++
	next := h.driver.NextTick()
	if next == 0 || h.localClock.still > 0 {
		return
	}
	mine := h.timer
	h.w.after(max(next-h.clock(), 1000), func() {
		h.whenAwake(func() {
			if h.timer == mine && h.up() {
				h.w.addToTrace('t', h.index, 0, nil)
				h.driver.Tick(h.clock())
				h.handleReady()
			}
		})
	})
}

// transmit sends a message, unless the host does not talk to the peer or a faulty member
// withholds it.
func (h *host) transmit(to int, m *event.Message) {
	if h.liar != nil {
		m = h.liar.censor(to, m)
	}
	if m != nil && (h.audience == nil || h.audience[to]) {
		h.w.net.send(h.index, to, m)
	}
}
