package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt/envelope"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Tx is one attempt of Client.Transact. It is for one goroutine.
type Tx struct {
	values map[string][]byte // by topic: what was read, or written since
	writes Atomic
	err    error // set by a Get of a topic that was not read
}

// Transact reads up to 16 topics at one position in the order, and calls change. It then publishes
// what that has written, as PublishAll does, if all the topics are unchanged. Otherwise it begins
// again after a short pause, so change may be called many times. The client's repeated attempts to
// write one topic take turns. It needs machine level 8.
// If it sets only one value, that may be as large as any message.
//
// Transact returns the positions of the messages, or the error of change, or a *ConflictError for
// a condition from Tx.If. The writes take effect at most once. After ErrUncertain it is unknown
// whether they did, and after any other error they did not.
func (c *Client) Transact(ctx context.Context, topics []string, change func(*Tx) error) ([]Place, error) {
	topics = slices.Compact(slices.Sorted(slices.Values(topics)))

	backoff := pace.Backoff{Min: 5 * time.Millisecond, Max: 250 * time.Millisecond, Jitter: 1}
	var last attempt
	for {
		var err error
		last, err = c.tryTransaction(ctx, topics, change, last.contested)
		if !last.outdated {
			return last.places, err
		}
		if !pace.Sleep(ctx, backoff.Next()) {
			return nil, c.failed("transact on", strings.Join(topics, ", "), ctx.Err())
		}
	}
}

// attempt is the outcome of one attempt of Transact.
type attempt struct {
	places    []Place
	outdated  bool   // a topic has changed since it was read
	contested string // that topic, if the attempt would have written it too
}

// tryTransaction makes one attempt. With a contested topic, it first waits for its turn.
func (c *Client) tryTransaction(
	ctx context.Context, topics []string, change func(*Tx) error, contested string,
) (attempt, error) {
	subject := strings.Join(topics, ", ")
	turn, err := c.turns.take(ctx, contested)
	if err != nil {
		return attempt{}, c.failed("transact on", subject, err)
	}
	defer turn.end()

	tx, err := c.begin(ctx, topics)
	if err != nil {
		return attempt{}, c.failed("transact: read", subject, err)
	}
	unchanged := tx.writes.If

	turn.run(func() bool {
		err = change(tx)
		return err == nil && len(tx.writes.Messages) > 0
	})
	if tx.err != nil {
		return attempt{}, c.failed("transact on", subject, tx.err)
	}
	if err != nil || len(tx.writes.Messages) == 0 {
		return attempt{}, err
	}

	at, err := c.commit(ctx, tx.writes)
	conflict, ok := errors.AsType[*ConflictError](err)
	if !ok || !slices.Contains(unchanged, conflict.Condition) {
		return attempt{places: at}, c.failed("transact: write", tx.writes.topics(), err)
	}

	changed := topics[slices.Index(unchanged, conflict.Condition)]
	if !slices.ContainsFunc(tx.writes.Messages, func(m Message) bool { return m.Retain && m.Topic == changed }) {
		return attempt{outdated: true}, nil
	}
	return attempt{outdated: true, contested: changed}, nil
}

// commit publishes a transaction's writes. A single value needs no atomic publish, which would limit
// its size.
func (c *Client) commit(ctx context.Context, writes Atomic) ([]Place, error) {
	m := writes.Messages[0]
	instructions := m.instructions()
	isValue := m.Retain && len(m.Properties) == 0 && instructions.IsZero() && !strings.HasPrefix(m.Topic, "$")
	if len(writes.Messages) > 1 || !isValue {
		return c.PublishAll(ctx, writes)
	}

	m.If = writes.If
	m.Once = writes.Once
	m.QoS = max(m.QoS, 1)
	at, err := c.Publish(ctx, m)
	if err != nil {
		return nil, err
	}
	return []Place{at}, nil
}

// begin reads the topics, and returns a transaction with the conditions that they are unchanged.
func (c *Client) begin(ctx context.Context, topics []string) (*Tx, error) {
	if len(topics) > envelope.MaxConditions {
		return nil, fmt.Errorf("%d topics: want at most %d", len(topics), envelope.MaxConditions)
	}
	for _, name := range topics {
		if !topic.ValidName(name) || topic.IsForm(name) {
			return nil, fmt.Errorf("%.100q: want a plain topic, without + and #", name)
		}
	}

	found, err := c.read(ctx, topics...)
	if err != nil {
		return nil, err
	}
	byTopic := map[string]Retained{}
	for _, r := range found {
		byTopic[r.Topic] = r
	}

	tx := &Tx{values: map[string][]byte{}, writes: Atomic{Once: rand.Text()}}
	for _, name := range topics {
		tx.values[name] = byTopic[name].Payload
		tx.If(IfUnchanged(name, byTopic[name].Place))
	}
	return tx, nil
}

// Get returns the value of a topic, or nil if it has none. It sees the transaction's own writes.
// Asking for any other topic than those that were read or written makes Transact fail.
func (tx *Tx) Get(name string) []byte {
	value, known := tx.values[name]
	if !known {
		tx.err = fmt.Errorf("%.100q was not read: add it to the topics", name)
	}
	return slices.Clone(value)
}

// Set retains a value on a topic, which need not have been read. An empty value deletes.
func (tx *Tx) Set(name string, value []byte) {
	tx.Publish(Message{Topic: name, Payload: value, Retain: true})
}

// Delete deletes the value of a topic.
func (tx *Tx) Delete(name string) { tx.Set(name, nil) }

// Publish adds a message, within the limits of Atomic.Messages. One with Retain replaces the
// transaction's earlier write to its topic.
func (tx *Tx) Publish(m Message) {
	m.Payload = slices.Clone(m.Payload)
	if m.Retain {
		replaced := func(earlier Message) bool { return earlier.Retain && earlier.Topic == m.Topic }
		tx.writes.Messages = slices.DeleteFunc(tx.writes.Messages, replaced)
		tx.values[m.Topic] = m.Payload
	}
	tx.writes.Messages = append(tx.writes.Messages, m)
}

// If adds a condition for the writes, such as Claim.IfHeld. It counts as one of the 16 topics.
func (tx *Tx) If(condition Condition) { tx.writes.If = append(tx.writes.If, condition) }
