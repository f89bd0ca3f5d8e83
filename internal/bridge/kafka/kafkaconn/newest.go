//go:build !foxmq_light

package kafkaconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Kafka forgets the bridge's position when the topic that has it is deleted, or after a week without a
// commit. So an older position does not show which records are missing. The records themselves do.

// searchDepths are the numbers of offsets at a partition's end in which the bridge's newest record is
// sought, one after the other.
var searchDepths = []int64{16, 1000, 20_000}

// Newest implements connector.Inspector.
func (c *conn) Newest(ctx context.Context, name string, own func(connector.RecordID) bool) (connector.RecordID, error) {
	newest, err := c.searchTopic(ctx, name, own)
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed): // Kafka hides the position in such a topic too
		return newest, connector.ErrUndecided
	case errors.Is(err, kerr.InvalidTopicException):
		return newest, nil
	}
	return newest, err
}

func (c *conn) searchTopic(
	ctx context.Context, name string, own func(connector.RecordID) bool,
) (newest connector.RecordID, _ error) {
	var t *kmsg.MetadataResponseTopic
	var starts, ends map[int32]int64
	err := c.withTimeout(ctx, func(ctx context.Context) error {
		topics, err := describe(ctx, c.client, slices.Values([]string{name}))
		if err != nil || len(topics) == 0 || topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code {
			return err // a missing topic has no records
		}
		t = &topics[0]
		if t.ErrorCode != 0 {
			return fmt.Errorf("topic %s: %w", name, kerr.ErrorForCode(t.ErrorCode))
		}

		numbers := container.Map(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) int32 { return p.Partition })
		if starts, err = listOffsets(ctx, c.client, name, earliest, numbers...); err != nil {
			return err
		}
		ends, err = listOffsets(ctx, c.client, name, latest, numbers...)
		return err
	})
	if err != nil || t == nil {
		return newest, err
	}

	var none connector.RecordID
	var undecided error
	for _, p := range t.Partitions {
		id, err := c.newestIn(ctx, t, &p, starts[p.Partition], ends[p.Partition], own)
		trimmed := err == nil && id == none && c.committed == none && starts[p.Partition] > 0
		if trimmed || errors.Is(err, connector.ErrUndecided) {
			undecided = connector.ErrUndecided
		} else if err != nil {
			return none, err
		}

		if cmp.Or(cmp.Compare(id.Index, newest.Index), cmp.Compare(id.Number, newest.Number)) > 0 {
			newest = id
		}
	}
	return newest, undecided
}

// newestIn searches a partition whose offsets begin at start and end before end.
func (c *conn) newestIn(
	ctx context.Context,
	t *kmsg.MetadataResponseTopic,
	p *kmsg.MetadataResponseTopicPartition,
	start, end int64,
	own func(connector.RecordID) bool,
) (none connector.RecordID, _ error) {
	to := end
	for _, depth := range searchDepths {
		from := max(start, end-depth)
		var ids []connector.RecordID
		for next, moved := from, time.Now(); next < to; {
			records, after, err := c.fetch(ctx, t, p, next)
			if err != nil {
				return none, err
			}
			if after > next {
				next = after
				moved = time.Now()
			} else if time.Since(moved) > c.settings.AnswerTimeout() {
				return none, errOpenTransaction
			}
			ids = c.appendSentIDs(ids, records)
		}

		for _, id := range slices.Backward(ids) {
			if own(id) {
				return id, nil
			}
		}
		if from == start {
			return none, nil
		}
		to = from
	}
	return none, connector.ErrUndecided
}

var errOpenTransaction = errors.New("another producer's open transaction hides the end of the topic")

func (c *conn) appendSentIDs(ids []connector.RecordID, records []*kgo.Record) []connector.RecordID {
	for _, k := range records {
		header := func(name string) string {
			return string(container.Find(k.Headers, func(h kgo.RecordHeader) bool { return h.Key == name }).Value)
		}
		if id, ours := c.bridge.SentID(header(connector.IDMark), header(connector.ViaMark)); ours {
			ids = append(ids, id)
		}
	}
	return ids
}

// fetch returns the committed records of one answer from an offset on, and the offset after them.
func (c *conn) fetch(
	ctx context.Context, t *kmsg.MetadataResponseTopic, p *kmsg.MetadataResponseTopicPartition, from int64,
) (records []*kgo.Record, next int64, _ error) {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition = p.Partition
	asked.FetchOffset = from
	asked.PartitionMaxBytes = fetchBytes

	request := kmsg.NewPtrFetchRequest()
	request.IsolationLevel = 1 // read_committed
	request.MinBytes = 1
	request.MaxBytes = fetchBytes
	request.MaxWaitMillis = 500
	request.Topics = []kmsg.FetchRequestTopic{
		{Topic: *t.Topic, TopicID: t.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{asked}},
	}

	err := c.withTimeout(ctx, func(ctx context.Context) error {
		response, err := request.RequestWith(ctx, c.client.Broker(int(p.Leader)))
		if err != nil {
			return err
		}
		if len(response.Topics) == 0 || len(response.Topics[0].Partitions) == 0 {
			return kerr.ErrorForCode(response.ErrorCode)
		}

		options := kgo.ProcessFetchPartitionOpts{
			Offset: from, IsolationLevel: kgo.ReadCommitted(), Topic: *t.Topic, Partition: p.Partition,
		}
		var fetched kgo.FetchPartition
		fetched, next = kgo.ProcessFetchPartition(
			options, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		records = fetched.Records
		return fetched.Err
	})
	return records, next, err
}
