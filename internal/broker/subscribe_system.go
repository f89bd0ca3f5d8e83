package broker

import (
	"context"
	"runtime/metrics"
	"strconv"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// SystemValue is the value of a topic below $SYS/broker/.
type SystemValue struct {
	Name  string // the topic without $SYS/broker/
	Value string
}

// runSystemTopics sends the $SYS topics to their subscribers at every interval, until ctx ends.
// They bypass the stream: each node reports its own values, and an idle cluster stays idle.
func (b *Broker) runSystemTopics(ctx context.Context) {
	if b.config.SysInterval == 0 {
		return
	}

	ticks := time.Tick(b.config.SysInterval)
	for pace.Await(ctx, ticks) {
		queued := 0
		if b.mosquitto != nil {
			queued = b.queuedMessages() // here, since it must not hold up ordered commands
		}

		err := b.config.State.Do(func(m *replica.Machine) {
			if b.mosquitto != nil {
				b.mosquitto.sample(b, m, queued)
			}
			b.publishSystem(m)
		})
		if err != nil {
			return // the node has stopped
		}
	}
}

// publishSystem delivers the current $SYS values. Persistent sessions get the values of the node
// that their client is connected to. It runs on the goroutine that applies ordered commands.
func (d *dispatcher) publishSystem(m *replica.Machine) {
	now := d.broker.elapsed()
	for _, v := range d.systemValues() {
		message := v.message()
		d.matchSystem(m, message.Topic)
		d.deliverToHits(message, position{}, now)
	}
	d.wakeAll()
}

// matchSystem collects in d.hits this node's clients that subscribe to a $SYS topic, and reports
// whether there are any.
func (d *dispatcher) matchSystem(m *replica.Machine, name string) bool {
	d.matchLocal(name, "")
	m.Matching(name, func(client string, id uint32, s command.Subscription) {
		if c := d.byID[client]; c != nil && c.persistent {
			d.match(c, subscription{id: id, qos: s.QoS, retainAsPublished: s.RetainAsPublished})
		}
	})
	return len(d.hits) > 0
}

// replaySystem sends the current $SYS values for a new subscription, as retained messages.
func (d *dispatcher) replaySystem(c *client, filter string, s subscription) {
	if d.broker.config.SysInterval == 0 || !topic.IsSystem(filter) {
		return
	}

	for _, v := range d.systemValues() {
		if !topic.Match(filter, topic.StatisticsPrefix+v.Name) {
			continue
		}

		m := v.message()
		e := entry(outgoing{message: m, extras: s.extras(m, position{})}, 0)
		e.Retain = true
		if c.outbox.accepts(&e, 0) {
			c.outbox.push(&e)
		}
	}
}

// replaySystemAll sends the current $SYS values for those subscriptions of a SUBSCRIBE that the
// state machine keeps, after SUBACK.
func (d *dispatcher) replaySystemAll(r *request) {
	for i, s := range r.pending {
		if topic.IsSystem(s.filter) && s.always && !r.codes[r.ordered[i]].Failed() {
			d.replaySystem(r.client, s.filter, subscription{id: s.id})
			d.wakeLater(r.client)
		}
	}
}

func (v *SystemValue) message() *command.Message {
	return &command.Message{Topic: topic.StatisticsPrefix + v.Name, Payload: []byte(v.Value), Retain: true}
}

func (d *dispatcher) systemValues() []SystemValue {
	b := d.broker
	s := b.Stats()
	heapBytes := heap()
	values := []SystemValue{
		{"uptime", decimal(b.elapsed() / second)},
		{"clients/connected", decimal(s.Clients)},
		{"messages/received", decimal(s.Received)},
		{"messages/sent", decimal(s.Delivered)},
		{"messages/dropped", decimal(s.QueueDropped)},
		{"bytes/received", decimal(s.BytesReceived)},
		{"bytes/sent", decimal(s.BytesSent)},
		{"subscriptions/local", decimal(d.trie.Len())},
		{"heap/current", decimal(heapBytes)},
	}
	if b.config.System != nil {
		values = append(values, b.config.System()...)
	}
	if b.mosquitto != nil {
		values = b.mosquitto.appendValues(values, d, &s, heapBytes)
	}
	return values
}

// heap returns the size of the heap's objects in bytes. Unlike runtime.ReadMemStats, it does not
// pause other goroutines.
func heap() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func decimal[T int | int64 | uint64](n T) string { return strconv.FormatInt(int64(n), 10) }
