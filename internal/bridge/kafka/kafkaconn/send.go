//go:build !foxmq_light

package kafkaconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/kafka"
)

// bisectTime limits the search for more rejected records once one is found, since a broken
// connection would lose the search's results.
const bisectTime = 2 * time.Second

// entry is a record on its way to Kafka.
type entry struct {
	kgo.Record
	id      connector.RecordID
	stamp   stamp
	outcome *error
}

func (c *conn) Send(ctx context.Context, records []connector.Record, through connector.RecordID) ([]error, error) {
	c.sending.Lock()
	defer c.sending.Unlock()

	outcomes, err := c.send(ctx, records, through)
	if !errors.Is(err, errRestamp) {
		return outcomes, err
	}

	// The bridge repeats the unsent records at once.
	if c.id == "" {
		return outcomes, nil
	}
	return outcomes, c.abort(ctx)
}

func (c *conn) send(ctx context.Context, records []connector.Record, through connector.RecordID) ([]error, error) {
	outcomes, batch := connector.Unsent(len(records)), make([]entry, len(records))
	now := time.Now()
	for i := range records {
		r := &records[i]
		batch[i] = entry{Record: c.encode(r), id: r.ID, stamp: c.stampFor(r.Target, now), outcome: &outcomes[i]}
		batch[i].Timestamp = batch[i].stamp.of(r, now)
		if err := c.check(&batch[i].Record); err != nil {
			outcomes[i] = &connector.Refusal{Reason: err.Error()}
		}
	}
	if len(records) == 0 || slices.ContainsFunc(outcomes, connector.Refused) {
		return outcomes, nil
	}
	if err := c.withTimeout(ctx, func(ctx context.Context) error { return c.holdMissing(ctx, batch) }); err != nil {
		return outcomes, err
	}
	batch = slices.DeleteFunc(batch, c.waits)
	if len(batch) < len(records) {
		through = connector.RecordID{}
	}
	if c.id == "" || len(batch) == 0 {
		return outcomes, c.bisect(ctx, batch, func() bool { return false })
	}
	return outcomes, c.sendTransaction(ctx, batch, outcomes, through)
}

// waits reports whether an entry's topic is missing or forbidden.
func (c *conn) waits(e entry) bool { return !c.found[e.Topic] }

func (c *conn) encode(r *connector.Record) kgo.Record {
	k := kgo.Record{Topic: r.Target, Key: []byte(r.Key), Headers: make([]kgo.RecordHeader, 0, 8)}
	if c.settings.Format == "json" {
		k.Value = r.JSON(c.bridge, r.Topic)
	} else {
		k.Value = r.Body(c.bridge)
		if k.Value == nil {
			k.Value = []byte{} // to Kafka a nil value means "delete this key"
		}
	}

	text := make([]byte, 0, 160) // one allocation for all values
	r.Headers(c.bridge.Cluster, func(name, value string) {
		text = append(text, value...)
		k.Headers = append(k.Headers, kgo.RecordHeader{Key: name, Value: text[len(text)-len(value):]})
	})
	return k
}

// check detects invalid records locally, because a rejection by a broker would abort
// the transaction.
func (c *conn) check(k *kgo.Record) error {
	const recordOverhead, headerOverhead = 96, 6 // upper bounds; recordOverhead includes the header of a Kafka batch
	size := recordOverhead + len(k.Key) + len(k.Value)
	for _, h := range k.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	if most := int(c.settings.MaxBytes()); size > most {
		return fmt.Errorf("the record has %d bytes, and max-message-bytes is %d", size, most)
	}
	return kafka.CheckTopic(k.Topic)
}

// rejected reports whether err means that Kafka rejects the content of a batch. Kafka does not say
// which record is to blame, or whether the records are only too large together.
func rejected(err error) bool {
	code, _ := errors.AsType[*kerr.Error](err)
	return slices.Contains([]*kerr.Error{
		kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTopicException,
	}, code)
}

// refusesCompression reports whether Kafka objects to the codec. Azure Event Hubs answers with the
// first of the error codes below.
func (c *conn) refusesCompression(err error) bool {
	return c.settings.Compression != "none" &&
		(errors.Is(err, kerr.UnsupportedForMessageFormat) || errors.Is(err, kerr.UnsupportedCompressionType))
}

// sendTransaction commits the batch with its position, or finds the records that Kafka rejects.
// After an error, the next connection aborts the transaction.
func (c *conn) sendTransaction(ctx context.Context, batch []entry, outcomes []error, through connector.RecordID) error {
	if err := c.client.BeginTransaction(); err != nil {
		return err
	}
	began := time.Now()
	enough := func() bool { return time.Since(began) > bisectTime && slices.ContainsFunc(outcomes, connector.Refused) }
	for rest, step := batch, len(batch); len(rest) > 0; {
		part := rest[:min(step, len(rest))]
		suspects, err := c.produce(ctx, part)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(part, c.waits) { // a topic has turned out to be forbidden
			if err := c.abort(ctx); err != nil {
				return err
			}
			batch = slices.DeleteFunc(batch, c.waits)
			if len(batch) == 0 {
				return nil
			}
			return c.sendTransaction(ctx, batch, outcomes, connector.RecordID{})
		}
		rest = rest[len(part):]
		if suspects == nil {
			continue
		}
		if err := c.bisectHalves(ctx, suspects, enough); err != nil {
			return err
		}
		if slices.ContainsFunc(outcomes, connector.Refused) {
			return c.abort(ctx)
		}
		if err := c.restart(ctx); err != nil {
			return err
		}
		rest, step = batch, max(step/4, 1) // each record fits alone, so send smaller parts
	}
	err := c.withTimeout(ctx, func(ctx context.Context) error {
		// Only now, since the client may have reconnected for the records.
		if err := retry(ctx, func() error { return c.checkPosition(ctx) }); err != nil {
			return err
		}
		if err := retry(ctx, func() error { return c.storePositions(ctx, c.positions(batch, through)) }); err != nil {
			return fmt.Errorf("store the position in group %s: %w", c.id, err)
		}
		return c.client.EndTransaction(ctx, kgo.TryCommit)
	})
	if err != nil {
		return err
	}
	for i := range batch {
		*batch[i].outcome = nil
	}
	c.committed = cmp.Or(through, c.committed)
	c.kept.topic = batch[0].Topic
	c.kept.serial = c.serial
	return nil
}

// bisect writes entries, and retries the rejected ones in halves until each is written or refused.
func (c *conn) bisect(ctx context.Context, batch []entry, enough func() bool) error {
	if len(batch) == 0 || connector.Refused(*batch[0].outcome) || enough() {
		return nil
	}
	suspects, err := c.produce(ctx, batch)
	if err != nil {
		return err
	}
	return c.bisectHalves(ctx, suspects, enough)
}

func (c *conn) bisectHalves(ctx context.Context, suspects []entry, enough func() bool) error {
	half := len(suspects) / 2
	if err := c.bisect(ctx, suspects[:half], enough); err != nil {
		return err
	}
	return c.bisect(ctx, suspects[half:], enough)
}

// restart replaces the open transaction with an empty one.
func (c *conn) restart(ctx context.Context) error {
	if err := c.abort(ctx); err != nil {
		return err
	}
	return c.client.BeginTransaction()
}

func (c *conn) abort(ctx context.Context) error {
	return c.withTimeout(ctx, func(ctx context.Context) error { return c.client.EndTransaction(ctx, kgo.TryAbort) })
}

// produce writes entries and returns those that Kafka rejected. If the batch is a single entry, a
// rejection is final and becomes its outcome. A transaction cannot continue after a rejection, so
// produce then restarts it.
func (c *conn) produce(ctx context.Context, batch []entry) (suspects []entry, _ error) {
	results, err := c.flush(ctx, batch)
	restamped := false
	for i, result := range results {
		switch {
		case errors.Is(result, kerr.InvalidTimestamp):
			c.restamp(&batch[i])
			restamped = true
		case rejected(result):
			suspects = append(suspects, batch[i])
			if len(batch) == 1 {
				*batch[i].outcome = &connector.Refusal{Reason: result.Error()}
			}
		case errors.Is(result, kerr.TopicAuthorizationFailed):
			*batch[i].outcome, c.found[batch[i].Topic] = result, false
		case c.refusesCompression(result):
			err = fmt.Errorf("the brokers refuse the compression; set the key compression to none: %w", result)
		case result != nil:
			err = cmp.Or(err, result)
		case c.id == "":
			*batch[i].outcome = nil
		}
	}
	if err == nil && restamped {
		return nil, errRestamp
	}
	if err == nil && suspects != nil && c.id != "" {
		err = c.restart(ctx)
	}
	return suspects, err
}

// flush sends the entries and returns Kafka's answer to each. If it returns an error, it returns
// no answers.
func (c *conn) flush(ctx context.Context, batch []entry) ([]error, error) {
	batch = slices.Clone(batch) // the client writes to the records
	results := make([]error, len(batch))
	var answered sync.WaitGroup
	answered.Add(len(batch))
	for i := range batch {
		c.client.Produce(ctx, &batch[i].Record, func(k *kgo.Record, err error) {
			if err != nil {
				results[i] = fmt.Errorf("topic %s: %w", k.Topic, err)
			}
			answered.Done()
		})
	}
	if err := c.withTimeout(ctx, c.client.Flush); err != nil {
		return nil, err
	}
	answered.Wait()
	return results, nil
}

// maxTargets bounds the number of topics in conn.found. It is needed because topic names may come
// from publishers.
const maxTargets = 50_000

// describe requests the metadata of topics. That creates them if the brokers create
// topics automatically.
func describe(ctx context.Context, client *kgo.Client, names iter.Seq[string]) ([]kmsg.MetadataResponseTopic, error) {
	request := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, IncludeTopicAuthorizedOperations: true}
	for name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	if request.Topics == nil { // a request without topics would ask for all
		return nil, nil
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(response.Topics, func(t kmsg.MetadataResponseTopic) bool { return t.Topic == nil }), nil
}

// forbids reports whether the topic's metadata shows that the user lacks a right. It returns false
// if the broker lists no rights.
func forbids(t *kmsg.MetadataResponseTopic, right kmsg.ACLOperation) bool {
	return t.AuthorizedOperations&(1<<kmsg.ACLOperationDescribe) != 0 && t.AuthorizedOperations&(1<<right) == 0
}

// unwritable returns why a topic cannot be written to, or nil. It only looks for errors that would
// make the producer fail the records of all other topics too.
func (c *conn) unwritable(t *kmsg.MetadataResponseTopic) error {
	switch code := t.ErrorCode; {
	case code == kerr.UnknownTopicOrPartition.Code || code == kerr.TopicAuthorizationFailed.Code:
		return kerr.ErrorForCode(code)
	case forbids(t, kmsg.ACLOperationWrite):
		return errors.New("the user lacks the permission Write")
	case c.id != "" && forbids(t, kmsg.ACLOperationRead):
		return errors.New("the user lacks the permission Read, which storing the position needs")
	}
	return nil
}

// holdMissing looks up the topics of a batch that are not known yet. Entries whose topic is missing
// or forbidden get an error as their outcome, so that they are retried later.
func (c *conn) holdMissing(ctx context.Context, batch []entry) error {
	if c.found == nil || len(c.found) > maxTargets {
		c.found = map[string]bool{}
	}
	sought := map[string]error{}
	for i := range batch {
		if name := batch[i].Topic; !c.found[name] {
			sought[name] = kerr.UnknownTopicOrPartition
		}
	}
	topics, err := describe(ctx, c.client, maps.Keys(sought))
	if err != nil {
		return err
	}
	for i := range topics {
		name := *topics[i].Topic
		sought[name] = c.unwritable(&topics[i])
		c.found[name] = sought[name] == nil
	}
	for i := range batch {
		if e := &batch[i]; !c.found[e.Topic] {
			*e.outcome = fmt.Errorf("topic %s: %w", e.Topic, sought[e.Topic])
		}
	}
	return nil
}
