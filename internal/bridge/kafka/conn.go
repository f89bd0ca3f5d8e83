package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

type conn struct {
	settings  *Settings
	bridge    connector.Bridge
	options   []kgo.Opt       // common to the producer and the consumer
	leased    context.Context // ends with the lease
	client    *kgo.Client
	id        string          // the transactional id; empty without transactions
	found     map[string]bool // the topics that can be written to
	committed connector.Place
	ahead     map[string]connector.Place // by topic
	failure   lastFailure
	serial    int64 // of the last place that was stored
}

// backoff is the pause before a request is repeated because Kafka is still ending the previous transaction.
const backoff = 5 * time.Millisecond

// watch returns a lease whose expiry ends all exchanges. The client would repeat a prevented write until the timeout.
func (c *conn) watch(lease connector.Lease) connector.Lease {
	leased, expire := context.WithCancel(context.Background())
	c.leased = leased
	return func() bool {
		if !lease() {
			expire()
		}
		return leased.Err() == nil
	}
}

func (c *conn) open(ctx context.Context) (_ connector.Conn, err error) {
	s, b := c.settings, c.bridge
	options := append(slices.Clone(c.options),
		kgo.ProducerBatchCompression(codecs[s.Compression]()), kgo.ProducerBatchMaxBytes(s.maxBytes()), kgo.AllowAutoTopicCreation(),
		// A batch is buffered whole before it leaves, so that a failure also stops all later records of its partition.
		kgo.ManualFlushing(), kgo.MaxBufferedRecords(math.MaxInt32), kgo.WithLogger(&c.failure), kgo.WithHooks(&c.failure),
	)
	if b.Out && s.transactional() {
		c.id = cmp.Or(s.TransactionalID, b.ID())
		options = append(options, kgo.TransactionalID(c.id), kgo.ConcurrentTransactionsBackoff(backoff),
			kgo.TransactionTimeout(min(time.Minute+2*s.Patience(), 15*time.Minute))) // the most that Kafka allows by default
	}
	if c.client, err = kgo.NewClient(options...); err != nil {
		return nil, err
	}
	if err := c.within(ctx, c.takeOver); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// takeOver shuts out the previous owner, which ends its open transaction, and then reads the place that it has left.
func (c *conn) takeOver(ctx context.Context) error {
	if err := c.client.Ping(ctx); err != nil || c.id == "" {
		return err
	}
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	if !kversion.FromApiVersionsResponse(versions).HasKey(kmsg.EndTxn.Int16()) {
		return errors.New("the brokers have no transactions; set transactions = false")
	}
	if _, _, err := c.client.ProducerID(ctx); err != nil {
		return fmt.Errorf("transactional id %s: %w", c.id, err)
	}
	if err := retry(ctx, func() error { return c.loadPlace(ctx) }); err != nil {
		return fmt.Errorf("read the place from group %s: %w", c.id, err)
	}
	return nil
}

// within runs one exchange with the brokers under the timeout.
func (c *conn) within(ctx context.Context, exchange func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.settings.Patience())
	defer cancel()
	defer context.AfterFunc(c.leased, cancel)()
	earlier := c.failure.Load()
	err := exchange(ctx)
	if err != nil && c.leased.Err() != nil {
		return connector.ErrLease
	}
	if errors.Is(err, context.DeadlineExceeded) {
		if last := c.failure.Load(); last != earlier && !errors.Is(*last, context.DeadlineExceeded) {
			return fmt.Errorf("no success with Kafka within %v: %w", c.settings.Patience(), *last)
		}
		return fmt.Errorf("no answer from Kafka within %v: %w", c.settings.Patience(), err)
	}
	return err
}

func (c *conn) Committed() connector.Place { return c.committed }

func (c *conn) Ahead() map[string]connector.Place { return c.ahead }

func (c *conn) Close() { c.client.Close() }
