package mqttbridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/endpoint"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// minSilence is the least time without TCP acknowledgements that ends a connection for the sake of
// max-age. It leaves time to repeat a lost packet on a slow link.
const minSilence = 2 * time.Second

// dialer connects a bridge to one of its servers.
type dialer struct {
	settings *Settings
	bridge   connector.Bridge
	servers  []*endpoint.Endpoint
	password string
}

// Load is the connector.Loader for MQTT brokers.
func (s *Settings) Load(b connector.Bridge) (connector.Dial, error) {
	servers, err := s.servers()
	if err != nil {
		return nil, err
	}
	encryption, password, err := s.LoadSecrets(b.Dir, encrypts(servers[0]), s.Password, "password")
	if err != nil {
		return nil, err
	}

	if s.ALPN != "" && encryption != nil {
		encryption.NextProtos = []string{s.ALPN}
	}
	for _, server := range servers {
		server.TLS = encryption
		if s.NameCheck != nil {
			server.TLS = s.NameCheck.Apply(encryption, server.URL.Hostname())
		}
	}
	d := &dialer{settings: s, bridge: b, servers: servers, password: password}
	return d.dial, nil
}

// dial tries each server once. After a failure, the server of the last connection comes last: it
// may admit the bridge and then fail again.
func (d *dialer) dial(ctx context.Context, lease connector.Lease) (connector.Conn, error) {
	first := 0
	if d.bridge.Failing {
		first = int(loadSession(d.bridge.Note).Server)
	}

	var failures []error
	for n := range d.servers {
		c, err := d.dialServer(ctx, lease, (first+n)%len(d.servers))
		if err == nil || len(d.servers) == 1 || ctx.Err() != nil {
			return c, err
		}
		failures = append(failures, err)
	}
	return nil, errors.Join(failures...)
}

// dialServer connects to the server with an index.
func (d *dialer) dialServer(ctx context.Context, lease connector.Lease, index int) (connector.Conn, error) {
	attempt := func(bit bool) (connector.Conn, error) { return d.attempt(ctx, lease, index, bit) }

	// The system would choose the same address each time, even if that broker hangs.
	c, err := d.settings.tryBridgeBit(d.bridge, attempt)
	if err != nil && d.servers[index].PickAddress(ctx) {
		if other, failed := d.settings.tryBridgeBit(d.bridge, attempt); failed == nil {
			return other, nil
		}
	}
	return c, err
}

// attempt makes one connection, with or without the bridge bit.
func (d *dialer) attempt(ctx context.Context, lease connector.Lease, index int, bit bool) (connector.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, d.settings.connectTimeout(), errTimeout)
	defer cancel()
	wire, err := d.servers[index].Dial(ctx)
	if err != nil {
		return nil, err
	}
	return d.logIn(ctx, lease, wire, index, bit)
}

// logIn makes an MQTT connection of a new network connection to the server with an index.
func (d *dialer) logIn(
	ctx context.Context, lease connector.Lease, wire net.Conn, index int, bit bool,
) (connector.Conn, error) {
	settings := d.settings.stretched(loadSession(d.bridge.Note).Stretch)

	// The system repeats unacknowledged data for minutes, even after Close. When the network is back,
	// the broker would get old messages, or a CONNECT that ends a newer connection.
	socket.DiscardOnClose(wire, true)
	switch maxAge := d.bridge.MaxAge; {
	case settings.stretch > 0 && (maxAge == 0 || maxAge > settings.deadAfter()):
		socket.LimitRetransmission(wire, settings.deadAfter())
	case maxAge > 0:
		socket.LimitRetransmission(wire, max(maxAge, settings.longestSilence()))
	}

	c := &conn{
		settings:   settings,
		bridge:     d.bridge,
		wire:       wire,
		bridgeBit:  bit,
		queue:      connector.NewQueue[delivery](),
		subscribed: pace.NewSignal(),
	}
	if len(d.servers) > 1 {
		c.server = uint8(index + 1)
	}
	if err := c.open(ctx, lease, d.options(settings, bit)); err != nil {
		return nil, d.withWillAdvice(err)
	}
	return c, nil
}

func (d *dialer) options(s *Settings, bit bool) client.Options {
	o := client.Options{
		Version:        versions[s.Version],
		ClientID:       cmp.Or(s.ClientID, d.bridge.ID()),
		Username:       s.Username,
		Password:       d.password,
		KeepAlive:      uint16(s.keepAlive() / time.Second),
		Ping:           true,
		Resume:         true,
		SessionExpiry:  math.MaxUint32,
		ManualAck:      true,
		ReceiveMaximum: connector.BatchSize,
		Inflight:       connector.BatchSize,
		Prepare: func(p *mqtt.Connect) {
			p.Bridge = bit
			p.HasPassword = d.password != ""
			if s.v5() && s.window() > 1 {
				p.UserProperties = p.UserProperties.Add(mqtt.ChainProperty, "1")
			}
		},
	}
	if !s.v5() {
		o.Inflight = inflight311
	}
	if s.cleans(CleanIn) {
		o.Resume = false
		o.SessionExpiry = 0
	}
	if w := s.Will; w != nil {
		o.Will = &mqtt.Will{Topic: w.Topic, Payload: []byte(w.Payload), QoS: byte(w.QoS), Retain: w.Retain}
		o.Goodbye.Code = mqtt.DisconnectWithWill
	}
	return o
}

// withWillAdvice explains a refusal that looks like a wrong login, but may be about the will.
func (d *dialer) withWillAdvice(err error) error {
	refusal, refused := errors.AsType[*client.RefusedError](err)
	if refused && refusal.Code == mqtt.NotAuthorized && d.settings.Will != nil {
		return fmt.Errorf("%w; check the login, and that the user may publish the will", err)
	}
	return err
}
