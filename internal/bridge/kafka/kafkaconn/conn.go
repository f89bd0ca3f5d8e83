//go:build !foxmq_light

package kafkaconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/kafka"
)

type conn struct {
	settings        *kafka.Settings
	bridge          connector.Bridge
	options         []kgo.Opt       // common to the producer and the consumer
	leased          context.Context // ends when the lease expires
	client          *kgo.Client
	id              string          // the transactional id; empty without transactions
	found           map[string]bool // the topics that can be written to
	committed       connector.RecordID
	targetPositions map[string]connector.RecordID // by topic
	failure         lastFailure
	substitutes     map[string]substitute // by topic; see timestamps.go

	sending sync.Mutex // guards the fields below; held during the requests that use them
	serial  int64      // the serial number of the last stored position; see position.go
	kept    keptPosition
}

// backoff is the pause before a request is repeated because Kafka is still ending the
// previous transaction.
const backoff = 5 * time.Millisecond

var codecs = map[string]func() kgo.CompressionCodec{
	"": kgo.SnappyCompression, "snappy": kgo.SnappyCompression, "none": kgo.NoCompression,
	"gzip": kgo.GzipCompression, "lz4": kgo.Lz4Compression, "zstd": kgo.ZstdCompression,
}

// Load is the connector.Loader for Kafka.
func Load(s *kafka.Settings, b connector.Bridge) (connector.Dial, error) {
	encryption, password, err := s.LoadSecrets(b.Dir, s.Encrypts(s.TLS, s.Brokers...), s.Password, "password")
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, lease connector.Lease) (connector.Conn, error) {
		c := &conn{settings: s, bridge: b, targetPositions: map[string]connector.RecordID{}}
		// Kafka 4 adds a new transaction protocol. Stay at the versions of 3.7: storePositions uses
		// the old one, which all brokers support.
		versions := kversion.V3_7_0()

		// The mock broker of librdkafka garbles newer versions of these two answers.
		versions.SetMaxKeyVersion(kmsg.ApiVersions.Int16(), 2)
		versions.SetMaxKeyVersion(kmsg.ListOffsets.Int16(), 3)
		dial := onlyTo(b, s.Dialer(c.watch(lease), encryption))
		c.options = []kgo.Opt{
			kgo.Dialer(dial), kgo.ClientID(b.ID()),
			kgo.MetadataMinAge(250 * time.Millisecond), kgo.DisableClientMetrics(), kgo.MaxVersions(versions),
		}
		if s.Username != "" {
			c.options = append(c.options, kgo.SASL(mechanism(s, password)))
		}
		c.options = append(c.options, kgo.SeedBrokers(c.workingSeeds(ctx)...))
		return c.open(ctx)
	}, nil
}

type dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// onlyTo restricts a dialer to the bridge's allowed servers. The client logs in at every broker
// that Kafka announces, not only at those in the settings.
func onlyTo(b connector.Bridge, dial dialer) dialer {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		same := func(server string) bool { return strings.EqualFold(connector.Address(server, "9092"), addr) }
		if b.Allowed != nil && !slices.ContainsFunc(b.Allowed, same) {
			return nil, fmt.Errorf("allowed-servers lacks the broker %.100q; add it with the bridge's settings", addr)
		}
		return dial(ctx, network, addr)
	}
}

func mechanism(s *kafka.Settings, password string) sasl.Mechanism {
	switch strings.ToLower(s.SASL) {
	case "scram-sha-256":
		return scram.Auth{User: s.Username, Pass: password}.AsSha256Mechanism()
	case "scram-sha-512":
		return scram.Auth{User: s.Username, Pass: password}.AsSha512Mechanism()
	}
	return plain.Auth{User: s.Username, Pass: password}.AsMechanism()
}

// watch wraps the lease (this node's right to send), so that its expiry cancels all requests.
// Otherwise the Kafka client would keep retrying, until the timeout, a write that the expired
// lease blocks.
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
		kgo.ProducerBatchCompression(codecs[s.Compression]()),
		kgo.ProducerBatchMaxBytes(s.MaxBytes()), kgo.AllowAutoTopicCreation(),
		// Buffer the whole batch before sending any of it, so that a failed record also stops all
		// later records of its partition.
		kgo.ManualFlushing(), kgo.MaxBufferedRecords(math.MaxInt32),
		kgo.WithLogger(&c.failure), kgo.WithHooks(&c.failure),
	)
	if b.Out && s.Transactional() {
		c.id = cmp.Or(s.TransactionalID, b.ID())
		options = append(options, kgo.TransactionalID(c.id), kgo.ConcurrentTransactionsBackoff(backoff),
			// The most that Kafka allows by default.
			kgo.TransactionTimeout(min(time.Minute+2*s.AnswerTimeout(), 15*time.Minute)))
	}
	c.client, err = kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	if err := c.withTimeout(ctx, c.takeOver); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// takeOver claims the transactional ID. Kafka then rejects writes from the node that ran the bridge
// before, and ends that node's open transaction. Afterwards takeOver reads the bridge's position
// from Kafka.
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
	if err := retry(ctx, func() error { return c.loadPosition(ctx) }); err != nil {
		return fmt.Errorf("read the position from group %s: %w", c.id, err)
	}
	return nil
}

// withTimeout runs one exchange with the brokers, and ends it at the timeout or when the
// lease expires.
func (c *conn) withTimeout(ctx context.Context, exchange func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.settings.AnswerTimeout())
	defer cancel()
	defer context.AfterFunc(c.leased, cancel)()
	earlier := c.failure.Load()
	err := exchange(ctx)
	if err != nil && c.leased.Err() != nil {
		return connector.ErrLease
	}
	if errors.Is(err, context.DeadlineExceeded) {
		if last := c.failure.Load(); last != earlier && !errors.Is(*last, context.DeadlineExceeded) {
			return fmt.Errorf("no success with Kafka within %v: %w", c.settings.AnswerTimeout(), *last)
		}
		return fmt.Errorf("no answer from Kafka within %v: %w", c.settings.AnswerTimeout(), err)
	}
	return err
}

func (c *conn) Committed() connector.RecordID { return c.committed }

func (c *conn) TargetPositions() map[string]connector.RecordID { return c.targetPositions }

func (c *conn) Close() { c.client.Close() }

// retried extracts, from the Kafka client's debug log, the error that made it retry records. The
// client reports it nowhere else.
var retried = regexp.MustCompile(`retrying@[^(]*\((.*?)\)}`)

// lastFailure keeps the last error after which the client has retried. The client shows such errors
// only to loggers and hooks.
type lastFailure struct{ atomic.Pointer[error] }

// Level implements kgo.Logger.
func (*lastFailure) Level() kgo.LogLevel { return kgo.LogLevelDebug }

// Log implements kgo.Logger.
func (f *lastFailure) Log(level kgo.LogLevel, message string, fields ...any) {
	for _, field := range fields {
		if err, ok := field.(error); ok && level != kgo.LogLevelDebug {
			f.Store(new(err))
		} else if summary, _ := field.(string); message == "produced" && strings.Contains(summary, "retrying@") {
			if found := retried.FindStringSubmatch(summary); found != nil {
				f.Store(new(errors.New(found[1])))
			}
		}
	}
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (f *lastFailure) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	if err != nil {
		f.Store(new(fmt.Errorf("the connection was closed: %w", err)))
	}
}
