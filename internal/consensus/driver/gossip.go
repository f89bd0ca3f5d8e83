package driver

import (
	"cmp"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// A message with at least longAnswerEvents events counts as part of a long answer to a request,
	// rather than as events that the peer sent on its own initiative (a push). So does a message
	// that is at least half full.
	longAnswerEvents = 16
	// Estimated sizes in bytes: of an event without parents and payload, of a parent, and of a tip.
	eventOverhead, parentSize, tipSize = 160, 48, 40
	// packedOverhead is the estimated size of an event without its payload in a reply.
	packedOverhead = 90
)

// peer is this node's knowledge of a peer. An "own" event is one that this node has created.
type peer struct {
	connected bool
	booting   bool         // its last message said that it has just started and creates no events yet
	answered  bool         // it has answered the question for this node's last event (event.Message.Boot)
	empty     bool         // it reported on this connection that it knows no events
	ownTips   []event.Tip  // the newest own events that the peer had at its last report
	reached   uint64       // highest birth round of the events that it sent; it has reached that round
	forks     uint64       // number of forks in its chain
	latest    event.Parent // the last of its own events that it has sent
	outlines  []*outline   // outlines of its events that wait for their parents, oldest first

	// Requests to the peer, and from it.
	wants        int    // outstanding requests for events that it reported
	unasked      bool   // some events that it reported were not requested because of maxWants
	asked        int    // requests to it since its last answer
	nextRequest  int64  // when the next request is allowed even without an answer, in the driver's own time
	timerResetAt uint64 // 1 + Driver.changes when restartStrandedTimer last took effect for this peer
	handed       uint64 // bytes sent to it on request
	repeated     uint64 // the part of those bytes that it had been sent before

	// How own events reach the peer.
	echo      uint64 // highest sequence number of an own event that the peer's events descend from
	confirmed uint64 // like echo, but the peer's tips count too
	measured  uint64 // value of echo when the delay was last measured
	delay     int64  // estimated one-way delay in ns

	// Messages to the peer.
	tipsSentAt      int64            // when tips were last sent to it, in the driver's own time
	tipsSentChanges uint64           // the value of Driver.changes at that time
	out             []*event.Message // messages to send; events may still be added to the last one
	outEvents       int              // number of events in the last message
	outBytes        int              // approximate size of the last message

	flood flood // outlasts the connection, which the peer can end at will

	connection
}

// connection is the knowledge of a peer that ends with the connection to it.
type connection struct {
	link     Link
	received meter
	heardAt  int64 // when received last grew, in the driver's own time
	late     lateness
	request  request
	passed   uint64 // the peer's own events up to this sequence number have arrived, or will not come unasked
	unpushed uint64 // own events up to this sequence number may not have been pushed; later ones were
	noPush   bool   // it wants events only on request
	stalled  bool   // it reports that it decides no rounds
}

// send adds a message to the next Ready.
func (d *Driver) send(to int, m *event.Message) {
	p := &d.peers[to]
	if to != d.self && p.connected {
		p.out = append(p.out, m)

		// The message counts as full, so that sendEvents adds nothing to it.
		p.outEvents = d.limits.MessageEvents
		p.outBytes = 0
	}
}

// sendEvents adds events to the next Ready, in as few messages as possible.
func (d *Driver) sendEvents(to int, list []*vertex) {
	p := &d.peers[to]
	if to == d.self || !p.connected {
		return
	}

	for _, v := range list {
		size := sizeOf(v.event)
		full := p.outEvents >= d.limits.MessageEvents || p.outBytes+size > d.limits.MessageBytes
		if len(p.out) == 0 || full {
			d.send(to, &event.Message{})
			p.outEvents, p.outBytes = 0, 0
		}

		m := p.out[len(p.out)-1]
		m.Events = append(m.Events, v.event)
		p.outEvents++
		p.outBytes += size
		d.noteSent(v, to)
	}
}

func sizeOf(e *event.Event) int { return eventOverhead + parentSize*len(e.Parents) + len(e.Payload) }

// resendAfter returns how long, in ns, an event that was sent to the peer is not sent again without
// a request: two round trips.
func (d *Driver) resendAfter(peer int) int64 { return min(max(4*d.peers[peer].delay, 20e6), 2e9) }

func (d *Driver) noteSent(v *vertex, to int) {
	if d.time-v.sentAt > d.resendAfter(to) {
		v.sent = members{}
	}
	v.sent.add(to)
	v.sentAt = d.time
}

func (d *Driver) wasSent(v *vertex, to int) bool {
	return v.sent.has(to) && d.time-v.sentAt <= d.resendAfter(to)
}

// push sends an own event to every peer, preceded by those of its ancestors that the peer may
// have missed.
func (d *Driver) push(own *vertex) {
	for p := range d.peers {
		if p == d.self || !d.peers[p].connected {
			continue
		}
		if d.peers[p].noPush {
			d.peers[p].unpushed = own.event.Seq
			continue
		}

		missed := d.missedBy(p, own)
		if len(missed) > 0 || !d.takesOutline(p, own.event) {
			d.sendEvents(p, append(missed, own))
		} else {
			d.send(p, &event.Message{Events: []*event.Event{own.event}, Outlines: true})
			d.noteSent(own, p)
		}

		// Tips that are nearly due can share the event's datagram.
		if d.time >= d.tipsDue(p)-d.policy.BusyTips/8 {
			d.sendTips(p)
		}
	}
}

// missedBy returns the ancestors of the event own that the peer is not known to have, although they
// were sent more than a round trip ago. It leaves out those that their creators have pushed, and
// returns none if there are too many. The peer has to request what it lacks.
func (d *Driver) missedBy(peer int, own *vertex) []*vertex {
	limit := 16 * len(d.peers)
	old := d.time - 2*d.lossTimeout(peer)

	var missed []*vertex
	visited := 0
	d.walk(own.parents, func(v *vertex) bool {
		visited++
		if v.ancient || visited > limit || v.known.has(peer) || d.wasSent(v, peer) {
			return false
		}
		if !d.wasPushed(v, peer) && v.since+transit(v.event) <= old {
			missed = append(missed, v)
		}
		return true
	})

	if visited > limit {
		return nil
	}
	return missed
}

// wasPushed reports whether an event's creator has probably pushed it to the peer. In a quiet
// cluster nothing confirms the last events of a message before the next message.
func (d *Driver) wasPushed(v *vertex, peer int) bool {
	if v.event.Creator == d.self {
		return v.mine && v.event.Seq > d.peers[peer].unpushed
	}
	return d.peers[v.event.Creator].connected
}

// walk calls into for the given vertices and their ancestors, each once and in no particular order.
// It continues to a vertex's parents only if into returns true for the vertex.
func (d *Driver) walk(from []*vertex, into func(*vertex) bool) {
	d.visit++
	stack := append(make([]*vertex, 0, stackSize), from...)
	for len(stack) > 0 {
		v := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if v.gone || v.visited == d.visit {
			continue
		}
		v.visited = d.visit
		if into(v) {
			stack = append(stack, v.parents...)
		}
	}
}

// Dropped returns the number of events that were dropped since the start, because of a limit or a
// second signature.
func (d *Driver) Dropped() uint64 { return d.dropped }

// isLongAnswer reports whether a message with these events is so large that it may be one part of a
// longer answer.
func (d *Driver) isLongAnswer(events []*event.Event) bool {
	return len(events) >= longAnswerEvents || container.Sum(events, sizeOf) >= d.limits.MessageBytes/2
}

func byIndex(a, b *vertex) int { return cmp.Compare(a.index, b.index) }

// receiveTips records which events the peer has, judging by its tips (its newest events of each
// creator), and requests those that this node lacks.
func (d *Driver) receiveTips(from int, m *event.Message) {
	d.recordOwnTips(from, m)
	d.wantUnasked(from)

	for _, t := range m.Tips {
		d.notePassed(from, t.Creator, t.Seq)
		if v := d.window.byID[t.ID]; v != nil {
			d.window.mark(v, from)
		} else if !d.has(t.ID) {
			d.want(t, from, true)
		}
	}

	if d.stalled() {
		d.wantAncestors(m.Tips, from)
	}
}

// sendTips sends this node's tips to the peer. While the node observes after a start, the message
// also asks for the peer's tips.
func (d *Driver) sendTips(to int) {
	p := &d.peers[to]
	p.tipsSentAt = d.time
	p.tipsSentChanges = d.changes
	d.send(to, d.tipsFor(to))
}

// tipsDue returns when to send tips to the peer next, in the driver's own time.
func (d *Driver) tipsDue(to int) int64 {
	p := &d.peers[to]
	if to == d.self || !p.connected {
		return never
	}

	period := d.policy.IdleTips
	changed := p.tipsSentChanges != d.changes
	busy := d.window.unorderedEvents > 0 || len(d.wants.list) > 0
	if changed || busy || !d.boot.active {
		period = d.policy.BusyTips
	}

	// The timers are offset by up to a quarter of the period, depending on sender and receiver.
	spread := int64((d.self*7 + to*3) % 16)
	return p.tipsSentAt + period + period*spread/64
}

// echo records that an event of the peer descends from the own event with this sequence number.
func (d *Driver) echo(peer int, own uint64) {
	if peer != d.self {
		d.peers[peer].echo = max(d.peers[peer].echo, own)
		d.measure(peer, own)
		d.confirm(peer, own)
	}
}

// echoLate uses an event that arrived too late to be inserted to measure the delay to its creator.
// Otherwise this node would never slow down for a peer that is too far away for its events to
// arrive in time.
func (d *Driver) echoLate(e *event.Event) {
	for i := range e.Parents {
		if p := &e.Parents[i]; p.Creator == d.self && e.Creator != d.self {
			d.measure(e.Creator, p.Seq)
			d.confirm(e.Creator, p.Seq)
		}
	}
}
