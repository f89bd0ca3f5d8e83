package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// The place is the metadata of a consumer group's offset, which a transaction can include without a topic of its own. An
// offset has to belong to a partition, so it goes to partition 0 of a topic that the transaction writes to. The offset
// itself is a serial number, which tells the newest place among those of several topics.
//
// While records wait for a topic, the place cannot move. Each topic that is written to then gets "PLACE LAST RULES", where LAST
// is its own last record, and RULES is Bridge.RulesHash.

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
			if p.Offset > 0 && p.Metadata != nil {
				if err := c.parsePlace(t.Topic, p.Offset, *p.Metadata); err != nil {
					return err
				}
			}
		}
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

func (c *conn) parsePlace(topic string, serial int64, metadata string) (err error) {
	place, rest, _ := strings.Cut(metadata, " ")
	if last, same := strings.CutSuffix(rest, " "+c.bridge.RulesHash()); same {
		c.ahead[topic], err = connector.ParsePlace(last)
	}
	if err == nil && serial > c.serial {
		c.serial = serial
		c.committed, err = connector.ParsePlace(place)
	}
	return err
}

// places returns the metadata to store with a batch, by topic.
func (c *conn) places(batch []entry, through connector.Place) map[string]string {
	if through != (connector.Place{}) {
		return map[string]string{batch[0].Topic: through.String()}
	}
	places, rules := map[string]string{}, c.bridge.RulesHash()
	for i := len(batch) - 1; i >= 0; i-- {
		if e := &batch[i]; places[e.Topic] == "" {
			places[e.Topic] = fmt.Sprintf("%s %s %s", c.committed, e.place, rules)
		}
	}
	return places
}

// storePlace adds the places to the open transaction.
func (c *conn) storePlace(ctx context.Context, places map[string]string) error {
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
	commit := &kmsg.TxnOffsetCommitRequest{TransactionalID: c.id, Group: c.id, ProducerID: producer, ProducerEpoch: epoch, Generation: -1}
	for topic, place := range places {
		offset := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: c.serial, LeaderEpoch: -1, Metadata: &place}}
		commit.Topics = append(commit.Topics, kmsg.TxnOffsetCommitRequestTopic{Topic: topic, Partitions: offset})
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
