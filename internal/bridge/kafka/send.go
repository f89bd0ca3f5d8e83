package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/foxmq/foxmq/internal/bridge/side"
)

func (c *conn) Send(ctx context.Context, records []side.Record, through side.Place) ([]error, error) {
	outcomes, batch := side.Unsent(len(records)), make([]kgo.Record, len(records))
	for i := range records {
		batch[i] = c.encode(&records[i])
		if err := c.check(&batch[i]); err != nil {
			outcomes[i] = &side.Refusal{Reason: err.Error()}
		}
	}
	if len(records) == 0 || slices.ContainsFunc(outcomes, side.Refused) {
		return outcomes, nil
	}
	if c.id == "" {
		return outcomes, c.sendPlain(ctx, batch, outcomes)
	}
	return outcomes, c.sendTransaction(ctx, batch, outcomes, through)
}

func (c *conn) encode(r *side.Record) kgo.Record {
	k := kgo.Record{Topic: r.Target, Key: []byte(r.Key), Timestamp: r.Time, Headers: make([]kgo.RecordHeader, 0, 8)}
	if c.settings.Format == "json" {
		k.Value = r.JSON(c.bridge, r.Topic)
	} else if k.Value = r.Body(c.bridge); k.Value == nil {
		k.Value = []byte{} // nil would be a tombstone
	}
	text := make([]byte, 0, 160) // one allocation for all values
	r.Headers(c.bridge.Cluster, func(name, value string) {
		text = append(text, value...)
		k.Headers = append(k.Headers, kgo.RecordHeader{Key: name, Value: text[len(text)-len(value):]})
	})
	return k
}

// check finds the refusals that need no broker, and so no aborted transaction.
func (c *conn) check(k *kgo.Record) error {
	const recordOverhead, headerOverhead = 96, 6 // upper bounds, with the frame of a batch
	size := recordOverhead + len(k.Key) + len(k.Value)
	for _, h := range k.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	if most := int(c.settings.maxBytes()); size > most {
		return fmt.Errorf("the record has %d bytes, and max-message-bytes is %d", size, most)
	}
	return checkTopic(k.Topic)
}

// rejected reports whether Kafka objects to the content of a batch. It does not say which record is to blame, or whether
// they are only too large together, so they then have to be tried one by one.
func rejected(err error) bool {
	code, _ := errors.AsType[*kerr.Error](err)
	return slices.Contains([]*kerr.Error{
		kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.InvalidTopicException,
	}, code)
}

// sendPlain writes without a transaction.
func (c *conn) sendPlain(ctx context.Context, batch []kgo.Record, outcomes []error) error {
	results, err := c.produce(ctx, batch)
	if !rejected(err) {
		copy(outcomes, results)
		return err
	}
	for i := range results {
		if results[i] == nil {
			outcomes[i] = nil
		}
	}
	for i := range batch {
		if outcomes[i] == nil {
			continue
		}
		if _, err := c.produce(ctx, batch[i:i+1]); rejected(err) {
			outcomes[i] = &side.Refusal{Reason: err.Error()}
			return nil
		} else if err != nil {
			return err
		}
		outcomes[i] = nil
	}
	return nil
}

// sendTransaction commits the batch with its place, or finds the records that prevent it.
func (c *conn) sendTransaction(ctx context.Context, batch []kgo.Record, outcomes []error, through side.Place) error {
	if err := c.client.BeginTransaction(); err != nil {
		return err
	}
	_, err := c.produce(ctx, batch)
	if rejected(err) {
		err = c.produceEach(ctx, batch, outcomes)
	}
	if err != nil {
		return err // the next connection aborts the transaction
	}
	if slices.ContainsFunc(outcomes, side.Refused) {
		return c.abort(ctx)
	}
	err = c.within(ctx, func(ctx context.Context) error {
		if err := retry(ctx, func() error { return c.storePlace(ctx, batch[0].Topic, through) }); err != nil {
			return fmt.Errorf("store the place in group %s: %w", c.id, err)
		}
		return c.client.EndTransaction(ctx, kgo.TryCommit)
	})
	if err == nil {
		clear(outcomes)
	}
	return err
}

// produceEach writes a rejected batch record by record, and marks those that are refused. If none is, the open transaction
// has the whole batch.
func (c *conn) produceEach(ctx context.Context, batch []kgo.Record, outcomes []error) error {
	for i := range batch {
		if i == 0 || side.Refused(outcomes[i-1]) { // a transaction cannot go on after a failure
			if err := c.abort(ctx); err != nil {
				return err
			}
			if err := c.client.BeginTransaction(); err != nil {
				return err
			}
		}
		if _, err := c.produce(ctx, batch[i:i+1]); rejected(err) {
			outcomes[i] = &side.Refusal{Reason: err.Error()}
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (c *conn) abort(ctx context.Context) error {
	return c.within(ctx, func(ctx context.Context) error { return c.client.EndTransaction(ctx, kgo.TryAbort) })
}

// produce writes records, and returns their results and the first failure. After a timeout there are no results.
func (c *conn) produce(ctx context.Context, batch []kgo.Record) ([]error, error) {
	batch = slices.Clone(batch) // the client writes to them
	results := make([]error, len(batch))
	var answered sync.WaitGroup
	answered.Add(len(batch))
	for i := range batch {
		c.client.Produce(ctx, &batch[i], func(k *kgo.Record, err error) {
			if err != nil {
				results[i] = fmt.Errorf("topic %s: %w", k.Topic, err)
			}
			answered.Done()
		})
	}
	if err := c.within(ctx, c.client.Flush); err != nil {
		return nil, err
	}
	answered.Wait()
	return results, cmp.Or(results...)
}
