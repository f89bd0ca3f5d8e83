// Package kafka has the settings of a bridge to Kafka, and checks them. The connector is package
// kafkaconn, so that code which only reads settings links no Kafka client.
package kafka

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/unicode15"
)

// Settings are the keys of [bridge.kafka] in bridges.toml.
type Settings struct {
	connector.Network
	connector.Login
	Brokers         []string    `toml:"brokers"`
	TLS             *bool       `toml:"tls"`
	SASL            string      `toml:"sasl"`
	Transactions    *bool       `toml:"transactions"`     // default: true
	TransactionalID string      `toml:"transactional-id"` // also names the consumer group that stores the position
	Format          string      `toml:"format"`           // a record's value: "payload" (default) or "json"
	Compression     string      `toml:"compression"`
	MaxMessageBytes config.Size `toml:"max-message-bytes"`
	Since           time.Time   `toml:"since"` // the time from which to read a partition that has no stored offset
}

// Check implements connector.Settings.
func (s *Settings) Check(b connector.Bridge) (connector.Traits, error) {
	for _, from := range b.In {
		if err := CheckTopic(from.Name); err != nil {
			return connector.Traits{}, fmt.Errorf("in: %w", err)
		}
	}

	traits := connector.Traits{Servers: s.Brokers, Commits: s.Transactional(), EndsLoops: true, Events: true}
	traits.Encrypted = s.Encrypts(s.TLS, s.Brokers...)
	if traits.Commits {
		traits.Watches = b.Out
		brokers := slices.Sorted(slices.Values(s.Brokers))
		traits.Store = fmt.Sprintf("kafka %s %s", unicode15.QuoteList(brokers), unicode15.Quote(s.TransactionalID))
	}
	if s.TransactionalID != "" {
		traits.Exclusive = []string{fmt.Sprintf("transactional-id: %q", s.TransactionalID)}
	}

	invalid := slices.IndexFunc(s.Brokers, func(broker string) bool { return connector.Address(broker, "9092") == "" })
	knownSASL := slices.Contains([]string{"", "plain", "scram-sha-256", "scram-sha-512"}, strings.ToLower(s.SASL))
	return traits, cmp.Or(
		connector.Want(len(s.Brokers) > 0, `brokers: want a list such as ["HOST:9092"]`),
		connector.Want(invalid < 0, "brokers: want HOST or HOST:PORT in entry %d", invalid+1),
		connector.Want(knownSASL, "sasl: want plain, scram-sha-256 or scram-sha-512"),
		connector.Want(s.SASL == "" || s.Username != "", "sasl: needs username and password"),
		connector.Want((s.Username == "") == (s.Password == nil),
			"username: set both username and password, or neither"),
		connector.Want(slices.Contains([]string{"", "payload", "json"}, s.Format), "format: want payload or json"),
		connector.Want(slices.Contains([]string{"", "none", "snappy", "gzip", "lz4", "zstd"}, s.Compression),
			"compression: want none, snappy, gzip, lz4 or zstd"),
		connector.Want(s.MaxMessageBytes == 0 || s.MaxMessageBytes >= 1<<10 && s.MaxMessageBytes <= 64<<20,
			"max-message-bytes: want 1024 to 67108864"),
		s.Password.Check("password"),
		s.CheckTLS(traits.Encrypted),
	)
}

// Transactional reports whether the bridge writes in transactions.
func (s *Settings) Transactional() bool { return s.Transactions == nil || *s.Transactions }

// MaxBytes returns MaxMessageBytes, or else Kafka's default for max.message.bytes.
func (s *Settings) MaxBytes() int32 { return cmp.Or(int32(s.MaxMessageBytes), 1<<20+12) }

// CheckTopic returns an error unless Kafka allows the name for a topic.
func CheckTopic(name string) error {
	illegal := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("._-", r)
	}
	if name == "" || name == "." || name == ".." || len(name) > 249 || strings.ContainsFunc(name, illegal) {
		return fmt.Errorf("not a Kafka topic (want up to 249 letters, digits, '.', '_' and '-'): %.60q", name)
	}
	return nil
}
