package broker

import (
	"errors"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A persistent session starts to switch to live messages when it is at most nearIndexes stream
// indexes behind the newest message.
const nearIndexes = 4096

// queue delivers the next messages from the history to a local (not persistent) session.
func (h *historyReader) queue() {
	messages, to := h.nextMessages()
	entries := h.entries(messages)
	_ = h.client.withState(func(*replica.Machine) { // fails only if the node has stopped
		if r := &h.client.routes; slices.Equal(r.reading, h.reading) {
			h.push(messages, entries)
			h.reading = h.reading.Moved(to)
			h.dropPassedTimes()
			r.reading = h.reading
		} else {
			h.dropBatch()
		}
	})
}

// dropPassedTimes clears a subscription's start time once all messages up to that time are
// delivered. From then on the stream index alone determines where the subscription continues.
func (h *historyReader) dropPassedTimes() {
	for i := range h.reading {
		if from := &h.reading[i].From; len(h.batch) == 0 && h.failed == nil && from.Time <= h.passed {
			from.Time = 0
		}
	}
}

// entries builds the queue entries for messages. Their expiry is set later, on the goroutine that
// applies ordered commands.
func (h *historyReader) entries(messages []command.Past) []session.Entry[outgoing] {
	entries := make([]session.Entry[outgoing], len(messages))
	for i := range messages {
		d, _ := h.reading.Match(h.client.id, &messages[i], h.store.Corrections())
		entries[i] = entry(outgoing{message: d.Message, extras: extrasOf(&d, d.Sender)}, d.QoS)
		entries[i].Retain, entries[i].Free = d.Retain, true
	}
	return entries
}

// push queues the entries that were built for the messages. It runs on the goroutine that applies
// ordered commands.
func (h *historyReader) push(messages []command.Past, entries []session.Entry[outgoing]) {
	c, now := h.client, h.client.broker.elapsed()
	for i, p := range messages {
		e := &entries[i]
		c.broker.setExpiry(e, p.Time, now)
		if c.outbox.accepts(e, p.Index) {
			c.outbox.push(e)
		}
	}
	clear(messages)
	c.outbox.wake()
}

// switchToLive switches a local session's subscriptions to live messages if little history is left
// to read. It runs on the goroutine that applies ordered commands, so no message is missed between
// the last old one and the first live one.
func (h *historyReader) switchToLive() {
	if h.reader == nil || len(h.batch) > 0 || h.failed != nil {
		return
	}
	h.reader.Batch = joinBytes
	if !h.reader.Near() {
		return
	}
	h.scan()
	if h.failed != nil {
		return
	}
	c := h.client
	h.push(h.batch, h.entries(h.batch))
	for _, b := range h.reading {
		if !c.outbox.isConnected() { // the dispatcher may already have removed the client
			break
		}
		live := subscription{
			id:                b.ID,
			qos:               b.QoS,
			noLocal:           b.NoLocal,
			retainAsPublished: b.RetainAsPublished,
			order:             b.Order,
			sender:            b.Sender,
			fromHistory:       true,
		}
		if _, ok := c.broker.add(c, b.Filter, live); !ok {
			c.close(cause.SubscriptionsFull)
		}
	}
	h.reading, c.routes.reading = nil, nil
}

// recall submits the next messages from the history in a Recall command, which makes the state
// machine queue them for a persistent session, and waits until it is applied. If no message
// matched, it submits an empty Recall every idleRecall to advance the stored position.
func (h *historyReader) recall() error {
	if h.backlog.Exists && len(h.batch) > 0 {
		h.backlog.needs = h.batch[0].QueuedSize()
		if !h.backlog.hasRoom() {
			return nil
		}
	}

	messages, to := h.nextMessages()
	near := h.begun && h.failed == nil && to.Index+nearIndexes > h.store.Last()
	if near && h.backlog.Exists {
		near = to.Index > h.store.Last() || to.Index >= h.store.Within(nearBytes)
	}
	if len(messages) == 0 && !near && h.anchored() && time.Since(h.recalled) < idleRecall {
		return nil
	}

	// The batch may have waited for room since it was read.
	messages = slices.DeleteFunc(messages, func(p command.Past) bool { return h.store.Erased(idOfPast(p)) })
	return h.submitRecall(messages, to, near)
}

func idOfPast(p command.Past) history.MessageID {
	return history.MessageID{Index: p.Index, Number: p.Number}
}

// submitRecall submits a Recall, and waits until it is applied.
func (h *historyReader) submitRecall(messages []command.Past, to command.Start, near bool) error {
	c := h.client
	h.recalled = time.Now()
	h.copied = container.Map(messages, idOfPast)

	if h.backlog.Exists {
		h.endReading(messages)
	}

	cmd := &command.Recall{Connection: c.number, Version: h.version, To: to, Near: near, Messages: messages}
	if c.broker.config.Stream.Submit(c.ctx, c.streamKey, cmd, effect.Token{Owner: h}) != nil {
		return h.notSubmitted(len(messages))
	}
	clear(messages)
	select {
	case sent := <-h.ordered:
		h.reading = h.reading.Moved(to)
		switch {
		case h.backlog.Exists:
			h.noteRecall(len(messages), sent)
		case sent < len(messages):
			h.backOff()
		default:
			h.pause = 0
		}
	case <-c.ctx.Done():
	}
	return nil
}

// backOff pauses after a Recall that found the queue full, or the subscriptions changed.
func (h *historyReader) backOff() {
	pace.Sleep(h.client.ctx, h.pause)
	h.pause = min(2*h.pause+reportDelay, unsubscribeGrace)
}

// notSubmitted handles a Recall that could not be submitted. Unless the connection or the node is
// ending, the command was too large for the pool of pending transactions, so its messages are read
// again and submitted in smaller batches.
func (h *historyReader) notSubmitted(messages int) error {
	h.dropBatch()
	h.batchLimit /= 2
	if messages > 1 || h.client.ctx.Err() != nil {
		return nil
	}
	return errors.New("cannot order the next message of the history; it may exceed --max-pending-bytes")
}

// idleRecall is how often a session's stored position advances while no message matches.
const idleRecall = 10 * time.Second

func (h *historyReader) applied(d *dispatcher, r *effect.Result) {
	effects := withoutJobs(r.Effects)
	own := len(effects) // the loop lowers it to the index of the Recall's first effect
	for own > 0 && effects[own-1].Kind == effect.Send && effects[own-1].ClientID == h.client.id {
		own--
	}
	d.effects(r, effects[:own])
	d.replay = true
	d.effects(r, effects[own:])
	d.replay = false

	h.repeatErasure()
	h.closeIfKeptOut(r)
	h.ordered <- len(effects) - own
}

// closeIfKeptOut closes the connection if its next message has long found no room in transit. The
// session keeps its position, and the client would otherwise wait without a sign.
func (h *historyReader) closeIfKeptOut(r *effect.Result) {
	switch {
	case r.Outcome != effect.Full:
		h.noRoomSince = time.Time{}
	case h.noRoomSince.IsZero():
		h.noRoomSince = time.Now()
	case time.Since(h.noRoomSince) >= stalledAfter:
		h.client.closeIfLost(r)
	}
}

// repeatErasure makes the nodes purge their disks again if the Recall that was just applied has a
// copy of an erased message. On a thin link, its fragments may have been sent long after the
// first purge.
func (h *historyReader) repeatErasure() {
	if i := slices.IndexFunc(h.copied, h.store.Erased); i >= 0 {
		b, erasure := h.client.broker, history.Erasure(h.copied[i])

		// The apply goroutine must not wait for room. Submit fails only if the node or the
		// broker stops.
		go func() { _ = b.config.Stream.Submit(b.quit, fair.Key{}, erasure, effect.Token{}) }()
	}
	h.copied = nil
}
