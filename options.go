package foxmq

import (
	"errors"
	"log/slog"
	"net/netip"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/broker/expiry"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/capacity"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// Off switches off a limit or a timer in Options. Use it where a setting's description says 0,
// since a zero field selects the default.
const Off = config.Off

// Options are the settings of a node. The zero value describes a single node that listens on a free
// loopback port and keeps no data after it stops.
//
// Each field with a struct tag is also a flag of foxmq run, an environment variable and a key of
// foxmq.toml, such as --max-inflight, FOXMQ_MAX_INFLIGHT and max-inflight. A field that is left
// zero gets the value of its tag "zero" or, without that tag, of its tag "default". Load returns
// the Options that foxmq run would use.
type Options struct {
	// Dir is the configuration directory. The files address-book.toml, key_N.pem, users.toml and
	// permissions.toml in it are read again when they change. It need not exist. If Dir is empty,
	// the node uses a temporary directory and removes it when it stops.
	Dir string

	// SourcesFile is a TOML file that configures external user sources (docs/users.md). They are
	// consulted after Hooks and users.toml. The file need not exist, and is read again when it
	// changes. The same holds for its table [limits] and its key message-expiry. Load and foxmq run use
	// foxmq.toml in Dir.
	SourcesFile string

	// Hooks let the program decide who may connect and what may be published, and observe events.
	Hooks []Hooks

	// Logger receives the node's log. If it is nil, the node logs nothing.
	Logger *slog.Logger

	// Listeners are opened in addition to those that the settings below define. Load and foxmq run
	// read them from the tables [[listener]] of foxmq.toml.
	Listeners []Listener `tables:"listener"`

	// The PEM file with this node's private key. Default: the only key_*.pem in the configuration
	// directory or, if there are several, the only one whose key is in the address book.
	SecretKeyFile string `flag:"secret-key-file" short:"f" group:"Node" is:"file" like:"foxmq.d/key_0.pem" help:"PEM file with this node's P-256 key (default: the only key_N.pem in CONFIG_DIR)"`

	// This node's private key as hex-encoded DER, instead of a file. Prefer the variable
	// SECRET_KEY: other users can see a command line.
	SecretKey string `flag:"secret-key" short:"k" group:"Node" is:"hex" help:"this node's private key as hex DER; prefer the variable SECRET_KEY, since other users can see a command line"`

	// The TCP address on which the node listens for MQTT clients without TLS, or "off".
	MQTTAddr string `flag:"mqtt-addr" short:"L" group:"Listeners" is:"host:port" or:"off" default:"0.0.0.0:1883" zero:"127.0.0.1:0" help:"TCP address to listen on for MQTT clients, or off"`

	// The UDP address on which the node listens for other nodes. Behind NAT or in a container it
	// may differ from the address book's.
	ClusterAddr string `flag:"cluster-addr" short:"C" group:"Cluster" is:"host:port" default:"0.0.0.0:19793" zero:"" only:"member" help:"UDP address to listen on for other nodes; may differ from the one in the address book"`

	// The HTTP address for health checks, metrics, the admin API and the web pages. Unless it is a
	// loopback address, set an admin token.
	AdminAddr string `flag:"admin-addr" group:"Admin listener" is:"host:port" default:"127.0.0.1:9883" zero:"" help:"HTTP address for health checks, metrics, the API and the web pages; needs an admin token unless it is loopback"`

	// AdminFallback lets the node take a free port, and log it, if AdminAddr is 127.0.0.1:9883 and
	// that port is in use. Load and foxmq run set it unless a flag, a variable or foxmq.toml names
	// the address.
	AdminFallback bool

	// Use TLS on the admin listener, with the certificate of the MQTT listeners: tls-cert-file, or
	// else the one that the node creates.
	AdminTLS bool `flag:"admin-tls" group:"Admin listener" needs:"admin-addr" help:"use TLS on the admin listener, with the certificate of the MQTT listeners"`

	// PEM files with a separate certificate and key for the admin listener. Setting them turns TLS
	// on. They are read again on change.
	AdminTLSCertFile string `flag:"admin-tls-cert-file" group:"Admin listener" is:"file" like:"admin.pem" needs:"admin-addr" help:"PEM file with a separate certificate for the admin listener; turns TLS on"`
	AdminTLSKeyFile  string `flag:"admin-tls-key-file" group:"Admin listener" is:"file" like:"admin-key.pem" needs:"admin-addr" help:"PEM file with the key for --admin-tls-cert-file"`

	// A file with the token that requests to the admin listener must carry: one line of 16 to 1,024
	// characters. Default: the node writes a new token to the file admin-token in its data
	// directory, and requires no token for status, metrics and bans.
	AdminTokenFile string `flag:"admin-token-file" group:"Admin listener" is:"file" like:"/etc/foxmq/admin-token" needs:"admin-addr" help:"file with the token that requests to the admin listener must carry"`

	// The admin token itself, instead of a file. Prefer the variable FOXMQ_ADMIN_TOKEN: other users
	// can see a command line.
	AdminToken string `flag:"admin-token" group:"Admin listener" is:"token" needs:"admin-addr" help:"the admin token itself; prefer the variable FOXMQ_ADMIN_TOKEN, since other users can see a command line"`

	// Whether to listen for MQTT over TLS, and on which TCP address.
	MQTTS     bool   `flag:"mqtts" group:"Listeners" help:"listen for MQTT over TLS"`
	MQTTSAddr string `flag:"mqtts-addr" group:"Listeners" is:"host:port" default:"0.0.0.0:8883" needs:"mqtts" help:"where to listen for MQTT over TLS (TCP)"`

	// Whether to listen for MQTT over WebSocket, and on which TCP address. Any URL path works.
	// Clients use the subprotocol "mqtt".
	WebSockets     bool   `flag:"websockets" group:"Listeners" help:"listen for MQTT over WebSocket"`
	WebSocketsAddr string `flag:"websockets-addr" group:"Listeners" is:"host:port" default:"0.0.0.0:8080" needs:"websockets" help:"where to listen for MQTT over WebSocket (TCP); any URL path is accepted"`

	// Whether to listen for MQTT over WebSocket with TLS (wss://), and on which TCP address.
	SecureWebSockets     bool   `flag:"secure-websockets" group:"Listeners" help:"listen for MQTT over WebSocket over TLS"`
	SecureWebSocketsAddr string `flag:"secure-websockets-addr" group:"Listeners" is:"host:port" default:"0.0.0.0:8443" needs:"secure-websockets" help:"where to listen for MQTT over WebSocket over TLS (TCP)"`

	// Whether to listen for MQTT over QUIC, and on which UDP address.
	QUIC     bool   `flag:"quic" group:"Listeners" help:"listen for MQTT over QUIC"`
	QUICAddr string `flag:"quic-addr" group:"Listeners" is:"host:port" default:"0.0.0.0:14567" needs:"quic" help:"where to listen for MQTT over QUIC (UDP)"`

	// A Unix socket for MQTT clients on this machine. Only the user and the group that the node
	// runs as can use it.
	UnixSocket string `flag:"unix-socket" group:"Listeners" is:"path" like:"/run/foxmq/mqtt.sock" help:"path of a Unix socket for MQTT clients"`

	// Bind the addresses above as those of [[listener]] tables: 0.0.0.0 means only IPv4, [::] only
	// IPv6, and a name all its addresses. Default: the first two mean both, and a name one address.
	ExactAddresses bool `flag:"exact-addresses" group:"Listeners" help:"MQTT listeners bind 0.0.0.0 only for IPv4, [::] only for IPv6, and a name on all its addresses"`

	// The origins (websites) whose scripts may connect over WebSocket, separated by commas.
	// Default: all. Paho for Python sends the address that it dials, which must be listed too.
	WebSocketsOrigins []string `flag:"websockets-origins" group:"Listeners" is:"origins" like:"https://example.org,https://example.net" needs:"websockets,secure-websockets" help:"websites whose scripts may connect, such as https://example.org,https://example.net (default: all)"`

	// Expect a PROXY protocol header, version 1 or 2, at the start of every MQTT and
	// MQTTS connection.
	ProxyProtocol bool `flag:"proxy-protocol" group:"Listeners" needs:"mqtt-addr,mqtts" help:"expect the PROXY protocol, version 1 or 2, from every MQTT and MQTTS client"`

	// The networks of the proxies, separated by commas. X-Forwarded-For and the PROXY
	// protocol are trusted only from these. If the list is empty, the PROXY protocol is
	// trusted from any address.
	TrustedProxies []netip.Prefix `flag:"trusted-proxies" group:"Listeners" is:"networks" like:"192.0.2.0/24,2001:db8::1" needs:"proxy-protocol,websockets,secure-websockets" help:"networks, such as 192.0.2.0/24,2001:db8::1, whose PROXY protocol and X-Forwarded-For headers are trusted"`

	// PEM files with the TLS certificate and its key. They are read again when they change.
	// Default: the node creates a certificate. To trust it, give programs the file key_N.crt, and
	// phones authority_N.crt.
	TLSCertFile string `flag:"tls-cert-file" group:"TLS" is:"file" like:"cert.pem" needs:"mqtts,secure-websockets,quic,admin-tls" help:"PEM file with the certificate (default: generated; clients trust key_N.crt)"`
	TLSKeyFile  string `flag:"tls-key-file" group:"TLS" is:"file" like:"cert-key.pem" needs:"mqtts,secure-websockets,quic,admin-tls" help:"PEM file with the certificate's key (default: the node's key)"`

	// The host name in the certificate that the node creates. The certificate also names localhost
	// and the listening addresses.
	ServerName string `flag:"server-name" group:"TLS" is:"name" default:"foxmq.local" needs:"mqtts,secure-websockets,quic,admin-tls" unless:"tls-cert-file" help:"host name in the generated certificate"`

	// A PEM file with the authorities whose client certificates are accepted. Default: clients are
	// not asked for a certificate. Clients of secure-websockets are never asked.
	TLSClientCAFile string `flag:"tls-client-ca-file" group:"TLS" is:"file" like:"clients.pem" needs:"mqtts,quic" help:"PEM file with the authorities whose client certificates are accepted; not used for WebSocket clients"`

	// A file with revocation lists (CRL) of these authorities: any number in PEM form, or one in
	// DER. It is read again when it changes, and connections whose certificate is revoked are
	// then closed.
	TLSClientCRLFile string `flag:"tls-client-crl-file" group:"TLS" is:"file" like:"clients.crl" needs:"mqtts,quic" help:"file with revocation lists (CRL) for client certificates, in PEM or DER form"`

	// Refuse a client if the authority that has signed its certificate has no revocation list, or
	// only an expired one. Clients that are connected stay.
	TLSRequireCRL bool `flag:"tls-require-crl" group:"TLS" needs:"mqtts,quic" help:"refuse the clients of an authority whose revocation list is missing or expired"`

	// Use the common name of a client's certificate as its user name. Such a client needs
	// no password.
	TLSUsernameFromCert bool `flag:"tls-username-from-cert" group:"TLS" needs:"mqtts,quic" help:"use the common name of a client's certificate as its user name; such a client needs no password"`

	// Refuse clients without a certificate on the TLS and QUIC listeners. A client must still log in,
	// unless tls-username-from-cert is set.
	TLSRequireClientCert bool `flag:"tls-require-client-cert" group:"TLS" needs:"mqtts,quic" help:"refuse clients without a certificate on the TLS and QUIC listeners"`

	// Accept clients that give no user name.
	AllowAnonymousLogin bool `flag:"allow-anonymous-login" group:"Access" help:"accept clients that give no user name"`

	// Refuse a client whose client id belongs to another user's session, connected or not, so that
	// it can neither take over nor end that session. Set this on all nodes.
	BindClientIDs bool `flag:"bind-client-ids" group:"Access" help:"refuse a client whose id belongs to another user's session"`

	// Set this on all nodes. A follower then admits no clients while its permissions, access rules,
	// settings for anonymous login, client ids and client certificates, or this setting, differ from
	// the members'. A running follower has ten minutes to get the new files, and keeps its clients.
	SameAccess bool `flag:"same-access" group:"Access" help:"make followers refuse clients while their access rules differ from the members'"`

	// Until the members have agreed on a trust.toml, the node is not ready and admits no client,
	// embedded ones included. A member still votes. In a running cluster, vote first and set this
	// afterwards, or a rolling restart would stall.
	RequireTrust bool `flag:"require-trust" group:"Access" help:"admit no client until the members have agreed on a trust.toml"`

	// Refuse to start if permissions.toml is missing or has no rules, which would allow everything.
	// A running node keeps its last rules. To allow everything, write default = "allow" in the file.
	RequirePermissions bool `flag:"require-permissions" group:"Access" help:"refuse to start if permissions.toml is missing or empty"`

	// With "refuse", a login by certificate or trusted network needs its name in users.toml,
	// permissions.toml, the cluster or a user source. Set this on all nodes.
	UnlistedNames string `flag:"unlisted-names" group:"Access" is:"what" default:"allow" of:"allow,refuse" help:"allow or refuse certificates and trusted clients whose name no user, entry or source has"`

	// What happens to a forbidden or invalid message whose sender cannot be told, as in MQTT 3.
	// "disconnect": the connection is closed. "drop": the message is acknowledged, dropped and shown
	// in the status, and a client with a forbidden will is admitted without it.
	DeniedPublish string `flag:"denied-publish" group:"Access" is:"what" default:"disconnect" of:"disconnect,drop" help:"what happens if an MQTT 3 client publishes a forbidden message: disconnect, or drop (it is acknowledged)"`

	// What happens to a forbidden subscription. "refuse": SUBACK has an error code. "ignore":
	// SUBACK grants it, but no message comes.
	DeniedSubscribe string `flag:"denied-subscribe" group:"Access" is:"what" default:"refuse" of:"refuse,ignore" help:"what happens to a forbidden subscription: refuse, or ignore (it is granted, but gets nothing)"`

	// Refuse messages with a control character or non-character in their topic or properties, and
	// send none to subscribers: libmosquitto disconnects when it gets one. Set this on all nodes.
	StrictText bool `flag:"strict-text" group:"Topics and history" help:"refuse and withhold messages with control characters or non-characters in their topic or properties"`

	// Give $delayed/, $exclusive/, $queue/ and $SYS/brokers/ the meanings that they have in EMQX.
	// Network clients then cannot join work queues. Set this on all nodes.
	EMQXTopics bool `flag:"emqx-topics" group:"Topics and history" help:"give $delayed/, $exclusive/, $queue/ and $SYS/brokers/ the meanings that they have in EMQX"`

	// Retain each birth message of Sparkplug B below $sparkplug/certificates/, as an aware broker
	// does. Set this on all nodes.
	Sparkplug bool `flag:"sparkplug" group:"Topics and history" help:"retain the birth messages of Sparkplug B below $sparkplug/certificates/"`

	// Rules of the form FILTER=TIME or FILTER=never, separated by commas. A message without an expiry
	// interval gets that of the last rule that matches its topic. In foxmq.toml, the rules may be an
	// array, and are read again when the file changes. Set this on all nodes.
	MessageExpiry string `flag:"message-expiry" group:"Topics and history" is:"filter=time" like:"sensors/#=1h,sensors/config/#=never" help:"expiry for messages that have none, such as sensors/#=1h,sensors/config/#=never; the last match decides"`

	// Close a refused connection without telling the client why.
	SilentConnectErrors bool `flag:"silent-connect-errors" group:"Access" help:"close a refused connection without saying why"`

	// The format of the log: full, compact, pretty or json. Its variable is FOXMQ_LOG_FORMAT. The
	// variables FOXMQ_LOG and RUST_LOG set the log level instead: off, error, warn, info, debug,
	// trace, or a list such as info,foxmq::gossip=debug.
	LogFormat string `flag:"log" short:"l" group:"Node" is:"format" default:"full" of:"full,compact,pretty,json" help:"log format: full, compact, pretty or json; the variable FOXMQ_LOG or RUST_LOG sets the log level"`

	// The directory for this node's event log and state. Default: data/<member number> in the
	// configuration directory.
	DataDir string `flag:"data-dir" group:"Node" is:"directory" like:"foxmq.d/data/0" help:"directory for this node's event log and state (default: CONFIG_DIR/data/<node>)"`

	// How safely the node stores messages before it sends them to other nodes or acknowledges them.
	// "flush": it writes them to the operating system. A killed process loses nothing; if all
	// machines lose power at once, the last 100 ms are lost, or the linger time if that is longer.
	// "sync": it also waits until they are on the disk. That is slower, but nothing is lost even if
	// all machines lose power.
	Durability string `flag:"durability" group:"Node" is:"when" default:"flush" of:"flush,sync" help:"flush: write messages before acknowledging them, and sync to disk every 100 ms or --linger; sync: also sync before acknowledging"`

	// How long the messages of this node's clients may wait, so that more of them are ordered and
	// synced together. It saves traffic, disk writes and power where messages are few. With "flush",
	// a power loss of all machines can then lose this much instead of 100 ms. Connecting,
	// subscribing, claims and timers do not wait. Give all nodes the same value.
	Linger time.Duration `flag:"linger" group:"Node" from:"0" to:"1s" help:"how long messages may wait to be ordered and synced together, which saves traffic, disk writes and power; 0: they do not wait"`

	// How long written messages may stay unsynced with "flush", if that is more than 100 ms and the
	// linger time. Checkpoints are then 30 times as far apart as this. It spares an SD card and delays
	// no message, but a power loss can lose this much. What a bridge receives at QoS 1 or 2 is synced
	// before the bridge acknowledges it.
	SyncInterval time.Duration `flag:"sync-interval" group:"Node" from:"0" to:"10s" help:"how long written messages may stay unsynced, which saves disk writes; a power loss can lose this much; 0: 100 ms or --linger"`

	// The memory that the node's process may use, at least 64MiB. The node fits its buffers to it,
	// and refuses to store more before it runs out. Default: foxmq run takes the least of the
	// container's limit, GOMEMLIMIT and the machine's RAM; a node within another program has no limit.
	MaxMemory int `flag:"max-memory" group:"Node" is:"bytes" from:"0" least:"64MiB" to:"65536GiB" like:"512MiB" help:"memory that the node may use; near it, the node refuses to store more; 0: the least of container limit, GOMEMLIMIT and RAM"`

	// The disk space for the node's log, state and history, at least 64MiB. Stored messages and
	// sessions get a quarter to a third of it; the rest is needed to write and delete them. Bridges'
	// backlogs come on top. Default: what the node has on the disk, plus the free space.
	MaxDisk int64 `flag:"max-disk" group:"Node" is:"bytes" from:"0" least:"64MiB" to:"1048576GiB" like:"8GiB" help:"disk space for log, state and history; the node stops storing at a quarter to a third of it; 0: its data plus the free space"`

	// A directory outside the data directory, into which this member writes backups of the cluster:
	// every backup-every, and after a change of members. Followers ignore it. Default: no backups.
	BackupDir string `flag:"backup-dir" group:"Node" is:"directory" like:"/var/backups/foxmq" only:"member" help:"directory into which this member writes backups by itself (default: none)"`

	// The time between two backups in backup-dir.
	BackupEvery time.Duration `flag:"backup-every" group:"Node" default:"24h" from:"1s" to:"366d" only:"member" needs:"backup-dir" help:"time between two backups in --backup-dir"`

	// How many of its backups this member keeps in backup-dir.
	BackupKeep int `flag:"backup-keep" group:"Node" default:"7" from:"1" to:"100000" only:"member" needs:"backup-dir" help:"how many of its backups this member keeps in --backup-dir"`

	// A token from foxmq invite, with which this node joins a cluster as a follower: it serves
	// clients, but has no vote. It keeps its key in the data directory, so later starts need no
	// token. Other users can see a command line; prefer the variable FOXMQ_JOIN or a file.
	Join string `flag:"join" group:"Cluster" is:"join-token" help:"join a cluster as a follower, with a token from foxmq invite; later starts need none"`

	// A file with the token for joining. It is read again whenever the follower needs the token.
	JoinFile string `flag:"join-file" group:"Cluster" is:"file" like:"/etc/foxmq/join-token" help:"file with the token for --join, since other users can see a command line"`

	// How long another node may be unreachable or lagging before this node votes to end that node's
	// client connections. With enough votes, those clients' wills are published and their shared
	// messages go to other subscribers. A node that itself lags for this long disconnects its
	// clients. 0 turns both off; the wills are then published when the failed node starts again.
	NodeTimeout time.Duration `flag:"node-timeout" group:"Cluster" default:"10s" from:"0" to:"1h" help:"how long another node may be unreachable or lagging before this node votes to end that node's client connections; 0: never"`

	// How long this node may be without a quorum before it disconnects its clients and refuses new
	// ones, so that they try another node. 0: the clients stay connected, and their messages wait.
	QuorumTimeout time.Duration `flag:"quorum-timeout" group:"Cluster" from:"0" to:"1h" help:"how long this node may be without a quorum before it disconnects its clients and refuses new ones; 0: never"`

	// The limits of the cluster that this node asks for, separated by commas. A limit changes when
	// more than two thirds of the members ask for the same value. In foxmq.toml, prefer a table
	// [limits] at the end, with a line for each limit: it is read again when the file changes.
	Limits string `flag:"limits" group:"Cluster" is:"name=value" like:"sessions=2000000,waiting_bytes=4GiB" only:"member" help:"limits of the cluster to ask for, such as sessions=2000000,waiting_bytes=4GiB; each overrides its value in [limits] of foxmq.toml"`

	// Keep the cluster at its current machine level (the version of its replicated state), so that
	// nodes can still be downgraded.
	HoldLevel bool `flag:"hold-level" group:"Cluster" only:"member" help:"keep the cluster at its current machine level, so that nodes can still be downgraded"`

	// How long the cluster waits after the last node's upgrade before it raises its machine level.
	// Until then, nodes can be downgraded.
	LevelDelay time.Duration `flag:"level-delay" group:"Cluster" default:"5m" from:"1s" to:"30d" only:"member" unless:"hold-level" help:"how long the cluster waits after the last node's upgrade before it raises its machine level"`

	// What happens to messages while there is no quorum. "hold": they wait until they are ordered.
	// "local": this node's own clients also receive them at once, unordered and at QoS 0. "pass": like
	// "local", but messages at QoS 0 also reach persistent sessions, and never arrive later. A full
	// disk counts as a lost quorum.
	StallDispatch string `flag:"stall-dispatch" group:"Cluster" is:"what" default:"hold" of:"hold,local,pass" help:"what happens to messages without a quorum: hold (they wait), local (this node's clients also get them at once, unordered), or pass (like local, but QoS 0 does not wait)"`

	// How much message history this node keeps, for subscribers that read the past and for
	// receipts: a time, a size, or both (the limit reached first applies). "off" deletes the
	// history. Default: the value used at the last start, or else off.
	KeepStream string `flag:"keep-stream" group:"Topics and history" is:"time,size" like:"24h,10GiB" help:"how much message history to keep, such as 24h, 10GiB, 24h,10GiB or off; 0: the same as off"`

	// Topic filters, separated by commas. The history omits the payloads of matching messages. Give
	// all nodes the same filters.
	KeepStreamExcept []string `flag:"keep-stream-except" group:"Topics and history" is:"filters" like:"camera/#,private/#" help:"topic filters, separated by commas, whose payloads are left out of the history"`

	// How often the node publishes its $SYS topics. 0: never.
	SysInterval time.Duration `flag:"sys-interval" group:"Topics and history" default:"10s" from:"0" to:"1h" help:"how often to publish statistics on the $SYS topics; 0: never"`

	// Add Mosquitto's statistics, such as load averages, to the $SYS topics.
	MosquittoStatistics bool `flag:"mosquitto-statistics" group:"Topics and history" needs:"sys-interval" help:"add Mosquitto's statistics to the $SYS topics"`

	// The address at which MQTT 5 clients reach this node. Nodes that have this setting redirect
	// clients to each other when they are near their limits or are being drained (foxmq drain).
	ServerReference string `flag:"server-reference" group:"Listeners" is:"server" like:"node0.example.org:1883" help:"address at which MQTT 5 clients reach this node; nodes with this setting redirect clients to each other when full or draining"`

	// The limit on open connections, including those that have not sent CONNECT. If the system's
	// limit on open files (ulimit -n) allows fewer, the node logs that.
	MaxConnections int `flag:"max-connections" group:"Limits on connections" live:"new" default:"100000" from:"1" to:"1073741824" help:"maximum number of open connections; also limited by ulimit -n"`

	// The limit on open connections from one IP address; 0: no limit. IPv6 addresses count as one
	// if their first 64 bits are the same.
	MaxConnectionsPerAddress int `flag:"max-connections-per-address" group:"Limits on connections" from:"0" to:"1073741824" help:"maximum open connections from one IPv4 address or one IPv6 /64; 0: no limit"`

	// How many clients one user may have connected to this node; 0: no limit. A user's limit in
	// users.toml overrides this.
	MaxConnectionsPerUser int `flag:"max-connections-per-user" group:"Limits on connections" live:"new" from:"0" to:"1073741824" help:"maximum connected clients of one user, unless users.toml sets the user's limit; 0: no limit"`

	// How many offences within a minute make this node block an IP address (0: never block), and
	// for how long. An IPv6 /64 counts as one address. Offences are malformed packets, other
	// protocols than MQTT, wrong passwords, and connections that send no CONNECT.
	BanAfter int           `flag:"ban-after" group:"Access" from:"0" to:"1073741824" help:"block an IP address after this many offences, such as malformed packets or wrong passwords, within a minute; 0: never"`
	BanTime  time.Duration `flag:"ban-time" group:"Access" default:"10m" from:"1s" to:"365d" needs:"ban-after" help:"how long --ban-after blocks an address"`

	// How long a client has to connect, and how long a publish may wait while buffers are full and
	// nothing is ordered.
	ConnectTimeout time.Duration `flag:"connect-timeout" group:"Limits on connections" default:"10s" from:"1s" to:"1h" help:"how long a client may take to connect, and a publish may wait while buffers are full and nothing is ordered"`

	// The longest keep alive interval for MQTT 5 clients. It also applies to clients that ask for
	// no keep alive. 0: no limit.
	MaxKeepAlive time.Duration `flag:"max-keep-alive" group:"Limits on connections" live:"new" default:"1h" from:"0" to:"65535s" help:"longest keep alive for MQTT 5 clients, also applied to those that ask for none; 0: no limit"`

	// The longest time that a session is kept after its client disconnects. 0 keeps no session;
	// the highest value keeps them for ever.
	MaxSessionExpiry time.Duration `flag:"max-session-expiry" group:"Limits on connections" live:"new" default:"7d" from:"0" to:"4294967295s" help:"longest time that a session is kept after its client disconnects; 0: no session is kept"`

	// The largest MQTT packet, with topic and properties. The default has room for a payload of
	// 8 MiB.
	MaxPacketSize int `flag:"max-packet-size" group:"Limits on messages" live:"new" is:"bytes" default:"8320KiB" from:"1KiB" to:"16MiB" help:"largest MQTT packet, including topic and properties"`

	// The largest payload of a message or will. An MQTT 5 client that publishes a larger one stays
	// connected. 0: only max-packet-size applies. To allow more than 8 MiB, raise that one.
	MaxPayloadSize int `flag:"max-payload-size" group:"Limits on messages" live:"new" is:"bytes" from:"0" to:"16MiB" help:"largest payload of a message; 0: only --max-packet-size applies"`

	// The longest topic name or filter in bytes, and how many levels it may have. A filter can
	// never have more than 200 levels.
	MaxTopicLength int `flag:"max-topic-length" group:"Limits on messages" live:"all" default:"65535" from:"1" to:"65535" help:"maximum length of a topic name or filter, in bytes"`
	MaxTopicLevels int `flag:"max-topic-levels" group:"Limits on messages" live:"all" default:"65536" from:"1" to:"65536" help:"maximum levels in a topic name or filter; a filter can never have more than 200"`

	// How many subscriptions a client may have if its session ends with its connection. A
	// persistent session has the cluster's limit session_subscriptions instead.
	MaxSubscriptions int `flag:"max-subscriptions" group:"Limits on messages" live:"all" default:"10000" from:"1" to:"1073741824" help:"maximum subscriptions of a client without a persistent session"`

	// The memory for the subscriptions of all clients without a persistent session. Each takes
	// about 1 KiB.
	MaxSubscriptionBytes int `flag:"max-subscription-bytes" group:"Limits on messages" live:"all" is:"bytes" default:"2000MiB" from:"1KiB" to:"1024GiB" help:"memory for the subscriptions of all clients without a persistent session; each takes about 1KiB"`

	// How many messages per second a client may publish, and how many bytes per second of topic,
	// properties and payload. The node slows down a client that publishes more, and disconnects it
	// if that lasts for a minute. 0: no limit.
	MaxPublishRate  int `flag:"max-publish-rate" group:"Limits on messages" live:"all" from:"0" to:"1073741824" help:"messages per second that a client may publish; a faster client is slowed down; 0: no limit"`
	MaxPublishBytes int `flag:"max-publish-bytes" group:"Limits on messages" live:"all" is:"bytes" from:"0" to:"1024GiB" help:"bytes per second (topic, properties and payload) that a client may publish; 0: no limit"`

	// How many unacknowledged publishes at QoS 1 and 2 one client may have. The node sends this as
	// its Receive Maximum.
	MaxInflight int `flag:"max-inflight" group:"Limits on messages" live:"new" default:"1024" from:"1" to:"65535" help:"maximum unacknowledged publishes of one client (Receive Maximum)"`

	// How many messages at QoS 1 and 2 the node sends to one client before it waits for an
	// acknowledgement. An MQTT 5 client may ask for fewer.
	MaxInflightOut int `flag:"max-inflight-out" group:"Limits on messages" live:"new" default:"1024" from:"1" to:"1024" help:"maximum messages that are sent to one client and not yet acknowledged"`

	// How many topic aliases one client may have in each direction.
	MaxTopicAliases int `flag:"max-topic-aliases" group:"Limits on messages" live:"new" default:"32" from:"1" to:"65535" help:"maximum topic aliases of one client in each direction"`

	// How many messages and bytes may be queued for one connected client. Beyond that, QoS 0 is
	// dropped, and QoS 1 or 2 closes the connection. An offline client keeps what the cluster's limits
	// session_waiting and session_waiting_bytes allow.
	MaxQueuedMessages int `flag:"max-queued-messages" group:"Limits on messages" live:"new" default:"65536" from:"1" to:"1073741824" help:"maximum messages queued for one connected client; an offline client keeps session_waiting of --limits"`
	MaxQueuedBytes    int `flag:"max-queued-bytes" group:"Limits on messages" live:"new" is:"bytes" default:"64MiB" from:"1KiB" to:"1024GiB" help:"maximum bytes queued for one connected client; an offline client keeps session_waiting_bytes of --limits"`

	// How many bytes may be queued for all clients together; a message for several clients counts
	// once. Near this limit, a message is queued only if the client's user has little queued, or if
	// the client's queue is within its fair share or within 64 KiB. The default is lowered to a sixth of
	// the node's memory.
	MaxQueuedBytesTotal int `flag:"max-queued-bytes-total" group:"Limits on messages" is:"bytes" default:"1GiB" from:"1KiB" to:"1024GiB" help:"maximum bytes queued for all clients together; near this limit, only queues within their fair share accept messages"`

	// How many bytes of this node's clients' messages may wait to be ordered. Each message counts
	// as 256 bytes more than its size. At the limit, publishers have to wait. The default is lowered
	// to 1/32 of the node's memory, but not below one and a half times max-packet-size.
	MaxPendingBytes int `flag:"max-pending-bytes" group:"Limits on messages" is:"bytes" default:"32MiB" from:"1KiB" to:"1024GiB" help:"maximum bytes of messages waiting to be ordered, counting 256 extra for each; at this limit publishers wait"`

	disk func(*store.Store) node.Disk // wraps the store in a benchmark; nil otherwise
}

// messageOverhead is the largest number of bytes that the limits on queued and pending messages add
// to the size of each message.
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
	if _, err := capacity.ParseLimits(o.Limits); err != nil {
		return err
	}
	if _, err := expiry.Parse(o.MessageExpiry); err != nil {
		return err
	}

	if err := o.checkListeners(); err != nil {
		return err
	}

	// A program may have chosen another address after Load.
	o.AdminFallback = o.AdminFallback && o.AdminAddr == admin.DefaultAddr
	return o.checkConsistency()
}

func defaultOptions() *Options {
	var defaults Options
	_ = defaults.resolve() // the defaults are valid
	return &defaults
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
	case o.TLSKeyFile != "" && o.TLSCertFile == "":
		return errors.New("tls-key-file needs tls-cert-file")
	case (o.AdminTLSCertFile == "") != (o.AdminTLSKeyFile == ""):
		return errors.New("admin-tls-cert-file and admin-tls-key-file go together")
	case o.TLSUsernameFromCert && o.TLSClientCAFile == "":
		return errors.New("tls-username-from-cert needs tls-client-ca-file")
	case o.TLSRequireClientCert && o.TLSClientCAFile == "":
		return errors.New("tls-require-client-cert needs tls-client-ca-file")
	case o.TLSClientCRLFile != "" && o.TLSClientCAFile == "":
		return errors.New("tls-client-crl-file needs tls-client-ca-file")
	case o.TLSRequireCRL && o.TLSClientCRLFile == "":
		return errors.New("tls-require-crl needs tls-client-crl-file")
	case o.MaxMemory > 0 && o.MaxMemory < memory.Least:
		return errors.New("max-memory is less than 64MiB; give a size with its unit, such as 512MiB")
	case o.MaxDisk > 0 && o.MaxDisk < store.LeastSpace:
		return errors.New("max-disk is less than 64MiB; give a size with its unit, such as 8GiB")
	case o.MaxQueuedBytes < longest:
		return errors.New("max-queued-bytes is less than max-packet-size plus 320 bytes")
	case o.MaxQueuedBytesTotal < longest:
		return errors.New("max-queued-bytes-total is less than max-packet-size plus 320 bytes")
	case o.MaxPendingBytes < longest:
		return errors.New("max-pending-bytes is less than max-packet-size plus 320 bytes")
	}
	return nil
}
