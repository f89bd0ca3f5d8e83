package remotes

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/kit"
)

// KafkaServer is franz-go's in-process broker. It creates topics on first use, with
// four partitions.
type KafkaServer struct {
	*Relay
	Cluster *kfake.Cluster
	Client  *kgo.Client // bypasses the relay

	arrivals arrivals
	reading  sync.Once
}

// Kafka runs a Kafka broker until the test ends.
func Kafka(t testing.TB, options ...kfake.Opt) *KafkaServer {
	return kafkaBehind(t, func(direct string) *Relay { return newRelay(t, direct) }, options...)
}

// Replace makes bridges reach another broker at this one's address, as after a restore. The function
// fill gives it its data first.
func (s *KafkaServer) Replace(fill func(*KafkaServer), options ...kfake.Opt) *KafkaServer {
	relay := func(direct string) *Relay { return &Relay{Addr: s.Addr, Direct: direct, t: s.t} }
	next := kafkaBehind(s.t, relay, options...)
	fill(next)
	s.Redirect(next.Direct)
	return next
}

func kafkaBehind(t testing.TB, relay func(direct string) *Relay, options ...kfake.Opt) *KafkaServer {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	s := &KafkaServer{Relay: relay(listener.Addr().String())}
	front, err := net.ResolveTCPAddr("tcp", s.Addr)
	kit.Must(t, err)
	s.Cluster, err = kfake.NewCluster(append(options, kfake.NumBrokers(1),
		kfake.AllowAutoTopicCreation(), kfake.DefaultNumPartitions(4),
		kfake.ListenFn(func(string, string) (net.Listener, error) { return advertised{listener, front}, nil }))...)
	kit.Must(t, err)
	t.Cleanup(s.Cluster.Close)
	s.Cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: Refused, Err: kerr.InvalidRecord, Count: -1})
	s.Client = s.NewClient(kgo.AllowAutoTopicCreation())
	return s
}

// Hide makes the broker answer that the topic does not exist, until the caller removes the
// returned fault.
func (s *KafkaServer) Hide(topic string) *kfake.FaultHandle {
	return s.Cluster.Fault(kfake.Fault{
		Keys:  []kmsg.Key{kmsg.Metadata},
		Topic: topic,
		Err:   kerr.UnknownTopicOrPartition,
		Count: -1,
	})
}

// advertised is a listener that reports the relay's address as its own, so that the broker's
// metadata directs clients to the relay.
type advertised struct {
	net.Listener
	addr net.Addr
}

func (a advertised) Addr() net.Addr { return a.addr }

// NewClient returns another client of the server.
func (s *KafkaServer) NewClient(options ...kgo.Opt) *kgo.Client {
	direct := func(context.Context, string, string) (net.Conn, error) { return net.Dial("tcp", s.Direct) }
	c, err := kgo.NewClient(
		append(options, kgo.SeedBrokers(s.Direct), kgo.Dialer(direct), kgo.MetadataMinAge(50*time.Millisecond))...,
	)
	kit.Must(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

// Read implements Server with the committed records of all topics. The first call starts
// the consumer.
func (s *KafkaServer) Read() []Got {
	s.reading.Do(func() {
		c := s.NewClient(kgo.ConsumeRegex(), kgo.ConsumeTopics(".*"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.MetadataMaxAge(200*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))
		go func() {
			for ctx := s.t.Context(); ctx.Err() == nil; {
				c.PollFetches(ctx).EachRecord(s.arrive)
			}
		}()
	})
	return s.arrivals.Read()
}

func (s *KafkaServer) arrive(r *kgo.Record) {
	headers := map[string]string{}
	for _, h := range r.Headers {
		headers[h.Key] = string(h.Value)
	}
	s.arrivals.add(Got{
		Target:  r.Topic,
		Topic:   headers["mqtt-topic"],
		ID:      headers["foxmq-id"],
		Payload: string(r.Value),
	})
}

// Put writes records with the key "key".
func (s *KafkaServer) Put(topic string, payloads ...string) {
	records := container.Map(payloads, func(p string) *kgo.Record {
		return &kgo.Record{Topic: topic, Key: []byte("key"), Value: []byte(p)}
	})
	kit.Must(s.t, s.Client.ProduceSync(kit.Context(s.t), records...).FirstErr())
}
