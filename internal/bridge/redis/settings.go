// Package redis has the settings of a bridge to Redis, and checks them. The connector is package
// redisconn, so that code which only reads settings links no Redis client.
package redis

import (
	"cmp"
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// Settings are the keys of [bridge.redis] in bridges.toml.
type Settings struct {
	connector.Network
	connector.Login
	Server     string             `toml:"server"`
	TLS        *bool              `toml:"tls"`
	Database   int                `toml:"database"`
	Mode       string             `toml:"mode"`
	MaxLength  int64              `toml:"max-length"`  // streams are trimmed to about this many entries; 0: no limit
	Since      time.Time          `toml:"since"`       // the time from which to read a stream that has no stored offset
	RequestTTL connector.Duration `toml:"request-ttl"` // how long a request waits for its response
}

var modes = map[string]connector.Traits{
	"streams":  {Commits: true, EndsLoops: true, Events: true},
	"channels": {Events: true},
	"requests": {EndsLoops: true, Replies: true},
}

// ChosenMode returns Mode, or else the default.
func (s *Settings) ChosenMode() string { return cmp.Or(s.Mode, "streams") }

// Address returns Server as HOST:PORT, or "" if it is invalid.
func (s *Settings) Address() string { return connector.Address(s.Server, "6379") }

// Check implements connector.Settings.
func (s *Settings) Check(b connector.Bridge) (connector.Traits, error) {
	traits, known := modes[s.ChosenMode()]
	traits.Servers = []string{s.Server}
	traits.Encrypted = s.Encrypts(s.TLS, s.Server)
	if traits.Commits {
		traits.Watches = b.Out
		traits.Store = fmt.Sprintf("redis %s %d", s.Address(), s.Database)
	}
	if !traits.EndsLoops {
		traits.Unmarked = []string{s.Address()}
	}
	return traits, cmp.Or(
		connector.Want(s.Address() != "", "server: want HOST or HOST:PORT"),
		connector.Want(known, "mode: want streams, channels or requests"),
		connector.Want(s.Database >= 0, "database: want a number from 0"),
		connector.Want(s.MaxLength >= 0, "max-length: want a number from 0"),
		connector.Want(s.ChosenMode() == "streams" || s.MaxLength == 0, `max-length: only with mode = "streams"`),
		connector.Want(s.ChosenMode() == "streams" || s.Since.IsZero(), `since: only with mode = "streams"`),
		connector.Want(s.ChosenMode() == "requests" || s.RequestTTL.Or(0) == 0,
			`request-ttl: only with mode = "requests"`),
		connector.Want(s.ChosenMode() != "requests" || len(b.In) == 0,
			"in: responses go to the response topic of their request; remove it"),
		connector.Want(s.Username == "" || s.Password != nil, "username: needs a password"),
		s.Password.Check("password"),
		s.CheckTLS(traits.Encrypted),
	)
}
