// Package mqttbridge is the connector that is a client of another MQTT broker.
package mqttbridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client/endpoint"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/tlsutil"
)

// Settings are the keys of [bridge.mqtt] in bridges.toml.
type Settings struct {
	connector.Network
	connector.Login
	URL       string             `toml:"url"`
	URLs      []string           `toml:"urls"` // instead of URL: servers that are tried in turn
	Version   string             `toml:"version"`
	ClientID  string             `toml:"client-id"`
	KeepAlive connector.Duration `toml:"keep-alive"`
	ALPN      string             `toml:"alpn"` // TLS application protocol; some cloud brokers need one on port 443

	// MQTT 3.1.1 only: try to tell the broker that this client is a bridge; default: true.
	BridgeBit *bool `toml:"bridge-bit"`

	Window int `toml:"window"` // the most unacknowledged messages at QoS 1 per Record.Key

	// Clean names the directions in which nothing from an outage is passed on; "" for none.
	Clean string `toml:"clean"`
	// QueueQoS0 says whether outgoing messages at QoS 0 wait during an outage; default: true.
	QueueQoS0 *bool `toml:"queue-qos0"`

	// NameCheck relaxes the check of the name in the server's certificate.
	NameCheck *tlsutil.NameCheck `toml:"name-check"`

	Will  *Notice `toml:"will"`
	Birth *Notice `toml:"birth"`

	stretch time.Duration // see stretch.go; 0 except in a connection's copy
}

// Values of Settings.Clean.
const (
	CleanIn   = "in"
	CleanOut  = "out"
	CleanBoth = "both"
)

// MaxURLs is the most servers that a bridge can have.
const MaxURLs = 16

var versions = map[string]mqtt.Version{"": mqtt.V5, "5": mqtt.V5, "5.0": mqtt.V5, "3.1.1": mqtt.V311}

// Check implements connector.Settings.
func (s *Settings) Check(b connector.Bridge) (connector.Traits, error) {
	servers, err := s.servers()
	if err != nil {
		return connector.Traits{}, err
	}
	for _, from := range b.In {
		if _, _, ok := topic.Parse(from.Name); !ok {
			return connector.Traits{}, fmt.Errorf("in: %.60q is not a topic filter", from.Name)
		}
	}

	traits := connector.Traits{
		Servers:   s.urls(),
		Encrypted: encrypts(servers[0]),
		EndsLoops: s.v5() || s.bridgeBit(),
		Watches:   s.Will != nil || s.Birth != nil || len(servers) > 1 || s.cleans(CleanOut) || s.dropsQoS0(),
		Window:    s.window(),
		Clean:     s.cleans(CleanOut),
		DropsQoS0: s.dropsQoS0(),
	}
	for _, server := range servers {
		address := server.URL.String() // with the query, which may select another broker
		if !s.v5() {
			traits.Unmarked = append(traits.Unmarked, address)
		}
		if s.ClientID != "" {
			traits.Exclusive = append(traits.Exclusive, fmt.Sprintf("client-id: %q at %s", s.ClientID, address))
		}
	}

	return traits, cmp.Or(
		connector.Want(versions[s.Version] != 0, `version: want "5" or "3.1.1"`),
		connector.Want(len(s.ClientID)+len(s.Username) <= math.MaxUint16, "client-id, username: too long for MQTT"),
		connector.Want(s.keepAlive() >= time.Second && s.keepAlive() <= 18*time.Hour, "keep-alive: want 1s to 18h"),
		connector.Want(s.BridgeBit == nil || !s.v5(), `bridge-bit: only with version = "3.1.1"`),
		connector.Want(s.Window >= 0 && s.Window <= connector.BatchSize, "window: want 1 to %d", connector.BatchSize),
		connector.Want(s.Clean == "" || s.cleans(CleanIn) || s.cleans(CleanOut), `clean: want "in", "out" or "both"`),
		connector.Want(s.Password == nil || s.Username != "", "password: needs a username"),
		s.Password.Check("password"),
		s.Will.check("will"),
		s.Birth.check("birth"),
		s.CheckTLS(traits.Encrypted),
		s.checkNameCheck(traits.Encrypted),
	)
}

func (s *Settings) checkNameCheck(encrypted bool) error {
	switch {
	case s.NameCheck == nil:
		return nil
	case *s.NameCheck != tlsutil.CommonName && *s.NameCheck != tlsutil.AnyName:
		return fmt.Errorf("name-check: want %q or %q", tlsutil.CommonName, tlsutil.AnyName)
	case !encrypted:
		return errors.New("name-check: the connection has no TLS; turn it on or remove the key")
	}
	return nil
}

// urls returns the servers as they are written.
func (s *Settings) urls() []string {
	if s.URLs != nil {
		return s.URLs
	}
	return []string{s.URL}
}

// servers parses and validates url or urls.
func (s *Settings) servers() (servers []*endpoint.Endpoint, _ error) {
	switch {
	case s.URLs != nil && s.URL != "":
		return nil, errors.New("urls: the bridge also has url; remove one of them")
	case len(s.urls()) == 0 || len(s.URLs) > MaxURLs:
		return nil, fmt.Errorf("urls: it has %d entries; want 1 to %d", len(s.URLs), MaxURLs)
	}

	for i, url := range s.urls() {
		key := "url"
		if s.URLs != nil {
			key = fmt.Sprintf("urls: entry %d", i+1)
		}

		server, err := endpoint.Parse(url)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s: %w", key, err)
		case server.URL.User != nil:
			return nil, fmt.Errorf("%s: must not contain a user; use username and password", key)
		case i > 0 && encrypts(server) != encrypts(servers[0]):
			// Whoever blocks one server could otherwise read the password on its way to the next.
			return nil, errors.New("urls: only some use TLS; use it for all or for none")
		}
		servers = append(servers, server)
	}
	return servers, nil
}

func encrypts(server *endpoint.Endpoint) bool {
	return slices.Contains([]string{"mqtts", "wss", "quic"}, server.URL.Scheme)
}

// inflight311 bounds the unacknowledged messages in MQTT 3.1.1, where a broker cannot announce its
// own limit.
const inflight311 = 100

func (s *Settings) v5() bool { return versions[s.Version] == mqtt.V5 }

func (s *Settings) cleans(direction string) bool { return s.Clean == direction || s.Clean == CleanBoth }

func (s *Settings) dropsQoS0() bool { return s.QueueQoS0 != nil && !*s.QueueQoS0 }

// SessionDependsOnCluster reports whether the bridge keeps a session under the default client ID.
func (s *Settings) SessionDependsOnCluster() bool { return s.ClientID == "" && !s.cleans(CleanIn) }

func (s *Settings) bridgeBit() bool { return !s.v5() && (s.BridgeBit == nil || *s.BridgeBit) }

func (s *Settings) keepAlive() time.Duration { return max(s.KeepAlive.Or(30*time.Second), s.stretch) }

// exchangeTimeout returns how long an answer may take once the bridge is connected.
func (s *Settings) exchangeTimeout() time.Duration {
	return s.Timeout.Or(max(s.AnswerTimeout(), s.stretch))
}

// longestMessage returns the time within which a message must cross the link.
func (s *Settings) longestMessage() time.Duration { return min(s.keepAlive(), s.exchangeTimeout()) }

// longestSilence returns for how long TCP may go without acknowledgements, however short max-age is.
// The first stretch leaves it alone, since a link that was cut during a large message causes one too.
func (s *Settings) longestSilence() time.Duration {
	return minSilence * max(1, s.stretch/s.longestRound()/stretchFactor)
}

// window returns how many messages with one Record.Key may be unacknowledged. The default is 1 in
// MQTT 5, where a broker may reject a message temporarily and accept the next one, so that the
// retry would change their order.
func (s *Settings) window() int {
	if s.v5() {
		return cmp.Or(s.Window, 1)
	}
	return cmp.Or(s.Window, inflight311)
}

// patience returns how long one of several servers may make no progress.
func (s *Settings) patience() time.Duration {
	return s.Timeout.Or(min(max(s.keepAlive(), 5*time.Second), s.exchangeTimeout()))
}

// connectTimeout returns how long a server has to admit the bridge.
func (s *Settings) connectTimeout() time.Duration {
	if len(s.URLs) > 1 {
		return s.Timeout.Or(min(s.patience(), 10*time.Second))
	}
	return s.AnswerTimeout()
}

// withTimeout returns the context for one exchange with the broker.
func (s *Settings) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, s.exchangeTimeout(), errTimeout)
}
