package broker

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A snapshot is a subscription whose client learns when it has all retained messages: a message on
// topic.Snapshot, the marker, follows. The subscription begins at the index of an ordered command,
// so the client sees every write that was acknowledged before its SUBSCRIBE.

// snapshotProperty is the user property of SUBSCRIBE that asks for snapshots.
const snapshotProperty = "foxmq-snapshot"

// maxUnorderedSnapshots limits publisher.snapshots, the bytes of a client's requests that wait to
// be ordered. Beyond it, the reader pauses.
const maxUnorderedSnapshots = 64 << 10

// These errors say why a subscription cannot be a snapshot.
var (
	errSnapshotShared  = errors.New("foxmq-snapshot is not for shared subscriptions, queues and $SYS topics")
	errSnapshotHistory = errors.New("foxmq-snapshot is not for subscriptions that read the history")
)

// snapshot is a subscription that waits for its marker.
type snapshot struct {
	asked  string // the filter in the packet
	filter string // the filter after the subscribe hook
}

// noteFilters remembers the filters of a SUBSCRIBE that may ask for snapshots, before a hook
// rewrites them.
func (r *request) noteFilters(p *mqtt.Subscribe) {
	if bytes.Contains(p.UserProperties, []byte(snapshotProperty)) {
		r.snapshots = container.Map(p.Subscriptions, func(s mqtt.Subscription) snapshot {
			return snapshot{asked: s.Filter}
		})
	}
}

// wantSnapshots handles the snapshotProperty of a SUBSCRIBE. It may refuse subscriptions that were
// granted so far.
func (r *request) wantSnapshots(p *mqtt.Subscribe) error {
	if r.snapshots == nil {
		return nil
	}
	wanted := r.switchedOn(p, snapshotProperty, level.Snapshots)
	if !wanted {
		r.snapshots = nil
		return nil
	}

	reading, err := r.client.historyReading()
	r.order = true
	for i := range p.Subscriptions {
		s := &p.Subscriptions[i]
		s.RetainHandling = 0
		r.snapshots[i].filter = s.Filter
		switch {
		case isShared(s.Filter) || r.joins(s.Filter) || topic.IsSystem(s.Filter):
			r.refuse(i, errSnapshotShared)
		case r.from != nil || reading.Find(s.Filter) >= 0:
			r.refuse(i, errSnapshotHistory)
		}
	}
	return err
}

// historyReading returns the client's subscriptions that still read the history.
func (c *client) historyReading() (reading replica.Reading, err error) {
	if !c.gapless.Load() {
		return nil, nil
	}

	// Earlier requests may still change the subscriptions.
	_ = c.awaitSnapshots(0) // fails only if the connection is closing
	c.source.Pause()
	err = c.withState(func(m *replica.Machine) { reading, _ = c.reading(m) })
	return reading, err
}

// orderedChunk makes some of a request's local subscriptions when its Tick, an empty command that
// only takes an index, is applied.
type orderedChunk struct {
	request *request
	indexes []int
	make    func(indexes []int, index uint64)
	size    int32
	last    bool
}

// orderLocal submits a Tick for each chunk of the request's local subscriptions. The reader does
// not wait for them.
func (c *client) orderLocal(r *request, steps requestSteps) error {
	chunks := filterChunks(r.local, steps.filter)
	for i, indexes := range chunks {
		if err := c.awaitSnapshots(maxUnorderedSnapshots); err != nil {
			return err
		}

		// The chunks keep the whole packet in memory, so each counts at least its part of that.
		chunk := &orderedChunk{
			request: r,
			indexes: indexes,
			make:    steps.local,
			size:    int32(max(steps.size(indexes), r.size/len(chunks))),
			last:    i == len(chunks)-1,
		}
		c.publisher.snapshots.Add(chunk.size)
		c.submitCommand(&command.Tick{}, effect.Token{Owner: chunk}, int(chunk.size))
	}
	return nil
}

// awaitSnapshots blocks the reader until publisher.snapshots is at most the given bytes.
func (c *client) awaitSnapshots(bytes int32) error {
	for c.publisher.snapshots.Load() > bytes {
		c.source.Pause()
		if !pace.Await(c.ctx, c.publisher.caughtUp.Signal()) {
			return errClosing
		}
	}
	return nil
}

func (o *orderedChunk) applied(d *dispatcher, r *effect.Result) {
	d.effects(r, r.Effects)
	c := o.request.client

	// If the client has left, its subscriptions may be removed already, and new ones would stay
	// for ever.
	if c.outbox.isConnected() {
		o.request.beginSnapshots()
		o.request.holdMessages()
		o.make(o.indexes, r.Index)
		d.localDone(o.request, o.last)
		d.awaitReplay(o.request, o.indexes, false)
	}

	c.publisher.snapshots.Add(-o.size)
	c.publisher.caughtUp.Raise()
}

// beginSnapshots is called before the retained messages of a chunk of subscriptions are queued. If
// these are snapshots, from now on a message that does not fit the queue or the client's packet
// size closes the connection, since the marker promises that none is missing.
func (r *request) beginSnapshots() {
	if r.snapshots != nil {
		r.client.routes.snapshots++
		r.client.routes.hadSnapshot = true
	}
}

// needsForSnapshot reports whether the client's copy of a state would be wrong without the message.
// After the marker, that holds for the changes of retained messages. One without its position is
// for another subscription.
func (c *client) needsForSnapshot(e *session.Entry[outgoing]) bool {
	hasPosition := e.Message.extras != nil && e.Message.extras.properties != nil
	return c.routes.snapshots > 0 || c.routes.hadSnapshot && e.Retain && hasPosition
}

// awaitReplay queues a placeholder behind the retained messages of a chunk of subscriptions,
// if these are snapshots. The argument paused says that the state machine sends the messages
// in batches.
func (d *dispatcher) awaitReplay(r *request, indexes []int, paused bool) {
	if r.snapshots == nil {
		return
	}

	end := &replayEnd{batched: paused}
	for _, i := range indexes {
		if !r.codes[i].Failed() {
			end.snapshots = append(end.snapshots, r.snapshots[i])
		}
	}
	end.queue(d, r.client)
}

// replayEnd is a placeholder in a client's queue. When the writer reaches it, the retained messages
// of its snapshots have been sent.
type replayEnd struct {
	snapshots []snapshot
	batched   bool
}

func (end *replayEnd) queue(d *dispatcher, c *client) {
	e := (&replay{end: end}).mark()
	e.Size += container.Sum(end.snapshots, func(s snapshot) int { return len(s.asked) + len(s.filter) + entryOverhead })
	c.outbox.push(&e)
	d.wakeLater(c)
}

// reached queues the markers. Retained messages that were replaced after the subscription began
// were not sent. Their replacements are queued by now as live messages, so the markers go to the
// back of the queue and name the present index.
func (end *replayEnd) reached(d *dispatcher, c *client, m *replica.Machine) {
	defer d.wakeAll()

	// The markers would promise that nothing is missing.
	if c.resumed != nil && c.resumed.owesGap {
		c.outbox.halt() // until the postponed 0x97
		return
	}

	// A later SUBSCRIBE to the same filter may have taken over the remaining batches.
	if end.batched && c.outbox.hasReplay() {
		end.queue(d, c)
		return
	}

	// The replacements may be in the session's backlog, and so may older values.
	if end.readsHistory(c, m) {
		end.postpone(d, c)
		return
	}
	c.routes.snapshots--

	// The markers wait for all earlier PUBRELs, because many libraries hand a message at QoS 2 to
	// the application only then.
	c.outbox.push(new(session.Fence(outgoing{extras: &entryExtras{}}, entryOverhead)))

	for _, s := range end.snapshots {
		name, isClaim := strings.CutPrefix(s.filter, topic.ClaimPrefix)
		_, local := c.routes.subscriptions[s.filter]
		if local || m.Subscribed(c.id, s.filter) || isClaim && c.claims()[name] != nil {
			d.tell(c, s.marker(position{index: m.Index(), time: m.ConsensusTime()}))
		}
	}
}

// readsHistory reports whether one of the snapshots gets its messages from the history at present.
func (end *replayEnd) readsHistory(c *client, m *replica.Machine) bool {
	reading, _ := c.reading(m)
	return slices.ContainsFunc(end.snapshots, func(s snapshot) bool { return reading.Find(s.filter) >= 0 })
}

// postpone queues the placeholder again a little later. It cannot wait in the queue, because the
// history is read only when that is empty.
func (end *replayEnd) postpone(d *dispatcher, c *client) {
	if c.routes.snapshots > replica.MaxBehind {
		c.closeSlow(cause.QueueFull)
		return
	}

	retry := func() {
		if !pace.Sleep(c.ctx, refreshInterval) {
			return
		}
		_ = c.withState(func(*replica.Machine) { // fails only if the node has stopped
			end.queue(d, c)
			d.wakeAll()
		})
	}
	c.outbox.startHelper(retry)
}

func (s *snapshot) marker(at position) *command.Message {
	payload, _ := json.Marshal(struct { // cannot fail for these types
		Filter string `json:"filter"`
		Index  uint64 `json:"index"`
	}{s.asked, at.index})
	return &command.Message{Topic: topic.Snapshot, Payload: payload, Properties: at.properties(&command.Message{})}
}
