// Package driver implements a cluster member around the consensus engine: it receives events from
// peers, buffers those that cannot be inserted yet, decides when this node creates events, and
// returns what to write to disk and what to send.
//
// A [Driver] is a deterministic state machine: it does no I/O, starts no goroutines, reads no clock
// and uses no randomness. Time is passed as an argument, and all output is returned by
// [Driver.Ready]. The daemon runs it over QUIC, and the simulator runs the same code. The caller
// runs this loop:
//
//	d.Receive(...) or d.Tick(...) or d.Submitted(...) or d.Connected(...)   // any number of them
//	r := d.Ready()
//	write r.Persist                      // before acting on the rest of r
//	send r.Send; apply r.Ordered, then submit the transactions in r.Stale again
//	d.Advance()
//	set a timer to d.NextTick()
//
// After a restart, the caller restores the latest snapshot and replays the log:
//
//	d := New(...) or Restore(..., snapshot, ...)
//	for each piece of the log: d.Replay(...); r := d.Ready(); apply r.Ordered; d.Advance()
//
// Snapshots keep the log short. A snapshot in r.Snapshots replaces everything that was written
// before r.Persist, so a new log can start with r.Persist. Snapshots returned during a replay must
// not be used for this, because the rest of the log has not been read yet.
//
// A node that lost its disk, or whose State is Lost, continues from a peer's snapshot. A
// supermajority must have signed the snapshot's Anchor. The caller decodes it, calls Adopt,
// verifies the signatures, adds this node's Own event with AddLast, writes the result to disk, and
// restores from it with an empty log.
//
// After every start the node creates no events (it "observes") until peers have reported its last
// event, because its disk may be an old copy. [Driver.Hold] keeps a node from creating events.
//
// Times are in nanoseconds since 1970 by this node's clock. Backward clock steps are tolerated:
// timers keep their remaining time.
//
// # Files
//
//   - Receiving: intake.go, outline.go, and the events themselves in waiting.go and window.go.
//   - Creating: create.go, roundrobin.go. How often: pace.go, pause.go for late peers, and
//     refill.go for clients with a full window. How large: uplink.go.
//   - Sending: gossip.go pushes events and tips, and answer.go answers requests.
//   - Requesting: request.go. When to wait instead: transit.go. How much to ask for: reply.go.
//     Whom not to wait for: flood.go.
//   - Measuring: link.go has what the transport reports, and status.go what the caller sees.
//   - Starting: boot*.go, founding.go, own_events.go, replay.go, adopt.go, snapshot_wire.go.
//   - On a node that is not a member: reader.go.
//
// # Concurrency
//
// A Driver must be used by one goroutine at a time.
package driver

import (
	"cmp"
	"math"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Config configures a driver. Members, Self, Domain and Source are required.
type Config struct {
	Members int          // nodes in the address book, 1 to event.MaxMembers
	Self    int          // this node's slot: its index in the current list of members; or Reader
	Domain  event.Domain // signed along with each event, so that it is invalid in other epochs
	Epoch   uint64       // number of the epoch, from 0
	Source  Source       // supplies the transactions of the events that this node creates ("own events")

	// Unsure means that own events may be missing from the log although they were sent, because the
	// machine lost power before they were synced. The node then waits up to Policy.Reunion for all
	// members to report its last event. n−f reports are not enough: if more than f members lost
	// events, it may be that none of those n−f knows the node's last sequence number, and the node
	// would fork.
	Unsure bool
	// Forgotten means that this node is known to have lost own events that were sent, for instance
	// because it was restored from a backup. The node reports that in Status.Memory until it starts
	// to create events.
	Forgotten bool
	// Durable means that the events in Ready.Persist are stored on disk and replayed after a
	// restart. A node that replays nothing is then new or has lost its disk, so it founds a cluster
	// only if all members take part, unless [Driver.Found] is called.
	Durable bool
	// Exclusive makes the node stop creating events when it learns that another process signs with
	// its key.
	Exclusive bool
	// Sign signs an event of this node whose ID has been computed; nil leaves it unsigned. If it
	// returns an error, the event is not created, and the driver tries again with the next Tick.
	Sign func(*event.Event) error
	// Coin returns an own event's random byte, which breaks ties in elections and should be
	// unpredictable. If Coin is nil, the byte is 0. The driver may replace bits 1 and 2; see Refills.
	Coin func() byte
	// Ahead returns how many ns to add to this node's clock for the times of own events, so that
	// they can follow the cluster's time without a clock step. The result must never decrease. Nil
	// means 0.
	Ahead func() int64
	// Filled returns the time, by this node's clock, at which Source.Fill has just returned. A Source
	// that other goroutines add to needs it, since it may hand out transactions that are newer than
	// the time that was last passed to the driver. If Filled is nil, that time is used.
	Filled func() int64
	// Link returns the transport's measurements of a connected peer. If it is nil, there are none.
	Link func(peer int) Link
	// Refills reports whether rounds may wait for the clients that they answer (refill.go). All
	// members must know the mark for that, since older programs set its bit at random. Nil means no.
	Refills func() bool
	// Count returns how many commands of this node's own clients wait in the Source. It is required
	// if Refills is set.
	Count func() int
	// Patient reports whether nobody waits for the transactions in the Source, so that they need not
	// keep a round from waiting. Nil means that somebody does.
	Patient func() bool

	Engine   consensus.Config // the driver sets Engine.Members
	Policy   Policy
	Limits   Limits
	Mutation Mutation
}

// Source holds this node's transactions that are waiting to be put into an event. The driver calls
// it from within its own methods.
type Source interface {
	// Waiting reports whether any transaction is waiting.
	Waiting() bool
	// Fill appends waiting transactions to the payload dst with event.AppendTransaction and returns
	// it. The payload must not exceed limit bytes, unless it is a single larger transaction of up
	// to event.MaxPayload. Each appended transaction is either ordered or returned in Ready.Stale.
	// Incarnation identifies this run of the node and is the same in every call.
	Fill(dst []byte, incarnation uint64, limit int) []byte
}

// Incarnation returns a number that identifies one run of a node, given the sequence number of the
// run's first own event. It is higher than those of all earlier runs, even if they had higher
// sequence numbers in an earlier epoch.
func Incarnation(epoch, seq uint64) uint64 { return epoch<<40 + seq }

// Policy controls when own events are created; see docs/internals/consensus.md. Fields that are
// zero have their defaults.
type Policy struct {
	// MinInterval and MaxInterval bound, in ns, the interval before an own event that is not
	// urgent. An event is urgent if it opens a round, or is the first own event to see a
	// supermajority of the round's witnesses (each member's first event in the round). Within these
	// bounds it is 0.45 times the measured one-way delay; Driver.spacing then adapts it to what the
	// event carries, and drops it once all transactions are ordered. Defaults 500 µs and 40 ms.
	MinInterval, MaxInterval int64
	// Own events are on average at least a twelfth of the slowest connected peer's delay apart, so
	// that this peer can keep up. MaxAverageInterval is the upper limit of that interval, in ns;
	// default 40 ms.
	MaxAverageInterval int64
	// MaxPayload is the highest limit passed to Source.Fill, in bytes; default 1 MiB.
	MaxPayload int
	// MaxUnechoed is how many own events may follow the last one that a supermajority has echoed,
	// that is, used as an ancestor of their events; default 4. Driver.capped has the exceptions.
	MaxUnechoed int
	// BusyTips and IdleTips are the intervals, in ns, at which tips (the newest known event of each
	// creator) are sent to a peer while there are new events and while there are none; defaults
	// 500 ms and 2 s. Members' timers are offset by their index.
	BusyTips, IdleTips int64
	// Reunion is how many ns a node that is Unsure, or started with an empty disk, waits for all
	// members before it starts without some; default 10 s.
	Reunion int64
	// RoundRobinWait, unless it is 0, makes members create events in round-robin order. It is how
	// many ns the node waits for each member. See roundrobin.go.
	RoundRobinWait int64
}

// Limits bounds a driver's memory and message sizes. Fields that are zero have their defaults.
type Limits struct {
	// WaitingEvents and WaitingBytes bound, per sending peer, the events that wait for a parent or
	// for a future round; defaults 4,096 and 64 MiB. Beyond that, events of the most distant rounds
	// are dropped first.
	WaitingEvents, WaitingBytes int
	// Branches is how many branches of a forking creator's chain are accepted even if no other
	// member's event refers to them; default 4.
	Branches int
	// CreatorEvents bounds the events of one creator that are not ancient, not counting those that
	// other events refer to; default 4,096.
	CreatorEvents int
	// KeptEvents and KeptBytes bound the ancient events (too old to be ordered) kept for peers that
	// lag; defaults 65,536 and 64 MiB.
	KeptEvents, KeptBytes int
	// MessageEvents and MessageBytes bound the events in one message; defaults 512 and 2 MiB. A
	// single larger event is still sent.
	MessageEvents, MessageBytes int
}

// Ready is the output that the caller has to process. Its slices are owned by the driver and valid
// until Advance.
type Ready struct {
	// Persist lists newly received and newly created events, parents first. They must be written
	// before Send is sent and before Ordered is applied.
	Persist []*event.Event
	// Send lists messages in the order in which they must be sent. A message that cannot be sent
	// may be dropped; if a whole queue was dropped, call Lost.
	Send []Send
	// Ordered lists newly decided rounds, without their snapshots.
	Ordered []consensus.Round
	// Snapshots has the driver's state after each round of Ordered whose number is a multiple of
	// Config.Engine.SnapshotEvery. Any of these snapshots, together with a new log that starts with
	// Persist, is enough for a restart; events that are in both do no harm.
	Snapshots []Snapshot
	// Stale lists events created in this run of the node that will never be ordered, by ascending
	// sequence number. After applying Ordered, the caller submits this node's transactions again,
	// starting with the first unapplied one. No own event is created before Advance.
	Stale []*event.Event
}

// Send is one message to one peer.
type Send struct {
	To      int
	Message *event.Message // immutable
}

// Defaults of Policy and Limits.
const (
	defaultMinInterval        = 500e3
	defaultMaxInterval        = 40e6
	defaultMaxAverageInterval = 40e6
	defaultMaxPayload         = 1 << 20
	defaultMaxUnechoed        = 4
	defaultBusyTips           = 500e6
	defaultIdleTips           = 2e9
	defaultReunion            = 10e9
	defaultWaitingEvents      = 4096
	DefaultWaitingBytes       = 64 << 20
	defaultBranches           = 4
	defaultCreatorEvents      = 4096
	defaultKeptEvents         = 65536
	DefaultKeptBytes          = 64 << 20
	defaultMessageEvents      = 512
	defaultMessageBytes       = 2 << 20
)

func (p Policy) withDefaults() Policy {
	p.MinInterval = cmp.Or(p.MinInterval, defaultMinInterval)
	p.MaxInterval = cmp.Or(p.MaxInterval, defaultMaxInterval)
	p.MaxAverageInterval = cmp.Or(p.MaxAverageInterval, defaultMaxAverageInterval)
	p.MaxPayload = cmp.Or(p.MaxPayload, defaultMaxPayload)
	p.MaxUnechoed = cmp.Or(p.MaxUnechoed, defaultMaxUnechoed)
	p.BusyTips = cmp.Or(p.BusyTips, defaultBusyTips)
	p.IdleTips = cmp.Or(p.IdleTips, defaultIdleTips)
	p.Reunion = cmp.Or(p.Reunion, defaultReunion)
	return p
}

// withDefaults returns the limits with their zero fields filled in.
func (l Limits) withDefaults() Limits {
	l.WaitingEvents = cmp.Or(l.WaitingEvents, defaultWaitingEvents)
	l.WaitingBytes = cmp.Or(l.WaitingBytes, DefaultWaitingBytes)
	l.Branches = cmp.Or(l.Branches, defaultBranches)
	l.CreatorEvents = cmp.Or(l.CreatorEvents, defaultCreatorEvents)
	l.KeptEvents = cmp.Or(l.KeptEvents, defaultKeptEvents)
	l.KeptBytes = cmp.Or(l.KeptBytes, DefaultKeptBytes)
	l.MessageEvents = min(cmp.Or(l.MessageEvents, defaultMessageEvents), event.MaxReplyEvents)
	l.MessageBytes = cmp.Or(l.MessageBytes, defaultMessageBytes)
	return l
}

// margin is a number of decided rounds. An event whose parent never arrived is inserted once that
// parent is ancient, but slower nodes still wait for the parent. So own events descend from such
// an event only when the parent has been ancient for margin rounds. Half of that is enough if
// another creator has already built on the event, because that creator has waited too. Nodes
// decide a round at different times, so with the full margin in that case they could all end up
// waiting for each other.
const margin = 4

// never is a time that is not reached.
const never = math.MaxInt64

// Driver is the state machine that the package comment describes.
type Driver struct {
	cfg    Config
	policy Policy
	limits Limits
	self   int
	faults int // how many members may be Byzantine
	quorum int // size of a supermajority
	engine *consensus.Engine

	wall int64 // the latest time passed by the caller
	time int64 // the driver's own monotonic time in ns

	peers    []peer // by member; peers[self] is unused
	window   *window
	waiting  *waiting
	arrivals []arrival // events that can be inserted now
	sweep    bool      // a round was decided, so waiting events have to be checked again
	expired  *recentIDs
	wants    wants

	// The progress of ordering. Times are in the driver's own time.
	ahead       []uint64 // by creator: the highest birth round of any of its events
	decidedAt   int64    // when a round was last decided
	retriedFor  int64    // the value of decidedAt when refused events were last requested again
	behindAt    int64    // since when the node is behind; 0 if it is not
	behindFrom  uint64   // the pending round when the node was last not behind
	stuckBehind bool     // the node has been behind for a while without deciding a round
	progressAt  int64    // last time at which an event was inserted or none was waiting
	idleAt      int64    // last time at which there was no payload to order

	// thresholds has, for each of the latest decided rounds, oldest first, the birth round below
	// which events are ancient.
	thresholds [margin]uint64

	changes uint64 // number of inserted events
	visit   uint64 // number of traversals of the window
	dropped uint64 // see Driver.Dropped

	held     bool   // the caller forbids creating events
	empty    bool   // this node's disk was empty or held only a peer's checkpoint
	foreign  Double // the latest event received that has this node's signature but that this process did not create
	double   Double // the first such event that is known to come from another running process
	keyInUse bool   // another process has proved possession of this node's key

	uplink   uplink
	downlink downlink
	pacing   pacing

	creator    creator
	refill     refill
	roundRobin roundRobin
	boot       boot
	ready      Ready
}

// New returns a driver without events. It observes first: it creates no event before enough peers
// have reported this node's last event. In a cluster of one member, the observation ends with the
// first input.
func New(cfg Config) *Driver {
	cfg.Engine.Members = cfg.Members
	return newDriver(cfg, consensus.New(cfg.Engine))
}

func newDriver(cfg Config, engine *consensus.Engine) *Driver {
	d := &Driver{
		cfg:     cfg,
		policy:  cfg.Policy.withDefaults(),
		limits:  cfg.Limits.withDefaults(),
		self:    cfg.Self,
		faults:  event.Members(cfg.Members).Faulty(),
		quorum:  event.Members(cfg.Members).Quorum(),
		engine:  engine,
		peers:   make([]peer, cfg.Members),
		expired: newRecentIDs(),
		wants:   wants{byID: make(map[event.ID]*want), due: never},
		ahead:   make([]uint64, cfg.Members),
		empty:   cfg.Durable,
		uplink:  uplink{limit: firstInFlight},
	}

	d.window = newWindow(cfg.Members, &d.limits)
	d.waiting = newWaiting(cfg.Members, &d.limits)
	d.boot.forgotten = cfg.Forgotten
	d.creator = creator{seen: make([]*vertex, cfg.Members), last: math.MinInt64 / 2}
	for i := range d.peers {
		d.peers[i].delay = firstDelay
	}
	for i := range d.thresholds {
		d.thresholds[i] = d.window.ancient
	}
	d.setIntervals()
	return d
}

// setTime updates the driver's time. Every method that gets a time calls it first.
func (d *Driver) setTime(now int64) {
	passed := max(0, now-d.wall)
	d.time += passed
	d.uplink.advance(d.time, passed)
	d.wall = now
	if d.window.unorderedEvents == 0 {
		d.idleAt = d.time
	}
}

// Connected tells the driver that messages can now be sent to the peer.
func (d *Driver) Connected(peer int, now int64) {
	d.setTime(now)
	d.peers[peer].connected = true
	d.peers[peer].connection = connection{
		late:     lateness{missed: d.creator.seq, at: d.time},
		received: meter{since: d.time},
		unpushed: d.creator.seq,
	}
	d.setIntervals()

	d.window.unmark(peer, false)
	d.restartStrandedTimer(peer)
	d.allowRequests(peer)
	d.requestAllNow(peer)
	d.sendTips(peer)
	d.afterInput()
}

// Disconnected tells the driver that messages can no longer be sent to the peer.
func (d *Driver) Disconnected(peer int) {
	p := &d.peers[peer]
	p.connected = false
	p.empty = false // the peer must report again that it has no events
	p.out = nil
	p.connection = connection{}

	d.setPause()
	d.wants.due = min(d.wants.due, d.time) // another peer may be asked in its place
	d.setIntervals()
}

// Lost tells the driver that messages to the peer were dropped. The driver sends again what the
// peer still needs.
func (d *Driver) Lost(peer int, now int64) {
	d.setTime(now)
	d.peers[peer].unpushed = d.creator.seq
	d.window.unmark(peer, false)
	d.sendTips(peer)

	// A request or a reply may have been among the messages.
	d.closeRequest(peer)
	if d.peers[peer].link.Replies {
		d.send(peer, &event.Message{Reply: true})
	}
}

// Receive processes a message from a peer. The caller must have verified the signatures of its
// events. The driver keeps references to the events, but not to the message.
func (d *Driver) Receive(from int, m *event.Message, now int64) {
	d.setTime(now)
	if m.IsReport() {
		d.recordBoot(from, m.Boot)
		d.confirmTips(from, m)
	}
	d.recordFounding(from, m)
	d.creditEvents(from, m)

	if m.Outlines {
		for _, o := range m.Events {
			d.receiveOutline(from, o)
		}
	} else {
		d.receiveEvents(from, m)
	}

	if len(m.Tips) > 0 || m.Answer {
		d.receiveTips(from, m)
	}
	if len(m.Want) > 0 {
		d.answer(from, m)
	}
	if m.Boot && !m.Answer {
		answer := d.tipsFor(from)
		answer.Answer = true
		d.peers[from].handed += uint64(len(answer.Tips) * tipSize)
		d.send(from, answer)
	}

	d.afterInput()
}

// Submitted tells the driver that the Source has a new transaction.
func (d *Driver) Submitted(now int64) {
	d.setTime(now)
	d.noteSubmitted()
	d.observe()
	d.create()
}

// Tick runs the timers that have expired.
func (d *Driver) Tick(now int64) {
	d.setTime(now)
	for p := range d.peers {
		if d.time >= d.tipsDue(p) {
			d.sendTips(p)
		}
	}
	d.afterInput()
}

// afterInput does the work that an input has made possible: it starts the node, creates events and
// sends requests.
func (d *Driver) afterInput() {
	d.observe()
	d.updateBehind()
	d.retryWhenStalled()
	d.create()
	d.sendRequests()
}

// NextTick returns the time at which Tick has to be called, or 0 if no timer is set. It may be in
// the past. Any other call can change it.
func (d *Driver) NextTick() int64 {
	due := min(d.wants.due, d.createDue(), d.boot.due)
	for p := range d.peers {
		due = min(due, d.tipsDue(p))
	}
	if due == never {
		return 0
	}
	return max(1, d.wall+due-d.time)
}

// SetPace sets a minimum, in ns, for the interval before own events that are not urgent
// (see Policy.MinInterval). It lets the caller slow the node down to a rate that the
// computer can handle. There is no such interval once all transactions are ordered.
func (d *Driver) SetPace(ns int64) { d.creator.pace = ns }

// Ordering reports whether events with transactions wait to be ordered.
func (d *Driver) Ordering() bool { return d.window.unorderedEvents > 0 }

// Engine returns the engine. The caller must not modify it.
func (d *Driver) Engine() *consensus.Engine { return d.engine }

// Ready returns the output since the last Advance. Until Advance is called, Status is the only
// other method allowed.
func (d *Driver) Ready() Ready {
	for p := range d.peers {
		for _, m := range d.peers[p].out {
			d.ready.Send = append(d.ready.Send, Send{To: p, Message: m})
		}
		d.peers[p].out = nil
	}
	return d.ready
}

// Advance tells the driver that the result of Ready has been processed.
func (d *Driver) Advance() { d.ready = Ready{} }

// LimitBytes replaces Limits.WaitingBytes and Limits.KeptBytes. Any excess goes as new events arrive.
func (d *Driver) LimitBytes(waiting, kept int) {
	d.limits.WaitingBytes = waiting
	d.limits.KeptBytes = kept
}
