package kafka

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/foxmq/foxmq/internal/bridge/side"
)

// The place is the metadata of a consumer group's offset, which a transaction can include without a topic of its own. An
// offset has to belong to a partition, so it goes to partition 0 of a topic that the transaction writes to. The offset
// itself is a serial number, which tells the newest place among those of several topics.

// loadPlace reads the newest place.
func (c *conn) loadPlace(ctx context.Context) error {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group, request.RequireStable = c.id, true
	response, err := request.RequestWith(ctx, c.client)
	if err != nil || response.ErrorCode == kerr.GroupIDNotFound.Code {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return err
			}
			if p.Offset > c.serial && p.Metadata != nil {
				if c.committed, err = side.ParsePlace(*p.Metadata); err != nil {
					return err
				}
				c.serial = p.Offset
			}
		}
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

// storePlace adds the place to the open transaction.
func (c *conn) storePlace(ctx context.Context, topic string, place side.Place) error {
	producer, epoch, err := c.client.ProducerID(ctx)
	if err != nil {
		return err
	}
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: c.id, Group: c.id, ProducerID: producer, ProducerEpoch: epoch}
	added, err := add.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(added.ErrorCode); err != nil {
		return err
	}
	c.serial++
	offset := kmsg.TxnOffsetCommitRequestTopicPartition{Offset: c.serial, LeaderEpoch: -1, Metadata: new(place.String())}
	commit := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: c.id, Group: c.id, ProducerID: producer, ProducerEpoch: epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{offset}}},
	}
	response, err := commit.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

// retry repeats a request while Kafka answers that it is not ready for it.
func retry(ctx context.Context, request func() error) error {
	for pause := backoff; ; pause = min(2*pause, time.Second) {
		err := request()
		if !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return err
		}
	}
}
