package foxmq

import (
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/login"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/backup/schedule"
	"github.com/foxmq/foxmq/internal/node/liveness"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/server"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// parts translates resolved options for package server. Each setting goes straight into the
// configuration of the part that it concerns.
func (o *Options) parts() server.Config {
	log := logging.Zap(o.Logger)

	return server.Config{
		Log:      log,
		Settings: newSettings(*o, log),

		Identity:  o.identityConfig(),
		Store:     o.storeConfig(),
		Node:      o.nodeConfig(),
		Liveness:  liveness.Config{NodeTimeout: o.NodeTimeout, QuorumTimeout: o.QuorumTimeout},
		Trust:     trustvote.Config{Required: o.RequireTrust},
		Backups:   schedule.Config{Dir: o.BackupDir, Every: o.BackupEvery, Keep: o.BackupKeep},
		History:   history.Settings{Keep: o.KeepStream, Except: o.KeepStreamExcept},
		Listeners: o.listenerConfig(log),
		Guard:     iplimit.Config{MaxConnections: o.MaxConnectionsPerAddress, BanAfter: o.BanAfter, BanTime: o.BanTime},
		Logins:    o.loginConfig(),
		Broker:    o.brokerConfig(),

		Dir:             o.Dir,
		SourcesFile:     o.SourcesFile,
		Limits:          o.Limits,
		MessageExpiry:   o.MessageExpiry,
		Topics:          o.topicSettings(),
		ClusterAddr:     o.ClusterAddr,
		ServerReference: o.ServerReference,
		SameAccess:      o.SameAccess,
		MaxMemory:       o.MaxMemory,
		SyncInterval:    o.SyncInterval,
		AdminFallback:   o.AdminFallback,
		AdminToken:      o.AdminToken,
		AdminTokenFile:  o.AdminTokenFile,

		WrapDisk: o.disk,
	}
}

func (o *Options) topicSettings() topic.Settings {
	return topic.Settings{
		EMQX:         o.EMQXTopics,
		Sparkplug:    o.Sparkplug,
		NoStatistics: o.SysInterval == 0,
		Mosquitto:    o.MosquittoStatistics,
	}
}

func (o *Options) identityConfig() identity.Config {
	return identity.Config{
		DataDir:       o.DataDir,
		SecretKeyFile: o.SecretKeyFile,
		SecretKey:     o.SecretKey,
		Join:          o.Join,
		JoinFile:      o.JoinFile,
	}
}

func (o *Options) storeConfig() store.Config {
	durability := store.Flush
	if o.Durability == "sync" {
		durability = store.Sync
	}
	return store.Config{Durability: durability, MaxBytes: o.MaxDisk, FlushInterval: max(o.Linger, o.SyncInterval)}
}

func (o *Options) nodeConfig() node.Config {
	return node.Config{
		PoolBytes:   o.MaxPendingBytes,
		Linger:      o.Linger,
		NodeTimeout: o.NodeTimeout,
		RiseAfter:   o.levelDelay(),
		Syncs:       o.Durability == "sync",
	}
}

// levelDelay returns how long the cluster waits before it rises to a machine level that all members
// support; 0: it never rises.
func (o *Options) levelDelay() time.Duration {
	if o.HoldLevel {
		return 0
	}
	return o.LevelDelay
}

func (o *Options) loginConfig() login.Config {
	return login.Config{
		RequirePermissions: o.RequirePermissions,
		CertifiesUsers:     o.CertifiesUsers(),
		RefusesUnlisted:    o.UnlistedNames == "refuse",
		AllowAnonymous:     o.AllowAnonymousLogin,
		Silent:             o.SilentConnectErrors,
		SourcesTimeout:     o.ConnectTimeout,
	}
}

func (o *Options) brokerConfig() broker.Fixed {
	return broker.Fixed{
		BindClientIDs:      o.BindClientIDs,
		DropDenied:         o.DeniedPublish == "drop",
		IgnoreDenied:       o.DeniedSubscribe == "ignore",
		StrictText:         o.StrictText,
		EMQXTopics:         o.EMQXTopics,
		Sparkplug:          o.Sparkplug,
		SysInterval:        o.SysInterval,
		ConnectTimeout:     o.ConnectTimeout,
		StallDispatchLocal: o.StallDispatch == "local" || o.StallDispatch == "pass",
		StallDispatchPass:  o.StallDispatch == "pass",

		MosquittoStatistics: o.MosquittoStatistics,
	}
}

func (o *Options) brokerLimits() broker.Limits {
	return broker.Limits{
		MaxConnections:        o.MaxConnections,
		MaxConnectionsPerUser: o.MaxConnectionsPerUser,
		MaxKeepAlive:          o.MaxKeepAlive,
		MaxSessionExpiry:      o.MaxSessionExpiry,
		MaxPacketSize:         o.MaxPacketSize,
		MaxPayloadSize:        o.MaxPayloadSize,
		MaxTopicLength:        o.MaxTopicLength,
		MaxTopicLevels:        o.MaxTopicLevels,
		MaxSubscriptions:      o.MaxSubscriptions,
		MaxSubscriptionBytes:  o.MaxSubscriptionBytes,
		MaxPublishRate:        o.MaxPublishRate,
		MaxPublishBytes:       o.MaxPublishBytes,
		MaxInflight:           o.MaxInflight,
		SendMaximum:           o.MaxInflightOut,
		MaxTopicAliases:       o.MaxTopicAliases,
		MaxQueuedMessages:     o.MaxQueuedMessages,
		MaxQueuedBytes:        o.MaxQueuedBytes,
		MaxQueuedBytesTotal:   o.MaxQueuedBytesTotal,
	}
}

func (o *Options) listenerConfig(log *zap.Logger) listener.Config {
	return listener.Config{
		Log:                  log,
		MQTTAddr:             o.MQTTAddr,
		UnixSocket:           o.UnixSocket,
		ExactAddresses:       o.ExactAddresses,
		Tables:               o.listenerSpecs(),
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
