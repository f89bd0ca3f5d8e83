package broker

import (
	"fmt"
	"math"
	"time"
)

// Limits are the settings that SetLimits can change while the broker runs. Their defaults are those
// of foxmq.Options, so the caller must set each limit for which 0 has no meaning.
type Limits struct {
	ConnectionLimits

	// MaxConnectionsPerUser limits the clients of a user whose UserLimits set no such limit.
	// Further clients are refused (0x97). 0 means no limit.
	MaxConnectionsPerUser int
	// MaxPublishRate and MaxPublishBytes limit the publishes, and their bytes, that a client may
	// send per second. The broker delays reading from a faster client, and disconnects it if it
	// stays too fast for a minute (0x96). 0 means no limit.
	MaxPublishRate  int
	MaxPublishBytes int
	// MaxTopicLength (in bytes) and MaxTopicLevels limit topic names, including those of wills
	// (reason code 0x90), and filters (0x8F). Filters never have more than topic.MaxLevels. The
	// highest values, 65,535 and 65,536, allow every valid topic.
	MaxTopicLength int
	MaxTopicLevels int
	// MaxSubscriptions limits the subscriptions of one local (not persistent) session (reason code
	// 0x97). The state machine has its own limits for persistent sessions and for shared
	// subscriptions.
	MaxSubscriptions int
	// MaxSubscriptionBytes limits the memory for all local sessions' subscriptions (reason code
	// 0x97).
	MaxSubscriptionBytes int
	// MaxIncomingBytes limits the memory for incoming packets. It must be many times MaxPacketSize.
	// foxmq.Options has no field for it, so New replaces 0 by DefaultIncomingBytes.
	MaxIncomingBytes int
	// MaxQueuedBytesTotal limits what is queued for all clients together. A message for several
	// clients counts once. See queueTotal for which clients are refused first.
	MaxQueuedBytesTotal int
}

// ConnectionLimits are the Limits that a connection keeps as they were when it was accepted. Its
// CONNACK announces some of them.
type ConnectionLimits struct {
	// MaxConnections limits open connections, including those without CONNECT. Further ones are
	// closed at once.
	MaxConnections int
	// MaxKeepAlive is the longest keep alive of MQTT 5 clients, and is also given to clients that
	// ask for no keep alive. 0 means no limit.
	MaxKeepAlive time.Duration
	// MaxSessionExpiry limits how long a session may outlive its connection. It is also the expiry
	// of MQTT 3 sessions that do not start clean. With 0, every session ends with its connection.
	// An interval in CONNECT or DISCONNECT is limited by the present value.
	MaxSessionExpiry time.Duration
	// MaxPayloadSize limits the payload of a publish (reason code 0x83) or a will (0x95), in bytes.
	// 0 means no limit.
	MaxPayloadSize int
	// MaxPacketSize is the longest packet accepted from a client, in bytes, header included (reason
	// code 0x95).
	MaxPacketSize int
	// MaxInflight limits a client's unacknowledged publishes at QoS 1 and 2. Reading pauses at the
	// limit; if only a PUBREL could make room, an MQTT 5 client is disconnected (reason code 0x93).
	// At most 65,535.
	MaxInflight int
	// SendMaximum limits the publishes at QoS 1 and 2 that wait for the client's acknowledgement. A
	// client may ask for a lower limit with its Receive Maximum. At most 65,535.
	SendMaximum int
	// MaxTopicAliases limits the topic aliases that a client may define (reason code 0x94), and
	// those that the broker defines for it. At most 65,535.
	MaxTopicAliases int
	// MaxQueuedMessages and MaxQueuedBytes limit what is queued for one client. When the queue is
	// full, a message at QoS 0 is dropped, and one at QoS 1 or 2 disconnects the client (0x97).
	MaxQueuedMessages int
	MaxQueuedBytes    int
}

// DefaultIncomingBytes is the default of Limits.MaxIncomingBytes.
const DefaultIncomingBytes = 1 << 30

// SetLimits replaces the limits. Connected clients keep their ConnectionLimits, except that a
// session expiry in CONNECT or DISCONNECT is judged by the present MaxSessionExpiry.
func (b *Broker) SetLimits(limits Limits) {
	b.limits.Store(&limits)
	b.queued.limit.Store(int64(limits.MaxQueuedBytesTotal))
}

func (l *Limits) validate() error {
	return checkBounds([]bounded{
		{"maximum session expiry", int64(l.MaxSessionExpiry/time.Second) + 1, math.MaxUint32 + 1},
		{"maximum connections", int64(l.MaxConnections), math.MaxInt},
		{"maximum connections per user", int64(l.MaxConnectionsPerUser) + 1, math.MaxInt},
		{"maximum publish rate", int64(l.MaxPublishRate) + 1, math.MaxInt},
		{"maximum publish bytes", int64(l.MaxPublishBytes) + 1, math.MaxInt},
		{"maximum packet size", int64(l.MaxPacketSize), 1 << 28},
		{"maximum inflight", int64(l.MaxInflight), math.MaxUint16},
		{"send maximum", int64(l.SendMaximum), math.MaxUint16},
		{"maximum topic aliases", int64(l.MaxTopicAliases), math.MaxUint16},
		{"maximum topic length", int64(l.MaxTopicLength), math.MaxUint16},
		{"maximum topic levels", int64(l.MaxTopicLevels), math.MaxUint16 + 1},
		{"maximum subscriptions", int64(l.MaxSubscriptions), math.MaxInt},
		{"maximum subscription bytes", int64(l.MaxSubscriptionBytes), math.MaxInt},
		{"maximum incoming bytes", int64(l.MaxIncomingBytes), math.MaxInt},
		{"maximum queue messages", int64(l.MaxQueuedMessages), math.MaxInt},
		{"maximum queue bytes", int64(l.MaxQueuedBytes), math.MaxInt},
		{"maximum queue bytes in total", int64(l.MaxQueuedBytesTotal), math.MaxInt},
	})
}

// bounded is a setting that must be between 1 and most.
type bounded struct {
	name  string
	value int64
	most  int64
}

func checkBounds(settings []bounded) error {
	for _, s := range settings {
		if s.value < 1 || s.value > s.most {
			return fmt.Errorf("broker: %s %d is not between 1 and %d", s.name, s.value, s.most)
		}
	}
	return nil
}
