package unordered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// maxDelivery is the most messages in one call of Config.Deliver.
const maxDelivery = 512

// origin is a node as the source of frames.
type origin struct {
	source source // for its frames that this member forwards

	// mu is held from the check of a frame's serial to its delivery, since frames can come by two links.
	mu      sync.Mutex
	serials serials
}

// reader is the state of the goroutine that processes a link's frames. Its slices are reused.
type reader struct {
	*link
	checker  checker
	header   header
	onward   []*link
	messages []Message
	picks    []*Subscription
}

func (r *reader) run(ctx context.Context, bypass Bypass) error {
	m := r.mesh
	takesTurns := follower.Is(r.number) // so that all followers together leave half of the cores free

	var meter pace.Meter
	for {
		frame, err := bypass.Receive()
		if err != nil {
			return err
		}
		m.counters.receivedBytes.Add(uint64(len(frame)))

		if takesTurns && !pace.Send(ctx, m.followerTurns, struct{}{}) {
			return ctx.Err()
		}
		began := m.now()
		err = r.receive(frame)
		if takesTurns {
			<-m.followerTurns
		}

		if errors.Is(err, errMalformed) {
			m.counters.invalid.Add(1)
		}
		if err != nil {
			return err
		}
		r.rest(ctx, &meter, began)
	}
}

// receive processes a frame. An error ends the bypass, so no third node may be able to cause one.
func (r *reader) receive(frame []byte) error {
	if len(frame) == 0 {
		return fmt.Errorf("%w: it is empty", errMalformed)
	}
	r.mesh.followTrust()

	switch frame[0] {
	case kindMessages, kindSigned:
		return r.receiveMessages(frame)
	case kindLink, kindWatch, kindConfirm:
		return r.receiveNote(frame)
	case kindAnnounce:
		a, err := decodeAnnouncement(frame)
		if err != nil {
			return err
		}
		return r.mesh.receiveAnnouncement(r.link, &a)
	}
	return nil // a later release may have more kinds
}

func (r *reader) receiveNote(frame []byte) error {
	about, value, err := decodeNote(frame)
	if err != nil {
		return err
	}

	m := r.mesh
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.links[r.number] != r.link {
		return errReplaced
	}

	switch about.kind {
	case kindLink:
		m.receiveLink(r.link, about.node, value)
	case kindWatch:
		m.receiveWatch(r.link, about.node, value)
	case kindConfirm:
		m.receiveConfirm(r.link, about.node, value)
	}
	return nil
}

func (r *reader) receiveMessages(frame []byte) error {
	m := r.mesh
	h := &r.header
	sections, err := h.decode(frame)
	if err != nil {
		return err
	}

	if r.wasFrozen() {
		m.counters.stale.Add(h.count)
		return errFrozen
	}

	from, key, runs, linked := r.findOrigin()
	switch {
	case from == nil:
		m.counters.forbidden.Add(h.count)
		return nil
	case !r.isAuthentic(frame, key):
		m.counters.invalid.Add(h.count)
		return nil
	case !runs:
		m.counters.stale.Add(h.count)
		return nil
	}

	forwards := h.signed && h.origin == r.number && !m.isFollower()
	if forwards {
		r.forward(frame, from)
	}
	if !slices.Contains(h.destinations, destination{m.cfg.Self, m.incarnation}) {
		if !forwards {
			m.counters.stale.Add(h.count)
		}
		return nil
	}

	from.mu.Lock()
	defer from.mu.Unlock()
	if from.serials.accept(h.incarnation, h.serial, linked) {
		r.deliverSections(sections)
	} else {
		m.counters.stale.Add(h.count)
	}
	return nil
}

// findOrigin returns the frame's origin, or nil unless that is admitted. Whether the frame's
// incarnation runs is told by a link to it, or else by the members that have one. Its number does not
// tell, since a clock can be set back.
func (r *reader) findOrigin() (from *origin, key follower.Key, runs, linked bool) {
	m, h := r.mesh, &r.header
	m.mu.Lock()
	defer m.mu.Unlock()

	n := m.node(h.origin)
	if n == nil || !n.admitted {
		return nil, key, false, false
	}

	// The way back may lead through another member, which must not be able to silence the origin.
	linked = m.links[h.origin] != nil
	runs = h.incarnation == n.incarnation || !linked && h.incarnation == r.reaches[h.origin]
	return &n.origin, n.key, runs, linked
}

// isAuthentic reports whether a frame is its origin's. A forwarder checks the signature too, or the
// receivers would charge it for the time that a wrong one takes.
func (r *reader) isAuthentic(frame []byte, key follower.Key) bool {
	h := &r.header
	fromNeighbour := h.origin == r.number
	if !h.signed {
		return fromNeighbour
	}
	if !fromNeighbour && follower.Is(r.number) {
		return false
	}
	return key.Signed(signedHash(r.mesh.cfg.Domain, frame), (*event.Signature)(frame[signatureAt:]))
}

// forward queues a frame for each of its other destinations.
func (r *reader) forward(frame []byte, from *origin) {
	m := r.mesh
	h := &r.header

	m.mu.Lock()
	for _, to := range h.destinations {
		if l := m.links[to.node]; l != nil && l != r.link && l.incarnation == to.incarnation {
			r.onward = append(r.onward, l)
		} else if to.node != m.cfg.Self {
			m.counters.dropped.Add(h.count)
		}
	}
	m.mu.Unlock()

	now := m.now()
	for _, l := range r.onward {
		b := newBatch(&from.source, len(frame))
		b.data = append(b.data, frame...)
		b.count = h.count
		l.push(b, now)
	}
	clear(r.onward)
	r.onward = r.onward[:0]
}

// deliverSections delivers the messages of an accepted frame that pass the checks. Malformed ones do
// not end the bypass, since a forwarder does not read them.
func (r *reader) deliverSections(sections []byte) {
	m := r.mesh
	r.checker.follow(m.List(), m.cfg.Cluster.Trust())

	d := newDecoder(sections)
	for d.more() {
		r.readSection(&d)
	}
	if d.Err != nil {
		m.counters.invalid.Add(1)
	}
	r.deliver()
}

func (r *reader) readSection(sections *decoder) {
	waited, encodedSender, messages := sections.section()
	from := r.checker.sender(r.header.origin, encodedSender)

	for d := newDecoder(messages); d.more(); {
		msg := Message{Age: r.header.waited + waited}
		name, picks := d.message(&msg)
		if d.Err != nil {
			sections.Err = d.Err
			return
		}

		if v := r.checker.check(&msg, name, from); v != passed {
			r.mesh.counters.countRefused(v)
			continue
		}
		if len(picks) > 0 {
			msg.Picks = r.resolvePicks(picks, msg.Topic)
		}

		r.messages = append(r.messages, msg)
		if len(r.messages) == maxDelivery {
			r.deliver()
		}
	}
}

// resolvePicks returns the picked subscriptions that are on this node, still exist, and match.
func (r *reader) resolvePicks(picks []byte, name string) []*Subscription {
	m := r.mesh
	m.mu.Lock()
	defer m.mu.Unlock()

	m.index.lookups++
	first := len(r.picks)
	for d := newDecoder(picks); d.more(); {
		node := d.node()
		e := m.own.entries[d.Uvarint()]
		if node != m.cfg.Self || e == nil || e.group == nil || e.group.lookup == m.index.lookups {
			continue
		}

		e.group.lookup = m.index.lookups
		if topic.Overlaps(e.group.filter, name) { // unlike Match, it does not allocate
			r.picks = append(r.picks, e.local)
		}
	}
	return slices.Clip(r.picks[first:])
}

func (r *reader) deliver() {
	if len(r.messages) == 0 {
		return
	}
	r.mesh.counters.received.Add(uint64(len(r.messages)))
	r.mesh.cfg.Deliver(r.header.origin, r.messages)

	clear(r.messages)
	r.messages = r.messages[:0]
	clear(r.picks)
	r.picks = r.picks[:0]
}
