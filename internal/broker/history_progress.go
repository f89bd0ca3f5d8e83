package broker

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// If a topic has few messages, its subscriber cannot tell from them how far in the stream it has
// read, so it may ask for progress messages. Their payload is a position. To resume there, the
// client sends it as the user property foxmq-from in SUBSCRIBE (docs/reference/history.md).
const (
	progressTopic = "$SYS/progress"
	// progressEvery is how often progress messages are sent while the stream grows. They are sent
	// sooner if the history is about to drop the position that was sent last.
	progressEvery = time.Second
	// growthPoll is how often the broker checks whether the history is about to drop that position.
	growthPoll = 10 * time.Millisecond
)

// progressWanted is the user property that asks for progress messages, in wire form.
var progressWanted = mqtt.UserProperties(nil).Add("foxmq-progress", "1")

func wantsProgress(p *mqtt.Subscribe) bool { return bytes.Contains(p.UserProperties, progressWanted) }

// progressClients maps the clients that get progress messages to the last position that each was
// sent. Only the goroutine that applies ordered commands uses it. While it is not empty,
// Broker.sendProgress runs.
type progressClients map[*client]history.MessageID

// startProgress enables progress messages if the client has asked for them. Call it after the
// request's subscriptions have taken effect.
func (r *request) startProgress() {
	if !r.progress || !slices.ContainsFunc(r.codes, func(code mqtt.ReasonCode) bool { return !code.Failed() }) {
		return
	}
	b := r.client.broker
	if len(b.progress) == 0 {
		b.progress = progressClients{}
		go b.sendProgress(b.config.History.Last())
	}
	b.progress[r.client] = history.MessageID{}
}

// sendProgress sends progress messages until no client wants them, or the broker stops.
func (b *Broker) sendProgress(last uint64) {
	for more := true; more; {
		b.awaitProgress(last + 1)
		err := b.config.State.Do(func(m *replica.Machine) {
			for c := range b.progress {
				b.progress.send(c, m)
			}
			maps.DeleteFunc(b.progress, func(c *client, _ history.MessageID) bool { return !c.outbox.isConnected() })
			last, more = m.Index(), len(b.progress) > 0
		})
		if err != nil || b.quit.Err() != nil {
			return
		}
	}
}

// awaitProgress waits for the duration progressEvery, or until the stream has grown so much that
// the history may soon drop the index.
func (b *Broker) awaitProgress(index uint64) {
	ctx, cancel := context.WithTimeout(b.quit, progressEvery)
	defer cancel()

	// Blocks while the stream does not grow, so that an idle node does not poll.
	_ = b.config.History.Read(index).Wait(ctx)
	for pace.Sleep(ctx, growthPoll); ctx.Err() == nil && !b.config.History.Outgrows(index); {
		pace.Sleep(ctx, growthPoll)
	}
}

// send sends a progress message to a client, if the client wants them and its position has changed.
// A client that has messages queued is skipped, so that progress messages never pile up.
func (p progressClients) send(c *client, m *replica.Machine) {
	told, wanted := p[c]
	if !wanted {
		return
	}
	at, known := c.nextPosition(m)
	if !known || at == told || !c.outbox.isEmpty() {
		return
	}
	p[c] = at
	message := &command.Message{
		Topic: progressTopic, Payload: []byte(at.String()),
		Properties: mqtt.UserProperties(nil).Add(timeProperty, orderTime(m.ConsensusTime()).Format(timeFormat)),
	}
	if c.outbox.fits(
		(&mqtt.Publish{Topic: message.Topic, Payload: message.Payload, Forward: message.Properties}).Size(c.version),
	) {
		e := entry(outgoing{message: message}, 0)
		e.Free = true
		c.outbox.push(&e)
		c.outbox.wake()
	}
}

// nextPosition returns the position from which the client could resume: all its earlier messages
// have been queued. It is unknown until each subscription has reached the position at which the
// client asked it to start, since resuming before that would deliver messages that the client has
// not asked for.
func (c *client) nextPosition(m *replica.Machine) (at history.MessageID, known bool) {
	reading, _ := c.reading(m)
	if !reading.Begun(m) ||
		slices.ContainsFunc(reading, func(b replica.Behind) bool { return b.From.Index == 0 || b.From.Time > 0 }) {
		return at, false
	}
	if len(reading) == 0 {
		return history.MessageID{Index: m.Index() + 1}, true
	}
	from := slices.MinFunc(reading, func(a, b replica.Behind) int {
		return cmp.Or(cmp.Compare(a.From.Index, b.From.Index), cmp.Compare(a.From.Number, b.From.Number))
	}).From
	return history.MessageID{Index: from.Index, Number: from.Number}, true
}
