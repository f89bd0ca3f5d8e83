package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/foxmq/foxmq/internal/bridge/side"
)

const (
	fetchBytes   = 4 << 20         // from one broker at a time
	lookInterval = 5 * time.Second // between looks for new partitions, which also show that Kafka is there
)

// consumer reads all partitions of the bridge's topics. It joins no group: the offsets are in the replicated state.
type consumer struct {
	*conn
	reader  *kgo.Client
	inbox   side.Inbox
	offsets map[string]side.Offset // when reading began
	topics  map[string]*topic
}

type topic struct {
	from    int      // position in Bridge.In
	id      [16]byte // zero before Kafka 2.8
	sources []string // by partition
}

func (c *conn) Receive(ctx context.Context, inbox side.Inbox) error {
	offsets, err := inbox.Offsets(ctx)
	if err != nil {
		return err
	}
	reader, err := kgo.NewClient(append(c.options,
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxBytes(fetchBytes), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
	)...)
	if err != nil {
		return err
	}
	defer reader.Close()
	r := &consumer{conn: c, reader: reader, inbox: inbox, offsets: offsets, topics: map[string]*topic{}}
	for i, from := range slices.Backward(c.bridge.In) {
		r.topics[from.Name] = &topic{from: i}
	}
	for {
		if err := c.within(ctx, r.look); err != nil {
			return err
		}
		if err := r.read(ctx); err != nil {
			return err
		}
	}
}

// look begins to read the partitions that are new.
func (c *consumer) look(ctx context.Context) error {
	topics, err := describe(ctx, c.reader, maps.Keys(c.topics))
	if err != nil {
		return err
	}
	for _, found := range topics {
		if c.topics[*found.Topic] == nil {
			continue
		}
		name, t := *found.Topic, c.topics[*found.Topic]
		if err := kerr.ErrorForCode(found.ErrorCode); err != nil {
			return fmt.Errorf("topic %s: %w", name, err)
		}
		if t.sources != nil && t.id != found.TopicID {
			return recreated(name)
		}
		t.id = found.TopicID
		added := map[int32]kgo.Offset{}
		for p := len(t.sources); p < len(found.Partitions); p++ {
			t.sources = append(t.sources, fmt.Sprintf("%s/%x/%d", name, t.id, p))
			added[int32(p)] = c.start(t.sources[p])
		}
		if len(added) > 0 {
			c.reader.AddConsumePartitions(map[string]map[int32]kgo.Offset{name: added})
		}
	}
	return nil
}

func recreated(name string) error { return fmt.Errorf("topic %s was deleted and created again", name) }

func (c *consumer) start(source string) kgo.Offset {
	if last, ok := c.offsets[source]; ok {
		return kgo.NewOffset().At(int64(last[0]) + 1)
	}
	if since := c.settings.Since; since.UnixMilli() > 0 {
		return kgo.NewOffset().AfterMilli(since.UnixMilli())
	}
	return kgo.NewOffset().AtStart()
}

// read hands records to the inbox until the next look is due.
func (c *consumer) read(ctx context.Context) error {
	interval, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	defer context.AfterFunc(c.leased, cancel)()
	for interval.Err() == nil {
		fetches := c.reader.PollRecords(interval, side.BatchSize)
		for _, failed := range fetches.Errors() {
			if !errors.Is(failed.Err, interval.Err()) {
				return fmt.Errorf("topic %s: %w", failed.Topic, failed.Err)
			}
		}
		messages, err := c.decode(fetches)
		if len(messages) > 0 {
			err = c.inbox.Take(ctx, messages)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (c *consumer) decode(fetches kgo.Fetches) (messages []side.Incoming, _ error) {
	for _, fetch := range fetches {
		for _, fetched := range fetch.Topics {
			t := c.topics[fetched.Topic]
			if fetched.TopicID != [16]byte{} && fetched.TopicID != t.id {
				return nil, recreated(fetched.Topic)
			}
			fetched.EachRecord(func(k *kgo.Record) {
				if m := c.incoming(t, k); !side.Passed(m.Properties, c.bridge.Cluster) {
					messages = append(messages, m)
				}
			})
		}
	}
	return messages, nil
}

func (c *consumer) incoming(t *topic, k *kgo.Record) side.Incoming {
	m := side.Incoming{
		Message: side.Message{Topic: k.Topic, Payload: k.Value, QoS: c.bridge.In[t.from].QoS},
		From:    t.from, Name: k.Topic, Key: string(k.Key), Source: t.sources[k.Partition], Offset: side.Offset{uint64(k.Offset)},
	}
	m.SetHeaders(func(yield func(name, value string) bool) {
		for _, h := range k.Headers {
			if !yield(h.Key, string(h.Value)) {
				return
			}
		}
	})
	return m
}
