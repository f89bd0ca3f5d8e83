// Package redis is the side of a bridge that speaks to Redis: streams, channels, or requests for mqttd's workers.
package redis

import (
	"cmp"
	"context"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// Settings are the keys of a bridge to Redis.
type Settings struct {
	connector.Network
	connector.Login
	Server     string             `toml:"server"`
	TLS        *bool              `toml:"tls"`
	Database   int                `toml:"database"`
	Mode       string             `toml:"mode"`
	MaxLength  int64              `toml:"max-length"`  // of a stream, roughly; 0: no limit
	Since      time.Time          `toml:"since"`       // where reading a stream begins the first time
	RequestTTL connector.Duration `toml:"request-ttl"` // how long a request waits for its response
}

var modes = map[string]struct {
	traits connector.Traits
	open   func(context.Context, *conn) (connector.Conn, error)
}{
	"streams":  {connector.Traits{Commits: true, EndsLoops: true, Events: true}, openStreams},
	"channels": {connector.Traits{Events: true}, openChannels},
	"requests": {connector.Traits{EndsLoops: true, Replies: true}, openRequests},
}

func (s *Settings) mode() string { return cmp.Or(s.Mode, "streams") }

func (s *Settings) address() string { return connector.Address(s.Server, "6379") }

// Check implements side.Settings.
func (s *Settings) Check(b connector.Bridge) (connector.Traits, error) {
	mode, known := modes[s.mode()]
	mode.traits.Servers = []string{s.Server}
	if !mode.traits.EndsLoops {
		mode.traits.Unmarked = s.address()
	}
	return mode.traits, cmp.Or(
		connector.Want(s.address() != "", "server: want HOST or HOST:PORT"),
		connector.Want(known, "mode: want streams, channels or requests"),
		connector.Want(s.Database >= 0, "database: want a number from 0"),
		connector.Want(s.MaxLength >= 0, "max-length: want a number from 0"),
		connector.Want(s.mode() == "streams" || s.MaxLength == 0 && s.Since.IsZero(), `max-length, since: only with mode = "streams"`),
		connector.Want(s.mode() == "requests" || s.RequestTTL.Duration == 0, `request-ttl: only with mode = "requests"`),
		connector.Want(s.mode() != "requests" || len(b.In) == 0, "in: responses go to the response topic of their request; remove it"),
		connector.Want(s.Username == "" || s.Password != nil, "username: needs a password"),
		s.Password.Check("password"),
		s.CheckTLS(s.Encrypts(s.TLS, s.Server)),
	)
}

// Load implements side.Settings.
func (s *Settings) Load(b connector.Bridge) (connector.Dial, error) {
	encryption, err := s.LoadTLS(b.Dir, s.Encrypts(s.TLS, s.Server))
	if err != nil {
		return nil, err
	}
	password, err := s.Password.Read(b.Dir, "password")
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, lease connector.Lease) (connector.Conn, error) {
		c := &conn{settings: s, bridge: b, client: redis.NewClient(&redis.Options{
			Addr: s.address(), Username: s.Username, Password: password, DB: s.Database, Dialer: s.Dialer(lease, encryption),
			DialTimeout: s.Patience(), WriteTimeout: s.Patience(), ReadTimeout: s.Patience() + blockTime, PoolSize: 4,
			DialerRetries: 1, MaxRetries: -1, // a write whose answer was lost must not be repeated blindly
			Protocol: 2, DisableIdentity: true, MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		})}
		return c.open(ctx)
	}, nil
}
