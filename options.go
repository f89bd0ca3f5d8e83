package foxmq

import (
	"errors"
	"log/slog"
	"net/netip"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/store"
)

// Off is the value that switches off a limit or a timer in Options. Zero cannot do that where it selects the default.
const Off = config.Off

// Options are the settings of a node. The zero value describes a single node that listens on a free loopback port and keeps no data
// after it stops.
//
// Each field with a tag is also a flag of foxmq run, an environment variable and a key of foxmq.toml: --max-inflight,
// FOXMQ_MAX_INFLIGHT and max-inflight. A field that is left zero gets the value of its tag "zero", or else of "default". Load returns
// the Options that foxmq run would use.
type Options struct {
	// Dir is the configuration directory. The files address-book.toml, key_N.pem, users.toml and permissions.toml in it are read again
	// when they change. It need not exist. If Dir is empty, the node uses a temporary directory and removes it when it stops.
	Dir string

	// SourcesFile is a TOML file with the user sources that docs/users.md describes, which are asked after Hooks and users.toml.
	// It need not exist, and is read again when it changes. For foxmq run, and from Load, it is foxmq.toml in Dir.
	SourcesFile string

	// Hooks let the program decide who may connect and what may be published, and observe events.
	Hooks []Hooks

	// Logger gets the log. Without one the node logs nothing.
	Logger *slog.Logger

	// The PEM file with this node's key. Default: the only key_*.pem in this directory, or the only one that is in the address book.
	SecretKeyFile string `flag:"secret-key-file" short:"f" is:"file" like:"foxmq.d/key_0.pem" help:"PEM file with this node's P-256 key (default: the only key_N.pem in CONFIG_DIR)"`

	// This node's key as hex DER, instead of a file. Better given as the variable SECRET_KEY.
	SecretKey string `flag:"secret-key" short:"k" is:"hex" help:"this node's key as DER; better in SECRET_KEY, since others see a command line"`

	// Where MQTT clients connect (TCP).
	MQTTAddr string `flag:"mqtt-addr" short:"L" is:"host:port" default:"0.0.0.0:1883" zero:"127.0.0.1:0" help:"where MQTT clients connect (TCP)"`

	// Where the other nodes connect (UDP). It may differ from the address book's, behind NAT or in a container.
	ClusterAddr string `flag:"cluster-addr" short:"C" is:"host:port" default:"0.0.0.0:19793" zero:"" help:"where the other nodes connect (UDP); need not be the address book's"`

	// Where the node serves health checks, metrics, the API and the pages (HTTP). An address other than loopback needs a token.
	AdminAddr string `flag:"admin-addr" is:"host:port" default:"127.0.0.1:9883" zero:"" help:"for health, metrics, the API and the pages (HTTP); not on loopback, it takes a token"`

	// AdminFallback lets the node take a free port, and log it, if AdminAddr is 127.0.0.1:9883 and that port is in use. Load and foxmq run
	// set it unless a flag, a variable or foxmq.toml names the address.
	AdminFallback bool

	// Use TLS on the admin listener, with the certificate of the MQTT listeners: tls-cert-file, or else the node's own.
	AdminTLS bool `flag:"admin-tls" help:"speak TLS on the admin listener, with the certificate of the MQTT listeners"`

	// A certificate and its key for the admin listener alone, PEM files, which are read again when they change. They turn TLS on.
	AdminTLSCertFile string `flag:"admin-tls-cert-file" is:"file" like:"admin.pem" help:"PEM file with a certificate for the admin listener alone; turns TLS on"`
	AdminTLSKeyFile  string `flag:"admin-tls-key-file" is:"file" like:"admin-key.pem" help:"PEM file with that certificate's key"`

	// A file with the token that requests to the admin listener must carry: one line of 16 to 1,024 characters. Default: the node
	// creates admin-token in its data directory, and requires no token for status, metrics and bans.
	AdminTokenFile string `flag:"admin-token-file" is:"file" like:"/etc/foxmq/admin-token" help:"file with the token that requests to the admin listener must bear"`

	// The token itself, instead of a file. Better given as the variable FOXMQ_ADMIN_TOKEN.
	AdminToken string `flag:"admin-token" is:"token" help:"the token itself; better in FOXMQ_ADMIN_TOKEN, since others see a command line"`

	// Listen for MQTT over TLS, at this TCP address.
	MQTTS     bool   `flag:"mqtts" help:"listen for MQTT over TLS"`
	MQTTSAddr string `flag:"mqtts-addr" is:"host:port" default:"0.0.0.0:8883" help:"where to listen for MQTT over TLS (TCP)"`

	// Listen for MQTT over WebSocket, at this TCP address. Any path is accepted; a client offers the subprotocol "mqtt".
	WebSockets     bool   `flag:"websockets" help:"listen for MQTT over WebSocket"`
	WebSocketsAddr string `flag:"websockets-addr" is:"host:port" default:"0.0.0.0:8080" help:"where to listen for MQTT over WebSocket (TCP); any path"`

	// Listen for MQTT over WebSocket with TLS (wss://), at this TCP address.
	SecureWebSockets     bool   `flag:"secure-websockets" help:"listen for MQTT over WebSocket over TLS"`
	SecureWebSocketsAddr string `flag:"secure-websockets-addr" is:"host:port" default:"0.0.0.0:8443" help:"where to listen for MQTT over WebSocket over TLS (TCP)"`

	// Listen for MQTT over QUIC, at this UDP address. The ALPN protocol is "mqtt", and one stream carries all packets.
	QUIC     bool   `flag:"quic" help:"listen for MQTT over QUIC"`
	QUICAddr string `flag:"quic-addr" is:"host:port" default:"0.0.0.0:14567" help:"where to listen for MQTT over QUIC (UDP)"`

	// A Unix socket for MQTT clients on this machine, open to the user and the group that the node runs as. Default: none.
	UnixSocket string `flag:"unix-socket" is:"path" like:"/run/foxmq/mqtt.sock" help:"path of a Unix socket for MQTT clients"`

	// The web sites whose scripts may connect through WebSockets, separated by commas. Default: all. Clients other than browsers name
	// no site, and are always accepted.
	WebSocketsOrigins []string `flag:"websockets-origins" is:"sites" like:"https://example.org,https://example.net" help:"web sites whose scripts may connect, such as https://example.org,https://example.net (default: all)"`

	// Expect the PROXY protocol, version 1 or 2, at the head of every MQTT and MQTTS connection.
	ProxyProtocol bool `flag:"proxy-protocol" help:"expect the PROXY protocol, version 1 or 2, from every MQTT and MQTTS client"`

	// The networks of the proxies, separated by commas. X-Forwarded-For and the PROXY protocol are trusted only from these. If the
	// list is empty, the PROXY protocol is trusted from any address.
	TrustedProxies []netip.Prefix `flag:"trusted-proxies" is:"networks" like:"192.0.2.0/24,2001:db8::1" help:"networks, such as 192.0.2.0/24,2001:db8::1, whose PROXY protocol and X-Forwarded-For are believed"`

	// The certificate for TLS and its key, PEM files, which are read again when they change. Default: the node creates a certificate.
	// Clients trust it with key_N.crt, phones with authority_N.crt.
	TLSCertFile string `flag:"tls-cert-file" is:"file" like:"cert.pem" help:"PEM file with the certificate (default: self-signed, in key_N.crt)"`
	TLSKeyFile  string `flag:"tls-key-file" is:"file" like:"cert-key.pem" help:"PEM file with the certificate's key (default: the node's key)"`

	// The name in the node's own certificate, beside localhost and the addresses that are listened on.
	ServerName string `flag:"server-name" is:"name" default:"foxmq.local" help:"name in the self-signed certificate"`

	// A PEM file with the authorities whose client certificates are accepted. Default: clients are not asked for a certificate.
	// WebSocket clients are never asked: browsers have no such certificate, and some would close the connection.
	TLSClientCAFile string `flag:"tls-client-ca-file" is:"file" like:"clients.pem" help:"PEM file with the authorities whose certificates clients may show (not those of WebSockets)"`

	// Take the common name of a client's certificate as its user name. The client needs no password then.
	TLSUsernameFromCert bool `flag:"tls-username-from-cert" help:"take the common name of a client's certificate as its user name; it needs no password then"`

	// Accept clients that give no user name.
	AllowAnonymousLogin bool `flag:"allow-anonymous-login" help:"let clients in that give no user name"`

	// Refuse a client whose id belongs to another user's session, connected or not, so that it can neither take that session over
	// nor end it. Set it on all nodes. It has an effect from machine level 7 on.
	BindClientIDs bool `flag:"bind-client-ids" help:"refuse a client whose id belongs to another user's session"`

	// Close a refused connection without telling the client why.
	SilentConnectErrors bool `flag:"silent-connect-errors" help:"close a refused connection without saying why"`

	// The format of the log: full, compact, pretty or json. The variable is FOXMQ_LOG_FORMAT, since FOXMQ_LOG and RUST_LOG
	// are the level: off, error, warn, info, debug, trace, or a list such as info,foxmq::gossip=debug.
	LogFormat string `flag:"log" short:"l" is:"format" default:"full" of:"full,compact,pretty,json" help:"full, compact, pretty or json; the level is FOXMQ_LOG or RUST_LOG"`

	// The directory for this node's log and state. Default: data/<node> in this directory.
	DataDir string `flag:"data-dir" is:"directory" like:"foxmq.d/data/0" help:"directory for this node's log and state (default: CONFIG_DIR/data/<node>)"`

	// When an event counts as written. Before that it is neither sent to other nodes nor acknowledged. "flush": when the operating
	// system has it. A killed process loses nothing; if all machines lose power at once, 100 ms are lost. "sync": when it is on the
	// disk. Nothing is lost even then, but the node waits for the disk.
	Durability string `flag:"durability" is:"when" default:"flush" of:"flush,sync" help:"an event counts: flush, once written, and synced every 100 ms; or sync, once synced to the disk"`

	// How long another node may be unreachable or behind before this one votes to end that node's client connections. When enough
	// nodes vote so, the clients' wills are published and their work goes to other clients. A node that is itself behind for so long
	// closes its clients. 0: it does neither, and the wills are published when that node starts again.
	NodeTimeout time.Duration `flag:"node-timeout" default:"10s" from:"0" to:"1h" help:"how long another node may be away or behind before this one votes to end its clients' connections; 0: it never does"`

	// How long this node may be without a quorum until it closes its clients and refuses new ones, so that they look for a node
	// that has one. 0: it keeps them, and their messages wait.
	QuorumTimeout time.Duration `flag:"quorum-timeout" from:"0" to:"1h" help:"how long this node may be without a quorum before it closes its clients and refuses new ones; 0: it keeps them"`

	// Keep the cluster at its machine level, so that each node can be downgraded to the previous release.
	HoldLevel bool `flag:"hold-level" help:"keep the cluster at its machine level, so that the way back to an older program stays open"`

	// How long after the last node was upgraded the cluster rises to the new machine level. Until then, each node can be downgraded.
	LevelDelay time.Duration `flag:"level-delay" default:"5m" from:"1s" to:"30d" help:"time after the last node was upgraded until the cluster rises to the new machine level"`

	// What happens to messages while there is no quorum. "hold": they wait until they are ordered. "local": this node's own clients
	// also get them at once, unordered and at QoS 0.
	StallDispatch string `flag:"stall-dispatch" is:"what" default:"hold" of:"hold,local" help:"becomes of messages without a quorum: hold, or local, which hands them to this node's clients unordered"`

	// How much of the ordered stream this node keeps for subscribers to read back, and for receipts: a time, a size, or both (the first one
	// reached applies). "off" deletes what is kept. Default: the last value used, or else off.
	KeepStream string `flag:"keep-stream" is:"time,size" like:"24h,10GiB" help:"how much of the ordered stream is kept to be read back, such as 24h, 10GiB, 24h,10GiB or off"`

	// Topics whose payloads are left out of the kept stream. Give all nodes the same filters.
	KeepStreamExcept []string `flag:"keep-stream-except" is:"filters" like:"camera/#,private/#" help:"topics that are left out of it, between commas"`

	// How often the node publishes its statistics on the topics below $SYS. 0: never.
	SysInterval time.Duration `flag:"sys-interval" default:"10s" from:"0" to:"1h" help:"time between two messages of each $SYS topic; 0: none"`

	// The address by which MQTT 5 clients reach this node. Nodes that have one send clients to each other while they are near their
	// limits, or are drained. Default: none.
	ServerReference string `flag:"server-reference" is:"server" like:"node0.example.org:1883" help:"address by which MQTT 5 clients reach this node; nodes that have one send clients to each other when full or drained"`

	// The limit on open connections, including those that have not sent CONNECT. If the system's limit on open files (ulimit -n) allows
	// fewer, the node logs that.
	MaxConnections int `flag:"max-connections" live:"new" default:"100000" from:"1" to:"1073741824" help:"open connections; no more than the system lets the process open files"`

	// The limit on open connections from one address; 0: no limit. IPv6 addresses count as one if their first 64 bits are the same. Note
	// that many clients may come from one address, behind a router or a proxy.
	MaxConnectionsPerAddress int `flag:"max-connections-per-address" from:"0" to:"1073741824" help:"open connections from one IPv4 address or one /64 of IPv6; 0: no bound"`

	// How many clients one user may have connected to this node; 0: no limit. A user's limit in users.toml overrides this.
	MaxConnectionsPerUser int `flag:"max-connections-per-user" live:"new" from:"0" to:"1073741824" help:"clients that one user may have connected; 0: no bound, but for what users.toml says"`

	// After how many offences within a minute this node blocks an address (an IPv6 /64 counts as one), and for how long. Offences are
	// malformed packets, other protocols, wrong passwords, and connections without CONNECT. 0: never.
	BanAfter int           `flag:"ban-after" from:"0" to:"1073741824" help:"malformed packets, wrong passwords and the like within a minute for which an address is kept out; 0: never"`
	BanTime  time.Duration `flag:"ban-time" default:"10m" from:"1s" to:"365d" help:"for how long that holds"`

	// How long a client has to connect, and how long a publish may wait while buffers are full. Seconds, or with a unit: 10s, 1m30s.
	ConnectTimeout time.Duration `flag:"connect-timeout" default:"10s" from:"1s" to:"1h" help:"time a client has to connect, and a publish to find room"`

	// The longest keep alive of MQTT 5 clients. Clients that ask for no keep alive get this one too. 0: no limit.
	MaxKeepAlive time.Duration `flag:"max-keep-alive" live:"new" default:"1h" from:"0" to:"65535s" help:"longest keep alive of MQTT 5 clients, also for those that ask for none; 0: no cap"`

	// The longest time that a session outlives its connection. Seconds, or with a unit, d for days.
	MaxSessionExpiry time.Duration `flag:"max-session-expiry" live:"new" default:"7d" from:"0" to:"4294967295s" help:"longest time that a session outlives its connection"`

	// The longest MQTT packet: topic and properties count, so the default lets a payload of 8 MiB pass. Bytes, or with a
	// unit: KiB, MiB.
	MaxPacketSize int `flag:"max-packet-size" live:"new" is:"bytes" default:"8320KiB" from:"1KiB" to:"16MiB" help:"longest MQTT packet, topic and properties included"`

	// The longest topic name or filter in bytes, and how many levels it may have. Filters have at most 200 in any case.
	MaxTopicLength int `flag:"max-topic-length" live:"all" default:"65535" from:"1" to:"65535" help:"bytes of a topic name or filter"`
	MaxTopicLevels int `flag:"max-topic-levels" live:"all" default:"65536" from:"1" to:"65536" help:"levels of a topic name or filter; a filter has at most 200 in any case"`

	// How many subscriptions a client may have if its session ends with its connection. A persistent session may have 10,000.
	MaxSubscriptions int `flag:"max-subscriptions" live:"all" default:"10000" from:"1" to:"1073741824" help:"subscriptions of a client whose session ends with its connection"`

	// The memory for the subscriptions of all sessions that are not persistent, about 1 KiB each. One user may take 7/8 of it.
	MaxSubscriptionBytes int `flag:"max-subscription-bytes" live:"all" is:"bytes" default:"2000MiB" from:"1KiB" to:"1024GiB" help:"memory for the subscriptions of all such clients, about 1KiB each"`

	// How many messages a second a client may publish, and how many bytes of topic, properties and payload. The node reads more slowly from
	// a client that publishes more, and closes it if that lasts for a minute. 0: no limit.
	MaxPublishRate  int `flag:"max-publish-rate" live:"all" from:"0" to:"1073741824" help:"messages a second that a client may publish; 0: no bound; beyond it the client has to wait"`
	MaxPublishBytes int `flag:"max-publish-bytes" live:"all" is:"bytes" from:"0" to:"1024GiB" help:"the same in bytes a second, of topic, properties and payload"`

	// How many unacknowledged publishes at QoS 1 and 2 one client may have. The node sends this as its Receive Maximum.
	MaxInflight int `flag:"max-inflight" live:"new" default:"1024" from:"1" to:"65535" help:"unacknowledged publishes of one client (Receive Maximum)"`

	// Topic aliases of one client in each direction. An alias is a number that replaces a topic in a PUBLISH.
	MaxTopicAliases int `flag:"max-topic-aliases" live:"new" default:"32" from:"1" to:"65535" help:"topic aliases of one client in each direction"`

	// How many messages and bytes may be queued for one client. A full queue drops messages at QoS 0 and ends the
	// connection at QoS 1 and 2.
	MaxQueuedMessages int `flag:"max-queued-messages" live:"new" default:"65536" from:"1" to:"1073741824" help:"messages that wait for one client to read them"`
	MaxQueuedBytes    int `flag:"max-queued-bytes" live:"new" is:"bytes" default:"64MiB" from:"1KiB" to:"1024GiB" help:"the same in bytes; a full queue drops QoS 0 and ends the connection at QoS 1 and 2"`

	// The bytes queued for all clients together; a message for several clients counts once. Near the limit, messages are only added for
	// users with little queued, and to queues within their fair share or 64 KiB.
	MaxQueuedBytesTotal int `flag:"max-queued-bytes-total" is:"bytes" default:"1GiB" from:"1KiB" to:"1024GiB" help:"bytes that wait for all clients together; near that only queues with a fair share or less have room"`

	// How many bytes of this node's clients' messages may wait to be ordered. Each message counts as 256 bytes more than its size. At the
	// limit, publishers have to wait.
	MaxPendingBytes int `flag:"max-pending-bytes" is:"bytes" default:"32MiB" from:"1KiB" to:"1024GiB" help:"bytes of messages that wait to be ordered, each counting 256 more; clients are made to wait at this limit"`

	disk func(*store.Store) node.Disk // wraps the store in a benchmark; nil otherwise
}

// messageOverhead is the most bytes that a queued or pending message counts beyond its own size.
const messageOverhead = 320

// Validate returns an error if the options are invalid. New makes the same checks.
func (o *Options) Validate() error {
	resolved := *o
	return resolved.resolve()
}

// resolve replaces zero values by their defaults, and checks all values.
func (o *Options) resolve() error {
	if err := config.Resolve(o); err != nil {
		return err
	}
	o.AdminFallback = o.AdminFallback && o.AdminAddr == admin.DefaultAddr // a program may have chosen another after Load
	return o.checkConsistency()
}

// checkConsistency checks the rules that involve several fields, or that a tag cannot express.
func (o *Options) checkConsistency() error {
	longest := o.MaxPacketSize + messageOverhead
	switch {
	case o.SecretKey != "" && o.SecretKeyFile != "":
		return errors.New("both secret-key and secret-key-file are set")
	case o.NodeTimeout > 0 && o.NodeTimeout < time.Second:
		return errors.New("node-timeout is less than 1s and not 0")
	case o.QuorumTimeout > 0 && o.QuorumTimeout < time.Second:
		return errors.New("quorum-timeout is less than 1s and not 0")
	case (o.TLSCertFile == "") != (o.TLSKeyFile == ""):
		return errors.New("tls-cert-file and tls-key-file go together")
	case (o.AdminTLSCertFile == "") != (o.AdminTLSKeyFile == ""):
		return errors.New("admin-tls-cert-file and admin-tls-key-file go together")
	case o.TLSUsernameFromCert && o.TLSClientCAFile == "":
		return errors.New("tls-username-from-cert needs tls-client-ca-file")
	case o.MaxQueuedBytes < longest:
		return errors.New("max-queued-bytes is less than max-packet-size and 320 bytes")
	case o.MaxQueuedBytesTotal < longest:
		return errors.New("max-queued-bytes-total is less than max-packet-size and 320 bytes")
	case o.MaxPendingBytes < longest:
		return errors.New("max-pending-bytes is less than max-packet-size and 320 bytes")
	}
	return nil
}
