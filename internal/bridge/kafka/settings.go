// Package kafka is the side of a bridge that writes to Kafka in transactions, and reads from it by offset.
package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// Settings are the keys of a bridge to Kafka.
type Settings struct {
	connector.Network
	connector.Login
	Brokers         []string  `toml:"brokers"`
	TLS             *bool     `toml:"tls"`
	SASL            string    `toml:"sasl"`
	Transactions    *bool     `toml:"transactions"`     // default: true
	TransactionalID string    `toml:"transactional-id"` // also names the group that has the place
	Format          string    `toml:"format"`           // of a record's value
	Compression     string    `toml:"compression"`
	MaxMessageBytes int32     `toml:"max-message-bytes"`
	Since           time.Time `toml:"since"` // where reading begins the first time
}

var codecs = map[string]func() kgo.CompressionCodec{
	"": kgo.SnappyCompression, "snappy": kgo.SnappyCompression, "none": kgo.NoCompression,
	"gzip": kgo.GzipCompression, "lz4": kgo.Lz4Compression, "zstd": kgo.ZstdCompression,
}

// Check implements side.Settings.
func (s *Settings) Check(b connector.Bridge) (connector.Traits, error) {
	for _, from := range b.In {
		if err := CheckTopic(from.Name); err != nil {
			return connector.Traits{}, fmt.Errorf("in: %w", err)
		}
	}
	invalid := func(broker string) bool { return connector.Address(broker, "9092") == "" }
	traits := connector.Traits{Servers: s.Brokers, Commits: s.transactional(), EndsLoops: true, Events: true}
	if s.TransactionalID != "" {
		traits.Exclusive = fmt.Sprintf("transactional-id: %q", s.TransactionalID)
	}
	return traits, cmp.Or(
		connector.Want(len(s.Brokers) > 0 && !slices.ContainsFunc(s.Brokers, invalid), `brokers: want a list such as ["HOST:9092"]`),
		connector.Want(s.mechanism("") != nil, "sasl: want plain, scram-sha-256 or scram-sha-512"),
		connector.Want(s.SASL == "" || s.Username != "", "sasl: needs username and password"),
		connector.Want((s.Username == "") == (s.Password == nil), "username: set both username and password, or neither"),
		connector.Want(slices.Contains([]string{"", "payload", "json"}, s.Format), "format: want payload or json"),
		connector.Want(codecs[s.Compression] != nil, "compression: want none, snappy, gzip, lz4 or zstd"),
		connector.Want(s.maxBytes() >= 1<<10 && s.maxBytes() <= 64<<20, "max-message-bytes: want 1024 to 67108864"),
		s.Password.Check("password"),
		s.CheckTLS(s.Encrypts(s.TLS, s.Brokers...)),
	)
}

// Load implements side.Settings.
func (s *Settings) Load(b connector.Bridge) (connector.Dial, error) {
	encryption, err := s.LoadTLS(b.Dir, s.Encrypts(s.TLS, s.Brokers...))
	if err != nil {
		return nil, err
	}
	password, err := s.Password.Read(b.Dir, "password")
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, lease connector.Lease) (connector.Conn, error) {
		c := &conn{settings: s, bridge: b, ahead: map[string]connector.Place{}}
		// Kafka 4 adds a second protocol of transactions. storePlace speaks the first, which all brokers know.
		versions := kversion.V3_7_0()
		versions.SetMaxKeyVersion(kmsg.ApiVersions.Int16(), 2) // librdkafka's mock answers later ones wrongly
		c.options = []kgo.Opt{
			kgo.SeedBrokers(s.Brokers...), kgo.Dialer(s.Dialer(c.watch(lease), encryption)), kgo.ClientID(b.ID()),
			kgo.MetadataMinAge(250 * time.Millisecond), kgo.DisableClientMetrics(), kgo.MaxVersions(versions),
		}
		if s.Username != "" {
			c.options = append(c.options, kgo.SASL(s.mechanism(password)))
		}
		return c.open(ctx)
	}, nil
}

func (s *Settings) transactional() bool { return s.Transactions == nil || *s.Transactions }

// maxBytes defaults to Kafka's own default of max.message.bytes.
func (s *Settings) maxBytes() int32 { return cmp.Or(s.MaxMessageBytes, 1<<20+12) }

// mechanism returns nil if the settings name none that is known.
func (s *Settings) mechanism(password string) sasl.Mechanism {
	switch strings.ToLower(s.SASL) {
	case "", "plain":
		return plain.Auth{User: s.Username, Pass: password}.AsMechanism()
	case "scram-sha-256":
		return scram.Auth{User: s.Username, Pass: password}.AsSha256Mechanism()
	case "scram-sha-512":
		return scram.Auth{User: s.Username, Pass: password}.AsSha512Mechanism()
	}
	return nil
}

// CheckTopic returns an error unless Kafka allows the name for a topic.
func CheckTopic(name string) error {
	illegal := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("._-", r)
	}
	if name == "" || name == "." || name == ".." || len(name) > 249 || strings.ContainsFunc(name, illegal) {
		return fmt.Errorf("%.60q is not a Kafka topic: want up to 249 letters, digits, '.', '_' and '-'", name)
	}
	return nil
}
