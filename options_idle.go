package foxmq

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node/capacity"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// A setting or a file is idle if it is accepted, but has no effect or not the one that it suggests.
// That is never an error, since earlier releases start with it.

// warnOfIdle logs all that is idle in resolved options and their directory, for Check and for the start
// of a node alike. The identity is nil if it is unknown.
func (o *Options) warnOfIdle(id *identity.Identity, asked limit.Values, log *zap.Logger) {
	node := o.configuration(id)
	if !node.IsKnown() {
		return // that error comes first
	}

	logWarnings(log, slices.Concat(
		node.LiteralPaths(),
		node.IdleSettings(),
		node.IdleLimits(),
		o.idleValues(id),
		o.idleLimits(),
		o.idleClusterLimits(id, asked),
		o.idleFiles(id),
	))
}

func logWarnings(log *zap.Logger, errs []error) {
	for _, err := range errs {
		log.Warn(err.Error(), zap.String("hint", hint.Of(err)))
	}
}

func (o *Options) configuration(id *identity.Identity) config.Node {
	return config.Node{
		Settings:     o,
		Dir:          o.Dir,
		SettingsFile: o.SourcesFile,
		Follower:     id != nil && id.Follower,
		InUse:        o.settingsOfListeners(),
	}
}

// findings collects errors with hints.
type findings []error

func (f *findings) addIf(found bool, text, remedy string) {
	if found {
		*f = append(*f, hint.With(errors.New(text), "%s", remedy))
	}
}

// usualSync is the time between two syncs of the log, unless a setting asks for more.
const usualSync = 100 * time.Millisecond

// idleValues finds the settings that are idle for a reason that no tag can express.
func (o *Options) idleValues(id *identity.Identity) (f findings) {
	f.addIf(o.KeepStream == "0", "keep-stream is 0, so this node deletes its history and keeps none",
		"give a time or a size, such as 24h,10GiB; or off, if that is meant")
	f.addIf(o.KeepStream == "off" && len(o.KeepStreamExcept) > 0,
		"this node ignores --keep-stream-except, since keep-stream is off",
		"give keep-stream a time or a size, or remove --keep-stream-except")

	f.addIf(o.SyncInterval > 0 && o.Durability == "sync",
		"sync-interval delays no sync of this node's messages, since durability is sync",
		"remove sync-interval, or set durability to flush")
	shortest := max(usualSync, o.Linger)
	f.addIf(o.SyncInterval > 0 && o.SyncInterval < shortest && o.Durability != "sync",
		fmt.Sprintf("sync-interval is less than %v, the shortest time between this node's syncs", shortest),
		"remove sync-interval; to lose less at a power loss, set durability to sync")

	f.addIf(o.ProxyProtocol && len(o.TrustedProxies) == 0,
		"no trusted proxies are named, so the PROXY protocol is believed from anybody",
		"name the proxies' networks in trusted-proxies")

	ownAdminCertificate := o.AdminTLS && o.AdminTLSCertFile != "" && o.AdminAddr != ""
	servesMQTT := o.MQTTS || o.SecureWebSockets || o.QUIC || o.settingsOfListeners() != nil
	f.addIf(ownAdminCertificate && o.TLSCertFile != "" && !servesMQTT,
		"this node ignores --tls-cert-file: only the admin listener has TLS, with admin-tls-cert-file",
		"set --mqtts, --secure-websockets or --quic, or remove --tls-cert-file and --tls-key-file")

	f.addIf(id != nil && id.Alone && o.SecretKey+o.SecretKeyFile != "",
		"this node ignores --secret-key and --secret-key-file: it runs alone, with a key of its own",
		"remove the setting, or restore "+filepath.Join(o.Dir, config.AddressBookFile))
	return f
}

const (
	highestPacketSize = 16 << 20
	leastHeader       = 5 // of a PUBLISH: its type, two lengths and a topic

	// The least that a queued message and a subscription count towards the limits in bytes.
	leastQueued       = 128
	leastSubscription = 2 * limit.LevelOverhead
)

// idleLimits finds the limits of this node that allow nothing, or that another one makes unreachable.
// A default is never idle: whoever lowers one limit need not lower the others.
func (o *Options) idleLimits() (f findings) {
	f.addIf(o.MaxSessionExpiry < time.Second,
		"max-session-expiry is 0, so each session and its messages end when the client disconnects",
		"0 does not mean no limit here; 4294967295 keeps sessions for ever")

	usual := defaultOptions()
	within := func(name string, value, usual int, outer string, room int) {
		f.addIf(value != usual && value > room,
			name+" cannot be reached, since "+outer+" allows less", "raise "+outer+" too, or lower "+name)
	}

	if o.MaxPacketSize < highestPacketSize { // otherwise there is nothing to raise
		within("max-payload-size", o.MaxPayloadSize, 0, "max-packet-size", o.MaxPacketSize-leastHeader)
	}
	within("max-topic-length", o.MaxTopicLength, usual.MaxTopicLength, "max-packet-size", o.MaxPacketSize)
	within("max-topic-levels", o.MaxTopicLevels, usual.MaxTopicLevels, "max-topic-length", o.MaxTopicLength+1)
	within("max-connections-per-address", o.MaxConnectionsPerAddress, 0, "max-connections", o.MaxConnections)
	within("max-connections-per-user", o.MaxConnectionsPerUser, 0, "max-connections", o.MaxConnections)
	within("max-subscriptions", o.MaxSubscriptions, usual.MaxSubscriptions,
		"max-subscription-bytes", o.MaxSubscriptionBytes/leastSubscription)
	within("max-queued-bytes", o.MaxQueuedBytes, usual.MaxQueuedBytes, "max-queued-bytes-total", o.MaxQueuedBytesTotal)

	// Whoever has set both has chosen to limit by bytes.
	if o.MaxQueuedBytes == usual.MaxQueuedBytes {
		within("max-queued-messages", o.MaxQueuedMessages, usual.MaxQueuedMessages,
			"max-queued-bytes", o.MaxQueuedBytes/leastQueued)
	}
	if o.MaxPublishBytes > 0 {
		within("max-publish-rate", o.MaxPublishRate, 0, "max-publish-bytes", o.MaxPublishBytes)
	}

	_, size, _ := config.ParseRetention(o.KeepStream) // Validate reports any error
	f.addIf(o.MaxDisk > 0 && size > o.MaxDisk, "the size in keep-stream cannot be reached, since max-disk allows less",
		"raise max-disk too, or lower keep-stream")
	return f
}

// idleClusterLimits is idleLimits for the limits that a member asks for. A follower knows them only
// while it runs.
func (o *Options) idleClusterLimits(id *identity.Identity, asked limit.Values) (f findings) {
	if id != nil && id.Follower {
		return nil
	}

	usual := defaultOptions()
	connections := cmp.Or(asked[limit.Connections], limit.Defaults.Get(limit.Connections))
	f.addIf(o.MaxConnections != usual.MaxConnections && int64(o.MaxConnections) > connections,
		fmt.Sprintf("max-connections cannot be reached, since the cluster's limit connections is %d", connections),
		"raise connections in [limits] on all members, or lower max-connections")

	// Mosquitto has one limit for connected and offline clients, under these names.
	onlyConnected := func(name string, value, usual int, offline limit.Limit, format func(int64) string) {
		kept := cmp.Or(asked[offline], limit.Defaults.Get(offline))
		possible := min(int64(value), offline.Info().Ceiling)
		f.addIf(value != usual && possible > kept,
			fmt.Sprintf("%s is only for connected clients; an offline client still keeps %s", name, format(kept)),
			fmt.Sprintf("raise %v in [limits] of %s to %s, on all members",
				offline, config.SettingsFile, format(possible)))
	}
	onlyConnected("max-queued-messages", o.MaxQueuedMessages, usual.MaxQueuedMessages,
		limit.SessionWaiting, func(count int64) string { return strconv.FormatInt(count, 10) })
	onlyConnected("max-queued-bytes", o.MaxQueuedBytes, usual.MaxQueuedBytes,
		limit.SessionWaitingBytes, config.FormatSize)

	return append(f, capacity.Unreachable(asked)...)
}

// idleFiles finds the files in the configuration directory that this node does not read.
func (o *Options) idleFiles(id *identity.Identity) (f findings) {
	node := o.configuration(id)
	if o.Dir == "" || !node.IsKnown() {
		return nil
	}
	path := func(name string) string { return filepath.Join(o.Dir, name) }
	ignores := func(name string, ignored bool, why, remedy string) {
		f.addIf(ignored && files.Exists(path(name)), path(name)+": "+why, remedy)
	}

	// Followers may share the members' directory, which has an address book.
	ownDir := id != nil && id.Follower && !files.Exists(path(config.AddressBookFile))
	ignores(config.TrustFile, ownDir, "a follower ignores this file", "give it to the members, which vote on it")

	ignores(config.SettingsFile, !isSameFile(o.SourcesFile, path(config.SettingsFile)),
		"this node does not read this file", "get the Options from foxmq.Load, or remove the file")
	ignores(config.TokensFile, o.AdminAddr == "",
		"this node ignores this file without an admin listener", "set admin-addr, or remove the file")
	ignores("admin-token", o.AdminAddr != "" && o.AdminToken == "" && o.AdminTokenFile == "",
		"this node does not read this file, and makes a token of its own", "name it in admin-token-file, or remove it")
	ignores("join-token", id != nil && id.Alone,
		"this node does not read this file, and joins no cluster", "name it in join-file, or remove it")

	return append(f, node.StrayFiles()...)
}

func isSameFile(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

// warnOfBuffers warns of the buffers that the operator has set too high for the node's memory. Their
// defaults are fitted to it by settings.updateBroker.
func (o *Options) warnOfBuffers(limit memory.Limit, log *zap.Logger) {
	defaults := defaultOptions()
	least := leastBuffer(o.MaxPacketSize)
	check := func(name string, value, usual int) {
		if value != usual && value > limit.Fit(value, 4, least) {
			log.Warn(name+" is more than a quarter of the node's memory, which may run out",
				zap.Int64("memory", limit.Bytes), zap.String("hint", "leave it unset, and it is fitted to the memory"))
		}
	}
	check("max-queued-bytes-total", o.MaxQueuedBytesTotal, defaults.MaxQueuedBytesTotal)
	check("max-pending-bytes", o.MaxPendingBytes, defaults.MaxPendingBytes)
}
