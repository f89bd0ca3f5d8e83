package driver

import (
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// maxWants bounds the outstanding requests for events that one peer reported, so that a peer that invents
	// thousands of events does not delay other requests. All of them fit into one message. Events beyond the limit
	// are requested when the peer sends its tips (its newest events of each creator) again.
	maxWants = event.MaxMessageIDs
	// maxTipAsks limits the requests for an event that is only known from a peer's tips. Later tips can start new requests.
	maxTipAsks = 3
	// maxAskDelay bounds, in ns, how long the node waits for an event to arrive unasked (a push) before it requests it.
	maxAskDelay = 100e6
	// lateMargin is by how many ns an event may usually be late, because a process waits for a processor or a radio for its turn.
	lateMargin = 8e6
	// minAskTimeout and maxAskTimeout bound the interval, in ns, between two requests for the same event.
	minAskTimeout, maxAskTimeout = 20e6, 5e9
	// maxSilence bounds, in ns, the pause in requests to a peer that does not answer; only a long network delay makes the pause longer. Such a
	// peer may be correct: faulty members may have invented all events that were requested from it.
	maxSilence = 500e6
	// farRounds is by how many rounds a node must be behind to limit the number of peers that it asks at a time.
	farRounds = 64
)

// want is a missing event that this node has to request.
type want struct {
	id    event.ID
	from  int   // the peer that reported the event
	tip   bool  // it is only known from a peer's tips; otherwise a waiting event needs it
	next  int   // the peer to ask next
	last  int   // the peer asked last; -1 if none was
	asked int   // how often it was asked for
	due   int64 // when to ask, or to ask again, in the driver's own time
}

// wants holds the events to request, in the order in which they became known.
type wants struct {
	byID map[event.ID]*want
	list []*want
	due  int64 // no request is due before this time

	heavyTill int64 // until when requests wait for large events in transit; see heavyPayload
}

// want schedules a request for the event with this ID, to the given peer first. The request is delayed a little, because the event may
// already be in transit.
func (d *Driver) want(id event.ID, peer int, tip bool) {
	if w := d.wants.byID[id]; w != nil {
		w.tip = w.tip && tip
		return
	}
	if d.peers[peer].wants >= maxWants {
		d.peers[peer].unasked = true
		return
	}
	d.peers[peer].wants++
	due := d.time + min(d.lossTimeout(peer), maxAskDelay)
	w := &want{id: id, from: peer, tip: tip, next: peer, last: -1, due: due}
	d.wants.byID[id] = w
	d.wants.list = append(d.wants.list, w)
	d.wants.due = min(d.wants.due, w.due)
}

// lossTimeout returns after how many ns an event to or from the peer is presumed lost. It is longer while all members are connected: the
// event then comes from its creator, and is far more likely late than lost.
func (d *Driver) lossTimeout(peer int) int64 {
	for p := range d.peers {
		if p != d.self && !d.peers[p].connected {
			return d.peers[peer].delay
		}
	}
	return d.peers[peer].delay + max(lateMargin, 3*d.policy.RoundRobinWait)
}

// wantAll schedules requests for the missing parents of an event that the peer sent, except for parents that have arrived and are waiting.
func (d *Driver) wantAll(missing []event.ID, peer int) {
	for _, id := range missing {
		if d.waiting.byID[id] == nil {
			d.want(id, peer, false)
		}
	}
}

// wantUnasked schedules requests that maxWants has prevented before, if the events are still needed.
func (d *Driver) wantUnasked(peer int) {
	p := &d.peers[peer]
	if !p.unasked || p.wants >= maxWants {
		return
	}
	p.unasked = false
	for _, w := range d.waiting.peers[peer].list {
		d.wantAll(d.missing(w.event), peer)
	}
}

func (d *Driver) allowRequests(peer int) {
	p := &d.peers[peer]
	p.asked, p.nextRequest = 0, 0
	d.wants.due = min(d.wants.due, d.time)
}

// recordAnswered allows requests to the peer again if the received events answer a request of this node.
func (d *Driver) recordAnswered(from int, events []*event.Event) {
	if d.peers[from].asked == 0 {
		return
	}
	answers := func(e *event.Event) bool {
		w := d.wants.byID[e.ID()]
		return w != nil && w.last == from
	}
	if d.isLongAnswer(events) || slices.ContainsFunc(events, answers) {
		d.allowRequests(from)
	}
}

// needed reports whether w still has to be requested.
func (d *Driver) needed(w *want) bool {
	if d.window.byID[w.id] != nil || d.waiting.byID[w.id] != nil {
		return false
	}
	if w.tip {
		return w.asked < maxTipAsks && !d.expired.has(w.id)
	}
	return slices.ContainsFunc(d.waiting.children[w.id], func(c *waiter) bool { return d.lacks(c.event, w.id) })
}

// sendRequests sends the requests that are due and still needed. It sends no further request to a peer until that peer has answered
// or has had the time to.
//
// A node that catches up needs hundreds of answers, and every new event that peers send it names more missing ones. Without this limit it
// would send many requests for the same events. Peers that limit the rate of its requests would then get to the latest request, the only
// one that matters, much later.
func (d *Driver) sendRequests() {
	if d.time < d.wants.due {
		return
	}
	askable := d.askablePeers()
	if askable <= 0 {
		d.wants.due = d.nextRequestTime()
		return
	}
	due, late := make([][]event.ID, len(d.peers)), false
	d.wants.due = never
	d.wants.list = slices.DeleteFunc(d.wants.list, func(w *want) bool {
		if w.due <= d.time {
			if !d.needed(w) {
				delete(d.wants.byID, w.id)
				d.peers[w.from].wants--
				return true
			}
			if at := d.requestTime(w); at > d.time {
				d.wants.due = min(d.wants.due, at)
				return false
			}
			if d.waitsForReporter(w) {
				late = true
				d.wants.due = min(d.wants.due, w.due+maxSilence)
				return false
			}
			if !d.assignRequest(w, due, askable) {
				late = true
				return false
			}
		}
		d.wants.due = min(d.wants.due, w.due)
		return false
	})
	var landmarks []event.Tip // computed once for all requests
	for p, ids := range due {
		if len(ids) > 0 {
			if landmarks == nil {
				landmarks = d.window.landmarks()
			}
			d.send(p, &event.Message{Want: ids, Tips: landmarks})
			d.peers[p].nextRequest = d.time + min(d.requestTimeout(p, d.peers[p].asked), max(d.requestTimeout(p, 0), maxSilence))
			d.peers[p].asked++
		}
	}
	if late {
		d.wants.due = min(d.wants.due, d.nextRequestTime())
	}
}

// askablePeers returns how many peers may get a request now; the result may be negative. A node that is far behind gets the same oldest
// events from every peer, so it asks only f+1 at a time, of which at least one is correct.
func (d *Driver) askablePeers() int {
	most := d.connectedPeers()
	if d.peersAhead(farRounds) {
		most = min(most, d.faults+1)
	}
	return most - container.Count(d.peers, func(p peer) bool { return p.connected && d.time < p.nextRequest })
}

// nextRequestTime returns when the next connected peer that has not answered may be asked again, in the driver's own time.
func (d *Driver) nextRequestTime() int64 {
	at := int64(never)
	for p := range d.peers {
		if d.peers[p].connected && d.peers[p].nextRequest > d.time {
			at = min(at, d.peers[p].nextRequest)
		}
	}
	return at
}

// requestTimeout returns how many ns to wait for the peer's answer. The argument asked counts the requests that it has not answered.
func (d *Driver) requestTimeout(peer, asked int) int64 {
	timeout := max(int64(minAskTimeout), 8*d.peers[peer].delay)
	return min(timeout<<min(asked, 8), maxAskTimeout)
}

// waitsForReporter reports whether the first request for w must wait until the peer that reported the event may be asked again. That peer
// has the event if it is correct, and the others may not. The rule does not apply if requestAllNow has chosen another peer since.
func (d *Driver) waitsForReporter(w *want) bool {
	p := &d.peers[w.from]
	first := w.last < 0 && w.next%len(d.peers) == w.from
	return first && p.connected && d.time < p.nextRequest && d.time < w.due+maxSilence
}

// assignRequest adds w to the request for the next peer, in rotation, that may be asked, and reports whether there is such a peer. It
// avoids the peer that was asked last, unless there is no other. At most askable peers get a request.
func (d *Driver) assignRequest(w *want, due [][]event.ID, askable int) bool {
	askable -= container.Count(due, func(ids []event.ID) bool { return len(ids) > 0 })
	for range d.peers {
		w.next %= len(d.peers)
		to := w.next
		w.next++
		p, room := &d.peers[to], len(due[to]) < event.MaxMessageIDs && (len(due[to]) > 0 || askable > 0)
		if p.connected && d.time >= p.nextRequest && room && (to != w.last || d.connectedPeers() == 1) {
			due[to] = append(due[to], w.id)
			w.last = to
			w.due = d.time + d.requestTimeout(to, w.asked)
			w.asked++
			return true
		}
	}
	return false
}

func (d *Driver) connectedPeers() int {
	return container.Count(d.peers, func(p peer) bool { return p.connected })
}

// requestRest immediately requests the events that the peer was asked for but has not sent, because its answer exceeded the size of a
// message. The request goes to the next peer, so that a faulty peer cannot stall this node by sending other events. This method must only
// be called if some of the received events were inserted. Otherwise two nodes could exchange requests and refused events without end.
func (d *Driver) requestRest(peer int) {
	for _, w := range d.wants.list {
		if w.last == peer {
			w.asked, w.due = 0, d.time
			d.wants.due = d.time
		}
	}
}

// requestAllNow makes all requests due at once, starting with the given peer.
func (d *Driver) requestAllNow(peer int) {
	for _, w := range d.wants.list {
		w.next, w.asked, w.due = peer, 0, d.time
		d.wants.due = d.time
	}
}

// An event with a large payload ("heavy") takes longer to arrive than the measured delay, which comes from the quickest replies of the
// peer. Small events of other members overtake it. If a heavy event were forwarded or requested as early as a small one, it would be sent
// several times, and the copies would delay the next events.
const (
	// heavyPayload is the payload size, in bytes, at which an event counts as heavy: about QUIC's initial congestion window.
	heavyPayload = 16 << 10
	// heavyGap is for how many ns after a heavy event another one is assumed to be in transit.
	heavyGap = 150e6
	// maxTransit bounds, in ns, how long forwarding or requesting an event is postponed because heavy events may be in transit.
	maxTransit = 200e6
)

// transit returns how many ns an event may need to reach a peer, in addition to the measured delay.
func transit(e *event.Event) int64 {
	if len(e.Payload) < heavyPayload {
		return 0
	}
	return maxTransit
}

// noteTransit delays requests for a while if a heavy event has arrived directly from its creator.
func (d *Driver) noteTransit(a arrival) {
	if a.from == a.event.Creator && transit(a.event) > 0 {
		d.wants.heavyTill = d.time + heavyGap
	}
}

// requestTime returns when to request w, in the driver's own time. A request waits while heavy events keep coming from their creators. It
// waits even if the wanted event is small, because the answer would include that event's ancestors, which may be heavy.
func (d *Driver) requestTime(w *want) int64 {
	if w.last >= 0 && w.asked == 0 { // the rest of a long answer is requested at once
		return w.due
	}
	return max(w.due, min(d.wants.heavyTill, w.due+maxTransit))
}
