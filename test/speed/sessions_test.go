package speed

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// TestSessions is make bench OF=sessions.
func TestSessions(t *testing.T) {
	needFigures(t)
	targets := []target{foxmq("four", "four nodes", *program, 4), foxmq("one", "one node", *program, 1)}
	if mosquittoPath() != "" {
		targets = append(targets, mosquitto)
	}
	report("one run, payloads of 64 B", compare(t, sessionTrials, targets))
}

var (
	replayWait  = [2]figure{{"wait at QoS 0", seconds}, {"wait at QoS 1", seconds}}
	replayTook  = [2]figure{{"took at QoS 0", seconds}, {"took at QoS 1", seconds}}
	longestWait = figure{"longest wait", seconds}
	cores       = figure{"cores a node", scaled(1, "%.3f")}
	perDelivery = figure{"a delivery", scaled(1, "%.0f B")}
	restart     = figure{"restart", seconds}

	oneBroadcast   = figure{"median", seconds}
	meanBroadcast  = figure{"mean", seconds}
	burstBroadcast = figure{"in a burst", seconds}
)

var sessionTrials = []trial{
	{
		name:    "retained",
		run:     replay(1_000_000),
		once:    true,
		without: []string{"four", "mosquitto"},
		rows:    replayRows("1,000,000", "one"),
	},
	{
		name:    "retained-four",
		run:     replay(100_000),
		once:    true,
		without: []string{"one", "mosquitto"},
		rows:    replayRows("100,000", "four"),
	},
	{name: "sleeping", run: sleeping, once: true, rows: []row{
		{
			"50 msg/s to 1,000 sleeping sessions: cores a node",
			cores,
			[]goal{{"one", atMost, 2, "mosquitto"}, {"four", atMost, 2, "mosquitto"}},
		},
		{"… longest wait for PUBACK", longestWait, nil},
	}},
	{name: "waiting", run: waiting, once: true, without: []string{"four", "mosquitto"}, rows: []row{
		{"10 million deliveries wait: resident memory for each", perDelivery, []goal{{"one", atMost, 100, ""}}},
		{"… from a kill until ready", restart, []goal{{"one", atMost, 5, ""}}},
	}},
}

func replayRows(messages, target string) []row {
	goals := []goal{{target, atMost, 0.05, ""}}
	return []row{
		{"`#` with " + messages + " retained, QoS 0: another client's longest wait", replayWait[0], goals},
		{"… until all have arrived", replayTook[0], nil},
		{"… QoS 1: another client's longest wait", replayWait[1], goals},
		{"… until all have arrived", replayTook[1], nil},
	}
}

// replay has persistent sessions subscribe to so many retained messages, while another
// client publishes.
func replay(messages int) func(*testing.T, broker) sample {
	return func(t *testing.T, b broker) (s sample) {
		pub := b.risenPublisher(t)
		fill(t, pub, messages, true)
		time.Sleep(3 * time.Second) // for the checkpoint
		for range 200 {             // until the state is hashed
			kit.Publish(t, pub, "$other", "", 1, false)
		}
		for qos := range byte(2) {
			arriving, arrived := context.WithCancel(kit.Context(t))
			var got atomic.Int64
			sub := b.lasting(t, fmt.Sprint("subscriber", qos), func(*mqtt.Publish) {
				if got.Add(1) == int64(messages) {
					arrived()
				}
			})
			start := time.Now()
			go sub.Subscribe(arriving, "#", qos) // if it fails, nothing arrives
			s.add(replayWait[qos], publishEvery(arriving, t, pub, "$other", 5*time.Millisecond).Seconds())
			s.add(replayTook[qos], time.Since(start).Seconds())
			if sub.Disconnect(); got.Load() != int64(messages) {
				s.problem = fmt.Sprintf("%d of %d messages arrived", got.Load(), messages)
			}
		}
		return s
	}
}

const sleepers = 1000

func sleeping(t *testing.T, b broker) (s sample) {
	pub := b.risenPublisher(t)
	b.putToSleep(t, sleepers)
	ctx, cancel := context.WithTimeout(t.Context(), 5**duration)
	defer cancel()
	start, before := time.Now(), bench.CPUTime(b.PIDs...)
	s.add(longestWait, publishEvery(ctx, t, pub, "news", time.Second/50).Seconds())
	s.add(cores, (bench.CPUTime(b.PIDs...)-before).Seconds()/time.Since(start).Seconds()/float64(len(b.PIDs)))
	return s
}

// broadcast publishes to very many sleeping sessions, first one message at a time, and then
// a burst.
func broadcast(t *testing.T, b broker) (s sample) {
	const sessions, messages = 100_000, 25
	pub := b.risenPublisher(t)
	b.putToSleep(t, sessions)
	time.Sleep(3 * time.Second) // for the checkpoint

	var took []time.Duration
	start := time.Now()
	for range messages {
		sent := time.Now()
		kit.Publish(t, pub, "news", "", 1, false)
		took = append(took, time.Since(sent))
	}
	slices.Sort(took)
	s.add(oneBroadcast, took[messages/2].Seconds())
	s.add(meanBroadcast, time.Since(start).Seconds()/messages)

	time.Sleep(3 * time.Second)
	start = time.Now()
	fill(t, pub, messages, false)
	s.add(burstBroadcast, time.Since(start).Seconds()/messages)
	return s
}

func waiting(t *testing.T, b broker) (s sample) {
	const deliveries = 10_000_000
	pub := b.risenPublisher(t)
	b.putToSleep(t, sleepers)
	fill(t, pub, deliveries/sleepers, false)
	ctx, cancel := context.WithTimeout(t.Context(), *duration)
	defer cancel()
	publishEvery(ctx, t, pub, "$other", time.Millisecond) // until the state is hashed and stored
	s.add(perDelivery, b.cluster.Metrics(0)["process_resident_memory_bytes"]/deliveries)
	b.cluster.Kill(0)
	start := time.Now()
	b.cluster.Restart(0)
	b.cluster.WaitReady(0)
	s.add(restart, time.Since(start).Seconds())
	kit.Await(t, "all deliveries to be there", func() bool {
		return b.cluster.Metrics(0)["machine_queued_deliveries"] == deliveries
	})
	return s
}

// risenPublisher connects a client once a new cluster has reached its machine level.
func (b *broker) risenPublisher(t *testing.T) *client.Client {
	if b.cluster != nil {
		kit.Await(t, "the highest machine level", func() bool {
			s, err := b.cluster.Status(0)
			return err == nil && s.Node.Level.Level == s.Node.Level.Speaks
		})
	}
	return kit.Dial(t, b.Addrs[0], client.Options{Inflight: 1000})
}

func (b *broker) lasting(t *testing.T, id string, on func(*mqtt.Publish)) *client.Client {
	return kit.Dial(t, b.Addrs[len(b.Addrs)-1], client.Options{
		ClientID: id, Resume: true, SessionExpiry: 3600, OnMessage: on,
	})
}

// putToSleep leaves sessions behind that subscribe to everything.
func (b *broker) putToSleep(t *testing.T, sessions int) {
	const together = 200
	var group sync.WaitGroup
	for first := range together {
		group.Go(func() {
			for i := first; i < sessions; i += together {
				c := b.lasting(t, fmt.Sprint("sleeper", i), nil)
				kit.Subscribe(t, c, "#", 1)
				c.Disconnect()
			}
		})
	}
	group.Wait()
}

// fill publishes on so many topics at QoS 1.
func fill(t *testing.T, pub *client.Client, topics int, retain bool) {
	payload := make([]byte, 64)
	for i := range topics {
		check(t,
			pub.Send(&mqtt.Publish{
				Topic: fmt.Sprintf("devices/%07d", i), Payload: payload, QoS: 1, Retain: retain,
			}, nil))
	}
	check(t, pub.Flush(kit.Context(t)))
}

// publishEvery publishes at a steady rate until ctx ends, and returns the longest wait for
// an acknowledgement.
func publishEvery(
	ctx context.Context, t *testing.T, pub *client.Client, topic string, every time.Duration,
) time.Duration {
	var longest atomic.Int64
	for next := time.Now(); ctx.Err() == nil; next = next.Add(every) {
		time.Sleep(time.Until(next))
		sent := time.Now()
		check(t, pub.PublishAsync(topic, make([]byte, 64), 1, func(err error) {
			if longest.Store(max(longest.Load(), int64(time.Since(sent)))); err != nil {
				t.Error(err)
			}
		}))
	}
	check(t, pub.Flush(kit.Context(t)))
	return time.Duration(longest.Load())
}
