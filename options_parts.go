package foxmq

import (
	"fmt"
	"sync"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/node/txpool"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// limits holds the options, including the changes that operators make while the server runs. It is
// kept when the node restarts within the process.
type limits struct {
	log *zap.Logger

	mu      sync.Mutex
	started Options        // the options at the server's start; guarded by mu
	now     Options        // the options with operators' changes; guarded by mu
	broker  *broker.Broker // the broker of the latest instance; guarded by mu
	pool    *txpool.Pool   // its pool; guarded by mu

	memory memory.Limit // guarded by mu
	packet int          // the highest max-packet-size so far, which connected clients may still use; guarded by mu
}

// apply sets the current limits in the broker of a new instance.
func (l *limits) apply(started *Options, b *broker.Broker, pool *txpool.Pool, limit memory.Limit) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.broker == nil { // the first instance
		l.started = *started
		l.now = *started
	}
	l.broker = b
	l.pool = pool
	l.memory = limit
	l.updateBroker()
}

// setMemory fits the broker's buffers to a new memory limit.
func (l *limits) setMemory(limit memory.Limit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.memory = limit
	l.updateBroker()
}

// updateBroker gives the broker the options, with buffers that fit the memory. The caller holds mu.
func (l *limits) updateBroker() {
	l.packet = max(l.packet, l.now.MaxPacketSize)
	if usual := defaultOptions().MaxQueuedBytesTotal; l.started.MaxQueuedBytesTotal == usual {
		l.now.MaxQueuedBytesTotal = l.memory.Fit(usual, queuedPart, leastBuffer(l.packet))
	}
	if usual := defaultOptions().MaxPendingBytes; l.started.MaxPendingBytes == usual {
		l.now.MaxPendingBytes = l.memory.Fit(usual, pendingPart, leastBuffer(l.packet))
		l.pool.Limit(l.now.MaxPendingBytes)
	}

	var c broker.Config
	l.now.configureBroker(&c)
	c.MaxIncomingBytes = l.memory.Fit(broker.DefaultIncomingBytes, incomingPart, 4*l.packet)
	l.broker.SetLimits(c.Limits)
}

func (l *limits) options() Options {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.now
}

// List implements admin.Settings.
func (l *limits) List() map[string]config.Live {
	l.mu.Lock()
	defer l.mu.Unlock()
	return config.ListLive(&l.now, &l.started)
}

// Change implements admin.Settings.
func (l *limits) Change(values map[string]string) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	// The fitted buffers grow with max-packet-size, so they must not limit it.
	next := l.now
	next.MaxPendingBytes = l.started.MaxPendingBytes
	next.MaxQueuedBytesTotal = l.started.MaxQueuedBytesTotal

	if err := config.ChangeLive(&next, values); err != nil {
		return err
	}
	if most := listener.ConnectionLimit(next.MaxConnections, zap.NewNop()); most < next.MaxConnections {
		return fmt.Errorf("max-connections: the limit of open files (ulimit -n) leaves room for %d", most)
	}
	if err := next.checkConsistency(); err != nil {
		return err
	}

	logWarnings(l.log, next.idleLimits())
	l.now = next
	l.updateBroker()
	return nil
}

func (o *Options) configureBroker(c *broker.Config) {
	c.BindClientIDs = o.BindClientIDs
	c.DropDenied = o.DeniedPublish == "drop"
	c.IgnoreDenied = o.DeniedSubscribe == "ignore"
	c.StrictText = o.StrictText
	c.EMQXTopics = o.EMQXTopics
	c.Sparkplug = o.Sparkplug
	c.SysInterval = o.SysInterval
	c.ConnectTimeout = o.ConnectTimeout
	c.MaxConnections = o.MaxConnections
	c.MaxConnectionsPerUser = o.MaxConnectionsPerUser
	c.MaxKeepAlive = o.MaxKeepAlive
	c.MaxSessionExpiry = o.MaxSessionExpiry
	c.MaxPacketSize = o.MaxPacketSize
	c.MaxPayloadSize = o.MaxPayloadSize
	c.MaxTopicLength = o.MaxTopicLength
	c.MaxTopicLevels = o.MaxTopicLevels
	c.MaxSubscriptions = o.MaxSubscriptions
	c.MaxSubscriptionBytes = o.MaxSubscriptionBytes
	c.MaxPublishRate = o.MaxPublishRate
	c.MaxPublishBytes = o.MaxPublishBytes
	c.MaxInflight = o.MaxInflight
	c.SendMaximum = o.MaxInflightOut
	c.MaxTopicAliases = o.MaxTopicAliases
	c.MaxQueuedMessages = o.MaxQueuedMessages
	c.MaxQueuedBytes = o.MaxQueuedBytes
	c.MaxQueuedBytesTotal = o.MaxQueuedBytesTotal
}

func (o *Options) listenerConfig(log *zap.Logger) listener.Config {
	return listener.Config{
		Log:                  log,
		MQTTAddr:             o.MQTTAddr,
		UnixSocket:           o.UnixSocket,
		MQTTS:                o.MQTTS,
		MQTTSAddr:            o.MQTTSAddr,
		QUIC:                 o.QUIC,
		QUICAddr:             o.QUICAddr,
		WebSockets:           o.WebSockets,
		WebSocketsAddr:       o.WebSocketsAddr,
		WebSocketsOrigins:    o.WebSocketsOrigins,
		SecureWebSockets:     o.SecureWebSockets,
		SecureWebSocketsAddr: o.SecureWebSocketsAddr,
		ProxyProtocol:        o.ProxyProtocol,
		TrustedProxies:       o.TrustedProxies,
		ConnectTimeout:       o.ConnectTimeout,
		MaxKeepAlive:         o.MaxKeepAlive,
		TLSCertFile:          o.TLSCertFile,
		TLSKeyFile:           o.TLSKeyFile,
		ServerName:           o.ServerName,
		SecretKey:            o.SecretKey,
		TLSClientCAFile:      o.TLSClientCAFile,
		TLSClientCRLFile:     o.TLSClientCRLFile,
		TLSRequireCRL:        o.TLSRequireCRL,
		TLSUsernameFromCert:  o.TLSUsernameFromCert,
		TLSRequireClientCert: o.TLSRequireClientCert,
		AdminAddr:            o.AdminAddr,
		AdminTLS:             o.AdminTLS,
		AdminTLSCertFile:     o.AdminTLSCertFile,
		AdminTLSKeyFile:      o.AdminTLSKeyFile,
	}
}

// statusLimits returns the limits whose use the status reports.
func (o *Options) statusLimits() status.Limits {
	return status.Limits{
		MaxConnections:      o.MaxConnections,
		MaxPendingBytes:     o.MaxPendingBytes,
		MaxQueuedBytesTotal: o.MaxQueuedBytesTotal,
	}
}
