//go:build !foxmq_light

package kafkaconn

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
	"github.com/foxmq/foxmq/internal/util/pace"
)

// The bridge stores its position in the metadata of a consumer group's offset, since a transaction
// can commit that without an extra topic. An offset must belong to a partition, so the bridge uses
// partition 0 of a topic that the transaction writes to. The offset's value is a serial number: if
// several topics have a stored position, the one with the highest number is the newest.
//
// While records wait for a missing or forbidden topic, the position cannot move. Each topic that is
// written to then gets the metadata "POSITION LAST RULES", where LAST is the ID of the last record
// written to that topic, and RULES is Bridge.RulesHash.

// watchInterval is the time between two checks of the position.
const watchInterval = 2 * time.Second

func (c *conn) loadPosition(ctx context.Context) error {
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
				if err := c.parsePosition(t.Topic, p.Offset, *p.Metadata); err != nil {
					return err
				}
			}
		}
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

func (c *conn) parsePosition(topic string, serial int64, metadata string) (err error) {
	position, rest, _ := strings.Cut(metadata, " ")
	if last, same := strings.CutSuffix(rest, " "+c.bridge.RulesHash()); same {
		c.targetPositions[topic], err = connector.ParseRecordID(last)
	}
	if err == nil && serial > c.serial {
		c.serial = serial
		c.kept = keptPosition{topic: topic, serial: serial, seen: true}
		c.committed, err = connector.ParseRecordID(position)
	}
	return err
}

// keptPosition is a place where Kafka must have the last committed position.
type keptPosition struct {
	topic  string // empty if there is none
	serial int64
	seen   bool // the brokers have returned a position; some accept positions but keep none
}

var errPositionLost = errors.New("the Kafka cluster no longer has the position that the bridge has stored")

// checkPosition returns an error if Kafka has lost the last committed position. The client reconnects
// by itself, so the bridge would not notice a restore otherwise. The caller holds c.sending.
func (c *conn) checkPosition(ctx context.Context) error {
	if c.kept.topic == "" {
		return nil
	}

	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = c.id
	request.RequireStable = true
	request.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: c.kept.topic, Partitions: []int32{0}}}
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}

	code := response.ErrorCode
	serial := int64(-1)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			code = cmp.Or(code, p.ErrorCode)
			serial = p.Offset
		}
	}
	if code == kerr.TopicAuthorizationFailed.Code { // other topics continue meanwhile
		return nil
	}
	gone := code == kerr.GroupIDNotFound.Code || code == kerr.UnknownTopicOrPartition.Code
	if code != 0 && !gone {
		return kerr.ErrorForCode(code)
	}

	c.kept.seen = c.kept.seen || serial > 0
	if c.kept.seen && serial < c.kept.serial {
		return errPositionLost
	}
	return nil
}

// watchPosition checks the position while the bridge has nothing to send.
func (c *conn) watchPosition(ctx context.Context) error {
	check := func(ctx context.Context) error {
		if !c.sending.TryLock() {
			return nil // Send checks it
		}
		defer c.sending.Unlock()
		return retry(ctx, func() error { return c.checkPosition(ctx) })
	}

	for pace.Sleep(ctx, watchInterval) {
		if err := c.withTimeout(ctx, check); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// positions returns the metadata to store with a batch, by topic.
func (c *conn) positions(batch []entry, through connector.RecordID) map[string]string {
	if through != (connector.RecordID{}) {
		return map[string]string{batch[0].Topic: through.String()}
	}
	positions, rules := map[string]string{}, c.bridge.RulesHash()
	for i := len(batch) - 1; i >= 0; i-- {
		if e := &batch[i]; positions[e.Topic] == "" {
			positions[e.Topic] = fmt.Sprintf("%s %s %s", c.committed, e.id, rules)
		}
	}
	return positions
}

// storePositions adds the positions to the open transaction.
func (c *conn) storePositions(ctx context.Context, positions map[string]string) error {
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
	commit := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: c.id,
		Group:           c.id,
		ProducerID:      producer,
		ProducerEpoch:   epoch,
		Generation:      -1,
	}
	for topic, position := range positions {
		offset := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: c.serial, LeaderEpoch: -1, Metadata: &position}}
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
	for pauses := (pace.Backoff{Min: backoff, Max: time.Second}); ; {
		err := request()
		if !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions) || !pace.Sleep(ctx, pauses.Next()) {
			return err
		}
	}
}
