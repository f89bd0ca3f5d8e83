package broker

import (
	"slices"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/container"
)

// One fetch of retained messages returns at most replayBatch messages and about replayBytes bytes,
// and visits at most replaySteps topics.
const (
	replayBatch = 64
	replayBytes = 128 << 10
	replaySteps = 1024
)

// replay is a placeholder in a client's queue for the retained messages of new subscriptions. The
// goroutine that writes to the client fetches a few messages at a time, so that even a
// subscription to all topics needs little memory. Retained messages that were published after the
// subscriptions began (the stream position in the field index) are skipped, because the client
// gets them as live messages.
type replay struct {
	index uint64
	rest  []replayed // the subscriptions whose retained messages are not all fetched yet
	after string     // the last topic looked at for rest[0]

	persistent bool // the session is persistent, so the state machine sends the messages above QoS 0
	paused     bool // the state machine sends all the messages, in batches; see pausedMark
	early      bool // the subscriptions are replicated, and may still wait to be ordered
	resumes    bool // the placeholder stands for the unread deliveries of client.resumed instead

	end *replayEnd // if set, nothing is fetched: the placeholder marks the end of a snapshot's retained messages

	// feed, if set, returns the next messages instead of the retained ones, and whether there may
	// be more. It runs on the apply goroutine.
	feed func(*replica.Machine) (batch []session.Entry[outgoing], more bool)
}

type replayed struct {
	filter string
	subscription
}

func (r *replay) add(filter string, s subscription) { r.rest = append(r.rest, replayed{filter, s}) }

// mark returns the queue entry that stands for the replay.
func (r *replay) mark() session.Entry[outgoing] {
	size := entryOverhead + container.Sum(r.rest, func(s replayed) int { return len(s.filter) + entryOverhead })
	return session.Entry[outgoing]{Message: outgoing{extras: &entryExtras{replay: r}}, Size: size, Mark: true}
}

// fetch returns the next messages of a replay.
func (d *dispatcher) fetch(c *client, r *replay, m *replica.Machine) []session.Entry[outgoing] {
	if r.feed != nil {
		batch, more := r.feed(m)
		if more {
			batch = append(batch, r.mark())
		}
		return batch
	}

	var batch []session.Entry[outgoing]
	now := d.broker.elapsed()
	bytes := 0
	steps := replaySteps
	for len(r.rest) > 0 && len(batch) < replayBatch && bytes < replayBytes && steps > 0 {
		s := r.rest[0]
		more := false
		if d.stillSubscribes(c, r, s.filter) {
			r.after, more = m.SomeRetained(s.filter, r.after, &steps, func(kept replica.Retained) bool {
				own := s.noLocal && kept.ClientID == c.id // [MQTT-3.8.3-3]
				replaced := !r.persistent && !s.orderedOnly && d.passedRetained[kept.Message.Topic] != nil
				e := d.retained(s.subscription, kept, now)
				if r.wants(s.subscription, &kept) && !own && !replaced && c.outbox.accepts(&e, kept.Index) {
					traceQueued(&e)
					batch = append(batch, e)
					bytes += e.Size
				}
				return len(batch) < replayBatch && bytes < replayBytes
			})
		}

		if !more {
			r.rest = r.rest[1:]
			r.after = ""
		}
	}

	if len(r.rest) > 0 {
		batch = append(batch, r.mark())
	}
	return batch
}

// stillSubscribes reports whether the client has kept a subscription of a replay.
func (d *dispatcher) stillSubscribes(c *client, r *replay, filter string) bool {
	if !r.persistent && !r.early {
		_, known := c.routes.subscriptions[filter]
		return known
	}

	early := d.earlySessions[c]
	return r.early && early != nil && early.filters[filter] != nil || d.machine.Subscribed(c.id, filter)
}

// retained makes the queue entry of a retained message. It has the RETAIN flag [MQTT-3.3.1-8].
func (d *dispatcher) retained(s subscription, kept replica.Retained, now int64) session.Entry[outgoing] {
	m := kept.Message
	at := position{kept.Index, kept.Time + kept.Gaps, kept.Number}
	e := entry(outgoing{message: m, extras: s.extras(m, at)}, min(s.qos, m.QoS))
	d.setExpiry(&e, kept.Time, now)
	e.Retain = true
	return e
}

// pendingSubscription is a replicated subscription of a SUBSCRIBE that was not answered yet.
type pendingSubscription struct {
	filter string
	subscription
	always bool // Retain Handling is 0: retained messages are sent even if the subscription already exists
	ifNew  bool // Retain Handling is 1
}

// addPending records the next requested subscription. It must be called before the first chunk of
// filters is submitted, because from then on the goroutine that applies ordered commands reads
// the list.
func (r *request) addPending(s *mqtt.Subscription, id uint32) {
	r.pending = append(r.pending, pendingSubscription{
		filter:       s.Filter,
		always:       s.RetainHandling == 0,
		ifNew:        s.RetainHandling == 1,
		subscription: r.subscription(s, id),
	})
}

// lazyReplay returns a replay for the retained messages at QoS 0 of one chunk of a SUBSCRIBE's
// filters, applied at the given stream index. The state machine decides which retained messages a
// persistent session gets, but those at QoS 0 need not wait in the queue: they can be fetched as
// the client reads. It returns nil if a subscription's Retain Handling is not 0, since it may then
// get no retained messages.
func (r *request) lazyReplay(codes []mqtt.ReasonCode, index uint64) *replay {
	if len(r.pending) == 0 {
		return nil // the request is an UNSUBSCRIBE
	}

	end := len(r.ordered) - len(r.undecided) // r.decided has just counted the chunk
	chunk := r.pending[end-len(codes) : end]
	lazy := &replay{index: index, persistent: true}
	for i := range chunk {
		switch a := &chunk[i]; {
		case codes[i].Failed() || isShared(a.filter) || r.joins(a.filter) || r.claims(a.filter):
		case !a.always:
			return nil
		default:
			lazy.add(a.filter, a.subscription)
		}
	}
	return lazy
}

// queuesWholeBatch reports whether a batch of retained messages is queued without lazyReplay, which
// would put those at QoS 0 behind the others. A long queue might drop them, which is worse.
func (c *client) queuesWholeBatch(batch []effect.Effect) bool {
	numbered := func(e effect.Effect) bool { return e.Kind == effect.Send && e.Delivery.QoS > 0 }
	return c.broker.supports(level.SlicedReplays) && slices.ContainsFunc(batch, numbered) && c.outbox.belowHalf()
}

// wants reports whether a retained message belongs to the replay.
func (r *replay) wants(s subscription, kept *replica.Retained) bool {
	return kept.Index <= r.index && (!r.persistent || min(s.qos, kept.Message.QoS) == 0)
}

// pausedMark returns a placeholder for the remaining retained messages of the SUBSCRIBE that was
// applied at the index. If many retained messages match a persistent session's subscription, the
// state machine sends one batch and pauses. When the writer reaches the placeholder, it asks for
// the next batch, so batches come only as fast as the client reads.
func pausedMark(index uint64) session.Entry[outgoing] {
	e := (&replay{index: index, paused: true}).mark()
	e.Free = true
	return e
}

// replayRequest receives the result of a Replay command.
type replayRequest struct {
	client   *client
	index    uint64
	inFlight int // how many messages were unacknowledged at the time of the request
}

// applied puts the batch at the front of the queue.
func (r *replayRequest) applied(d *dispatcher, result *effect.Result) {
	c := r.client
	got := d.takeEarlyReplay(r, result)
	continued := false
	batch := make([]session.Entry[outgoing], 0, len(result.Effects))
	for i := range result.Effects {
		switch sent := &result.Effects[i]; {
		case sent.Kind == effect.Continued:
			continued = true
		case sent.Kind == effect.Paused:
			mark := pausedMark(r.index)
			if sent.NeedsRoom && len(batch) == 0 {
				mark.AwaitAck(r.inFlight)
			}
			batch = append(batch, mark)
		case sent.Kind == effect.Send && continued:
			e := d.deliveryEntry(c, sent.Delivery, d.now)
			if c.shouldQueueOnce(&e, sent.Delivery, got) {
				traceQueued(&e)
				batch = append(batch, e)
			}
		default:
			d.effect(result, sent)
		}
	}

	if continued {
		c.outbox.prependReplayed(batch)
		d.work += len(batch)
		d.wakeLater(c)
	}
}
