//go:build !foxmq_light

package kafkaconn

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	fetchBytes = 4 << 20 // the most bytes to fetch from a broker in one request

	// Time between metadata requests, which find new partitions and show that Kafka is up.
	refreshInterval = 5 * time.Second
	// Time before the refresh that a wrong offset causes, so that it cannot become a busy loop.
	relocatePause = 100 * time.Millisecond
)

// consumer reads all partitions of the bridge's topics. It joins no consumer group: FoxMQ's
// replicated state keeps the offsets.
type consumer struct {
	*conn
	reader     *kgo.Client
	inbox      connector.Inbox
	partitions map[string]*partition // by their names in topic.sources
	topics     map[string]*topic
}

type topic struct {
	from     int // index in Bridge.In
	identity identity
	reported [16]byte // the topic's ID at the last refresh
	sources  []string // each partition's name in consumer.partitions; nil while the topic is not being read
	failed   bool     // reading has failed since the last refresh
}

func (c *conn) Receive(ctx context.Context, inbox connector.Inbox) error {
	group, ctx := errgroup.WithContext(ctx)
	if c.id != "" {
		group.Go(c.bridge.Guarded(func() error { return c.watchPosition(ctx) }))
	}
	if len(c.bridge.In) > 0 {
		group.Go(c.bridge.Guarded(func() error { return c.consume(ctx, inbox) }))
	}
	return group.Wait()
}

func (c *conn) consume(ctx context.Context, inbox connector.Inbox) error {
	offsets, err := inbox.Offsets(ctx)
	if err != nil {
		return err
	}
	reader, err := kgo.NewClient(append(c.options,
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxBytes(fetchBytes),
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.KeepControlRecords(),                    // or their offsets would look like lost records
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), // consumer.locate decides where to continue
	)...)
	if err != nil {
		return err
	}
	defer reader.Close()
	r := &consumer{
		conn: c, reader: reader, inbox: inbox, partitions: map[string]*partition{}, topics: map[string]*topic{},
	}
	var known map[string]topicNote

	// An error is harmless: the note may be empty, or from another connector.
	_ = json.Unmarshal([]byte(c.bridge.Note.Get()), &known)
	for i, from := range slices.Backward(c.bridge.In) {
		r.topics[from.Name] = &topic{from: i, identity: known[from.Name].identity}
	}
	for source, stored := range offsets {
		name, _, _ := strings.Cut(source, "/")
		r.partitions[source] = resumePartition(stored, known[name].Restarts[source])
	}

	for {
		if err := c.withTimeout(ctx, r.refreshTopics); err != nil {
			return err
		}
		if err := r.read(ctx); err != nil {
			return err
		}
	}
}

// refreshTopics begins to read the topics and partitions that are new, or readable again.
func (c *consumer) refreshTopics(ctx context.Context) error {
	topics, err := describe(ctx, c.reader, maps.Keys(c.topics))
	if err != nil {
		return err
	}
	for _, found := range topics {
		name, t := *found.Topic, c.topics[*found.Topic]
		if t == nil {
			continue
		}
		if err := kerr.ErrorForCode(found.ErrorCode); err != nil {
			c.drop(name, err)
			continue
		}
		if !t.failed {
			c.bridge.ReportProblem("topic "+name, nil)
		}
		now := c.identify(name, hex.EncodeToString(found.TopicID[:]))
		if now != t.identity || t.reported != found.TopicID {
			c.drop(name, nil)
		}
		if now.Label != t.identity.Label && c.hasRead(name+"/"+t.identity.Label+"/") {
			c.bridge.ReportRollback("topic " + name)
		}
		t.identity = now
		t.reported = found.TopicID
		t.failed = false
		if err := c.addPartitions(ctx, name, len(found.Partitions)); err != nil {
			return err
		}
	}
	return c.storeNotes(ctx)
}

// addPartitions begins to read those of a topic's partitions that are not being read.
func (c *consumer) addPartitions(ctx context.Context, name string, count int) error {
	t := c.topics[name]
	added := map[int32]kgo.Offset{}
	begun := map[int32]*partition{}
	for number := int32(len(t.sources)); int(number) < count; number++ {
		source := fmt.Sprintf("%s/%s/%d", name, t.identity.Label, number)
		t.sources = append(t.sources, source)
		if p := c.partitions[source]; p != nil && p.begun {
			begun[number] = p
		} else {
			c.partitions[source] = &partition{}
			added[number] = c.start()
		}
	}

	located, err := c.locate(ctx, name, begun)
	maps.Copy(added, located)
	if err == nil && len(added) > 0 {
		c.reader.AddConsumePartitions(map[string]map[int32]kgo.Offset{name: added})
	}
	return err
}

// hasRead reports whether a partition whose name has the prefix has been read.
func (c *consumer) hasRead(prefix string) bool {
	for source, p := range c.partitions {
		if p.begun && strings.HasPrefix(source, prefix) {
			return true
		}
	}
	return false
}

// drop stops reading a topic until the next refresh.
func (c *consumer) drop(name string, cause error) {
	t := c.topics[name]
	if t.sources != nil {
		c.reader.PurgeTopicsFromConsuming(name)
	}
	t.sources, t.failed = nil, cause != nil
	if t.failed {
		c.bridge.ReportProblem("topic "+name, cause)
	}
}

// start returns where to read a partition for the first time.
func (c *consumer) start() kgo.Offset {
	if since := c.settings.Since; since.UnixMilli() > 0 {
		return kgo.NewOffset().AfterMilli(since.UnixMilli())
	}
	return kgo.NewOffset().AtStart()
}

// read hands records to the inbox until the next refresh is due.
func (c *consumer) read(ctx context.Context) error {
	interval, cancel := context.WithTimeout(ctx, refreshInterval)
	defer cancel()
	defer context.AfterFunc(c.leased, cancel)()
	for interval.Err() == nil {
		fetches := c.reader.PollRecords(interval, connector.BatchSize)

		// First, since the records behind a loss may look like the next ones.
		stopped := c.stopIfOutOfStep(fetches.Errors())
		if messages := c.decode(fetches); len(messages) > 0 {
			if err := c.inbox.Take(ctx, messages); err != nil {
				return err
			}
		}
		for _, failed := range fetches.Errors() {
			switch {
			case outOfStep(failed.Err):
			case c.topics[failed.Topic] != nil:
				c.drop(failed.Topic, failed.Err)
			case !errors.Is(failed.Err, interval.Err()):
				return failed.Err
			}
		}
		if stopped {
			pace.Sleep(ctx, relocatePause)
			break
		}
	}
	return ctx.Err()
}

func (c *consumer) decode(fetches kgo.Fetches) (messages []connector.Incoming) {
	for _, fetch := range fetches {
		for _, fetched := range fetch.Topics {
			t := c.topics[fetched.Topic]

			// The topic may have been recreated; the next refresh finds out.
			if fetched.TopicID != [16]byte{} && fetched.TopicID != t.reported {
				c.drop(fetched.Topic, nil)
			}
			for _, p := range fetched.Partitions {
				for _, k := range p.Records {
					progress := c.advance(t, k, p.LogStartOffset)
					if progress == nil {
						continue
					}
					if m := c.incoming(t, k); !connector.Passed(m.Properties, c.bridge.Cluster) {
						m.Offset = progress.take(k)
						messages = append(messages, m)
					}
				}
			}
		}
	}
	return messages
}

// advance notes k's offset as read, and returns its partition if k is to be imported. The argument
// start is the partition's oldest offset.
func (c *consumer) advance(t *topic, k *kgo.Record, start int64) *partition {
	if int(k.Partition) >= len(t.sources) {
		return nil
	}
	p := c.partitions[t.sources[k.Partition]]

	switch {
	case !p.begun && (k.Attrs.IsControl() || k.Timestamp.UnixMilli() < c.settings.Since.UnixMilli()):
		return nil // check the time here too: if Since is in the future, Kafka just starts at the partition's end
	case p.begun && k.Offset < p.next:
		c.compare(p, k)
		return nil
	case p.begun:
		// Other gaps come from compaction and aborted transactions.
		if lost := p.lostBefore(min(start, k.Offset)); lost > 0 {
			c.bridge.ReportLoss("topic "+k.Topic, uint64(lost))
		}
	}

	p.begun = true
	p.unchecked = false
	p.next = k.Offset + 1
	if k.Attrs.IsControl() {
		return nil
	}
	return p
}

// compare checks a record whose offset has been read before.
func (c *consumer) compare(p *partition, k *kgo.Record) {
	if p.unchecked && k.Offset == p.imported() && !p.fingerprint().matches(k) {
		p.replaced = true
		c.drop(k.Topic, nil)
	}
}

func (c *consumer) incoming(t *topic, k *kgo.Record) connector.Incoming {
	m := connector.Incoming{
		Message: connector.Message{Topic: k.Topic, Payload: k.Value, QoS: c.bridge.In[t.from].QoS},
		From:    t.from,
		Name:    k.Topic,
		Key:     connector.Text(string(k.Key)),
		Source:  t.sources[k.Partition],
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

// noID is what brokers before Kafka 2.8 report as a topic's ID.
const noID = "00000000000000000000000000000000"

// identity distinguishes a topic from a deleted one of the same name. The offsets of its partitions
// are stored as NAME/LABEL/PARTITION. The identities are kept in the replicated state
// (connector.Note), by topic name.
type identity struct {
	ID    string `json:"id"`    // the last topic ID that the brokers have reported
	Label string `json:"label"` // the LABEL in the offsets' names: the topic ID when reading began
}

// identify returns a topic's identity, given the ID that the brokers report. A topic keeps its
// label when brokers start or stop reporting IDs.
func (c *consumer) identify(name, id string) identity {
	known := c.topics[name].identity
	if known.ID == id || known.ID != "" && id == noID {
		return known
	}
	labels, label := map[string]bool{}, ""
	for source, p := range c.partitions {
		if rest, ok := strings.CutPrefix(source, name+"/"); ok && p.begun {
			label, _, _ = strings.Cut(rest, "/")
			labels[label] = true
		}
	}
	switch {
	case known.ID != "" && known.ID != noID, len(labels) != 1: // the topic is new, or was recreated
		return identity{id, id}
	case id == noID:
		return identity{label, label}
	case label == noID:
		return identity{id, label}
	}
	return identity{id, id}
}

// topicNote is what the replicated state keeps about a topic.
type topicNote struct {
	identity
	Restarts map[string]restart `json:"restarts,omitempty"` // by the partition's name
}

// storeNotes stores the topics' notes if they have changed.
func (c *consumer) storeNotes(ctx context.Context) error {
	known := map[string]topicNote{}
	for name, t := range c.topics {
		known[name] = topicNote{identity: t.identity}
	}

	// A topic that the rules have left out keeps its offsets, and so needs its shifts.
	for source, p := range c.partitions {
		if p.Shift == 0 && !p.restarted() {
			continue
		}
		name, _, _ := strings.Cut(source, "/")
		note := known[name]
		if note.Restarts == nil {
			note.Restarts = map[string]restart{}
		}
		note.Restarts[source] = p.restart
		known[name] = note
	}

	if note, _ := json.Marshal(known); string(note) != c.bridge.Note.Get() { // encoding strings cannot fail
		return c.bridge.Note.Set(ctx, string(note))
	}
	return nil
}
