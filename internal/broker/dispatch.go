package broker

import (
	"runtime"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/broker/streamclock"
	"github.com/foxmq/foxmq/internal/broker/wills"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// dispatcher passes results of the stream to clients. Only the apply goroutine, which applies the
// ordered commands, uses it.
type dispatcher struct {
	broker *Broker
	trie   topic.Trie[*client, subscription]
	byID   map[string]*client // the connected clients

	takers  takers
	returns returns

	watches     topic.Trie[*client, subscription] // subscriptions to $foxmq/holder/ and $foxmq/presence/
	updates     map[*client][]update              // the current transaction's changes, by client in watches
	updateCount int                               // of all clients in updates

	leaving  map[string]chan struct{} // by client id: closed when that client's connection to another node ends
	progress progressClients
	gapNotes gapNotes
	pubrecs  pubrecLog
	drops    dropLog
	restored restoredIDs
	clock    *streamclock.Tracker
	reviews  *wills.Reviewer
	machine  *replica.Machine // during Applied, it has already applied the whole batch

	trust *replica.Trust // the rules and nodes that followTrust has last seen

	knownRules atomic.Pointer[command.RulesVersion] // see rulesVersion; any goroutine may read it

	movedHere map[string]bool // the client ids in awaitLateMessages, and whether a message has come

	sessionLimit atomic.Int64  // the machine's present Limits.Queue; the clients' goroutines read it too
	lastIndex    atomic.Uint64 // the machine's present index, for the listeners' marks

	now      int64       // when the current batch of results arrived, as a value of Broker.elapsed
	times    resultTimes // of the result that is being dispatched
	serial   uint64      // counts the messages that were matched; identifies the current one
	hits     []*client   // the clients that get the current message
	from     string      // the client id of the current message's publisher
	newBans  bool        // the batch has added a ban
	newUsers bool        // the batch has changed users, so Broker.UsersChanged must be called

	upgradesWills bool // upgradeWills has seen its level

	replay  bool    // the current deliveries are retained or past messages that the client has asked for
	lazy    *replay // if set, retained messages at QoS 0 are not queued; this placeholder fetches them later
	skipped bool    // a retained message was skipped because lazy is set

	work    int                         // messages queued plus subscriptions matched since the writers were last woken
	onMatch func(*client, subscription) // the method match, bound once to avoid allocations
	woken   []*client                   // the clients whose writers wakeAll will wake
	run     resultRun                   // results that their publisher has not been told of yet; wakeAll reports them

	published   int64      // the number of messages that were ordered
	earlyCount  uint64     // the number of messages delivered early: without a quorum, before they were ordered
	early       *earlyCopy // the current message, if it is being delivered early
	earlySerial uint64     // what waitingPublishes.remove has returned for the current message

	waiting waitingPublishes // the clients' goroutines use it too

	// The provisional clients, also those that have left, with the key of their commands.
	unconfirmed map[*client]fair.Key
	keptKeys    map[fair.Key]int // how many of them have each key

	// These are empty without Config.StallDispatchPass.
	earlySessions  map[*client]*earlySession
	waitingFilters topic.Trie[waitingFilter, subscription]
	lastStall      atomic.Int64               // by Broker.elapsed; any goroutine reads it
	unreplayed     map[*request]bool          // the SUBSCRIBEs that wait, and have no earlyReplay
	replayed       *earlyReplay               // that of the SUBSCRIBE whose result is being dispatched
	passedRetained map[string]*trackedPublish // by topic: the last one that was passed on, until it is ordered

	// For the report of a bug: the current result, and the client that was served last for it.
	result  *effect.Result
	serving *client

	tracked *trackedPublish   // the current publish, if traced, delivered early, or sent by an embedding program
	traced  trace.Publication // the message being delivered, while a trace is on

	// The last copies of a message's properties, which the next recipient may share.
	positioned positionedProperties
	detailed   detailedProperties
}

// routes is the part of a client that the apply goroutine owns.
type routes struct {
	name          command.Conn            // the connection's name in the state machine; zero until CONNECT is applied
	subscriptions map[string]subscription // by filter
	reading       replica.Reading         // local subscriptions that still read the history; not yet in the map above
	acknowledged  pace.Signal             // that of the latest historyReader, or nil

	// snapshots counts the chunks of snapshots (subscribe_snapshot.go) that have no marker yet.
	// While there are any, no message may be dropped.
	snapshots int32

	readsHistory bool // a historyReader is running
	hadSnapshot  bool // the connection has asked for a snapshot
	timesJobs    bool // a jobTimer is running
	woken        bool // the client is in dispatcher.woken
	hit          hit
}

// hit collects a client's subscriptions that match the current message.
type hit struct {
	serial   uint64
	qos      byte
	retain   bool // some subscription has Retain As Published
	order    bool // some subscription wants the message's position in the stream
	sender   bool // some subscription wants the message's sender
	gotEarly bool // some subscription got the message early, before it was ordered
	ids      []uint32
}

// The clients' writer goroutines are woken whenever dispatcher.work reaches wakeEvery, so that they
// keep up with a long batch of results.
const wakeEvery = 8192

// Applied handles results of the stream. The node calls it on its apply goroutine. It never waits
// for a client, and keeps no reference to the results, except to their messages.
func (d *dispatcher) Applied(results []effect.Result) {
	defer d.endResults()

	d.now = d.broker.elapsed()
	d.lastIndex.Store(d.machine.Index())
	d.sessionLimit.Store(int64(d.machine.Limits().Queue))
	d.followUnordered()

	timed := 0 // how many results the stream clock has seen
	for i := range results {
		if i == timed {
			timed += d.setClock(results[i:])
		}

		r := &results[i]
		d.beginResult(r)
		d.times.time = r.Time
		d.times.gaps = r.Gaps
		d.times.shift = r.Shift
		if r.Own && d.broker.lastOwn.Load() != d.now {
			d.broker.lastOwn.Store(d.now)
		}
		if r.KeptID.PacketID != 0 {
			d.pubrecs.add(r)
			d.restored.noteUse(r.KeptID)
		}
		if r.DroppedJob.Happened && r.Answer != nil {
			d.drops.add(r)
		}
		for _, drop := range r.Drops {
			d.broker.losses.Notify(drop)
		}
		if r.Claims != nil {
			d.forgetLeft(r)
		}

		// The submitter of an own command handles its effects, and also answers the client.
		if s, ok := r.Token.Owner.(submitter); ok && r.Own {
			s.applied(d, r)
		} else {
			d.effects(r, r.Effects)
		}

		// Jobs and notices follow the command's answer and messages.
		if n := len(withoutJobs(r.Effects)); n < len(r.Effects) {
			d.sendJobs(r, r.Effects[n:])
		}
		if r.Queues != nil {
			d.queuesChanged(r.Queues)
		}
		if r.Claims != nil {
			d.tellClaimants(r)
		}
		if d.watches.Len() > 0 {
			d.tellWatchers(r)
		}
		if d.broker.config.EMQXTopics {
			d.publishEvents(r)
		}

		if d.work >= wakeEvery {
			d.wakeAll()
			// Let the writers run before their queues grow further. This never waits for a slow
			// client, whose writer is blocked and cannot be scheduled.
			runtime.Gosched()
		}
	}
	d.beginResult(nil)

	d.broker.throttle.Published.Store(d.published)
	d.followTrust()
	d.followBacklogs()
	d.upgradeWills()
	if d.newBans {
		d.closeBanned()
	}
	if d.newUsers {
		d.newUsers = false
		d.broker.UsersChanged()
	}
	d.wakeAll()
}

func (d *dispatcher) effects(r *effect.Result, some []effect.Effect) {
	for i := range some {
		d.effect(r, &some[i])
	}
}

func (d *dispatcher) effect(r *effect.Result, e *effect.Effect) {
	switch e.Kind {
	case effect.Deliver:
		d.published++
		d.notePublisher(e.ClientID)
		if d.broker.config.Tracer.On() {
			e.Message = e.Message.Keep() // the tracer recognizes deliveries by the message's address
			d.traceOrdered(r, e)
		}
		if e.Message.Expired() {
			d.countExpired(r)
			return
		}
		from := e.ClientID
		if e.ByCluster {
			from = ""
		}
		d.deliver(e.Message, from, positionOf(r, e), d.now)
	case effect.Send:
		d.sendTo(e, d.now)
	case effect.PackedSends:
		r.Unpack(e, func(one *effect.Effect) { d.effect(r, one) })
	case effect.Direct, effect.Undeliverable:
		d.published++
		if d.broker.config.Tracer.On() {
			d.traceOrdered(r, e)
		}
		if e.Message.Expired() {
			d.countExpired(r)
		}
	case effect.Superseded:
		d.closeEnded(e, cause.TakenOver)
	case effect.Ended:
		d.closeEnded(e, cause.Stopping)
	case effect.Dismissed:
		d.closeEnded(e, cause.Operator)
	case effect.ShareForbidden:
		if c := d.clientOf(e); c != nil {
			c.closeForbidden()
		}
	case effect.WillDropped:
		if c := d.clientOf(e); c != nil {
			c.willDropped()
		}
	case effect.Overflow:
		d.traceOverflow(r, e)
		if c := d.clientOf(e); c != nil {
			d.overflow(c, r.Index)
		}
	case effect.Banned:
		d.banned(e.Ban)
	case effect.Unbanned:
		d.unbanned(e.Ban)
	case effect.Changed:
		usersChanged := d.entryChanged(e.KeyValue)
		d.newUsers = d.newUsers || usersChanged
		if r.Own {
			d.reviews.EntryChanged(e.KeyValue.Key)
		}
	case effect.Marked:
		usersChanged := d.broker.config.Logins.Marked(e.KeyValue)
		d.newUsers = d.newUsers || usersChanged
	}
}

// clientOf returns the client of the effect's connection, if that is on this node.
func (d *dispatcher) clientOf(e *effect.Effect) *client { return d.clientNamed(e.ClientID, e.Conn) }

func (d *dispatcher) clientNamed(id string, conn command.Conn) *client {
	if c := d.byID[id]; c != nil && c.routes.name == conn {
		d.serving = c
		return c
	}
	return nil
}

// closeEnded disconnects the client whose connection the state machine has ended, if it is on
// this node.
func (d *dispatcher) closeEnded(e *effect.Effect, why *cause.Cause) {
	d.notifyLeft(e.ClientID)
	c := d.clientOf(e)
	if c == nil {
		return
	}

	c.endedInStream.Store(true)
	switch {
	case e.Forbidden:
		c.closeForbidden()
	case e.Kind == effect.Superseded:
		c.closeTakenOver()
	default:
		c.close(why)
	}
}

// refused answers a publish for which the state machine had no room.
func (d *dispatcher) refused(c *client, r *effect.Result, why explanation) {
	d.broker.counters.RefusedPublishes.Add(1)
	switch {
	case c.version != mqtt.V5:
		c.outbox.disconnect(cause.PublishNoRoom, "", mqtt.Disconnect{})
	case r.Token.Kind > 0:
		c.outbox.acknowledge(r.Token, mqtt.QuotaExceeded, why)
		d.wakeLater(c)
	case r.Outcome == effect.Refused && !getsAnswer(r.Token): // at QoS 0, only DISCONNECT can report the refusal
		c.close(cause.PublishNoRoom)
	}
}

// deliver queues a message for every client with a matching subscription. A client gets it
// once, at the highest QoS of its matching subscriptions and with all their identifiers
// [MQTT-3.3.4-2] [MQTT-3.3.4-4].
func (d *dispatcher) deliver(m *command.Message, from string, at position, now int64) {
	d.matchLocal(m.Topic, from)
	d.deliverToHits(m, at, now)
}

// matchLocal collects in d.hits the clients whose local subscriptions match the topic. The argument
// from is the publisher's client id.
func (d *dispatcher) matchLocal(topic, from string) {
	d.serial++
	d.hits = d.hits[:0]
	d.from = from
	d.trie.Match(topic, d.onMatch)
}

// deliverToHits queues a message for the clients in d.hits.
func (d *dispatcher) deliverToHits(m *command.Message, at position, now int64) {
	if len(d.hits) == 0 {
		return
	}

	m = m.Keep() // it may be borrowed from its event, and the queues outlive the batch

	var e session.Entry[outgoing] // reused, since making and copying one for each client is slow
	e.Message.message = m
	e.Message.body = d.broker.queued.share(m, len(d.hits))
	e.Message.applied = now

	var positioned []byte // the message's properties with its position added
	for _, c := range d.hits {
		d.serving = c
		h := &c.routes.hit
		if h.gotEarly && c.routes.snapshots == 0 { // during a snapshot, the client needs the ordered copy too
			continue
		}
		if len(d.unconfirmed) > 0 && at.index > 0 && c.skipsOld(m, at.time) {
			continue
		}

		var properties []byte
		if h.order {
			if positioned == nil {
				positioned = at.properties(m)
			}
			properties = positioned
		}

		e.Message.extras = extras(h.ids, properties, h.sender)
		if d.early != nil {
			e.Message.extras = &entryExtras{ids: h.ids, properties: properties, sender: h.sender, unordered: true}
		}
		e.QoS = min(h.qos, m.QoS)
		e.Retain = m.Retain && h.retain
		e.Size = e.Message.size()
		if m.HasExpiry { // saves most deliveries a call
			d.setExpiry(&e, d.times.time, now)
		}
		if c.outbox.accepts(&e, at.index) {
			d.push(c, &e)
		}
	}

	d.broker.queued.unref(e.Message.body)
	clear(d.hits)
}

// match records that a subscription matches the current message.
func (d *dispatcher) match(c *client, s subscription) {
	d.work++
	if s.noLocal && c.id == d.from { // [MQTT-3.8.3-3]
		return
	}
	if d.early != nil {
		if !s.getsEarly(c) {
			return
		}
		s.qos = 0 // the message keeps its own QoS, by which a drop counts as a loss
	}
	d.addHit(c, s)
}

// addHit records that a subscription gets the current message.
func (d *dispatcher) addHit(c *client, s subscription) {
	h := &c.routes.hit
	if h.serial != d.serial {
		*h = hit{serial: d.serial}
		d.hits = append(d.hits, c)
	}

	h.qos = max(h.qos, s.qos)
	h.retain = h.retain || s.retainAsPublished
	h.order = h.order || s.order
	h.sender = h.sender || s.sender
	h.gotEarly = h.gotEarly || d.gotEarly(c, s)
	if s.id != 0 {
		h.ids = append(h.ids, s.id)
	}
}

// push queues an entry for the client, whose writer is woken at the end of the batch.
func (d *dispatcher) push(c *client, e *session.Entry[outgoing]) {
	c.outbox.push(e)
	d.work++
	d.wakeLater(c)
}

// wakeLater wakes the client's writer at the end of the batch.
func (d *dispatcher) wakeLater(c *client) {
	if !c.routes.woken {
		c.routes.woken = true
		d.woken = append(d.woken, c)
	}
}

// wakeAll ends a batch: it publishes the batch's counts, and wakes the writers that have new work.
func (d *dispatcher) wakeAll() {
	d.run.moveTo(nil)
	d.broker.queued.flush()

	for _, c := range d.woken {
		c.routes.woken = false
		c.outbox.wake()
	}

	clear(d.woken)
	d.woken = d.woken[:0]
	d.work = 0
	d.traced = trace.Publication{}
	d.positioned = positionedProperties{}
	d.detailed = detailedProperties{}
}

// Restored loads the bans, key-value entries and marks of the restored state. The node calls it
// before Applied.
func (d *dispatcher) Restored(m *replica.Machine) {
	m.Bans(d.broker.bans.Put)
	m.Entries(func(e *effect.KeyValue) { d.entryChanged(e) })
	m.Marks(func(e *effect.KeyValue) { d.broker.config.Logins.Marked(e) })
	m.Observe(d.broker.config.Hooks.Observer)
	if d.broker.config.BackupIndex > 0 {
		d.broker.losses.Rewind(m.Index())
	}

	d.machine = m
	d.lastIndex.Store(m.Index())
	d.followUnordered()
}
