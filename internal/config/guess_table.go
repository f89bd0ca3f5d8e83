package config

// guess is what to tell somebody who gives a node one of these names.
type guess struct {
	// Separated by spaces. Case and separators do not count, and a final * stands for any ending.
	names string
	// {name} stands for a setting, and is written as the user has written the guess: as a key, a flag or
	// a variable.
	advice string
}

// PeersAdvice says which nodes a cluster admits.
const PeersAdvice = "only members of " + AddressBookFile + " and invited followers connect; " +
	"see foxmq members add and foxmq invite"

const (
	logLevelAdvice = "the variable FOXMQ_LOG sets the log level, as in FOXMQ_LOG=debug"
	orImport       = "; foxmq import mosquitto translates a mosquitto.conf"
)

// guesses has the names that people try, or know from Mosquitto (src/conf.c, up to 2.1) and from
// the original FoxMQ. The first entry that fits applies. A name that differs from the right setting
// only in its separators, or by a typo, needs no entry.
var guesses = []guess{
	// The log.
	{"log_format log_json json_log json_logs json format", "did you mean {log}?"},
	{
		"log_dest log_file* log_dir* log_path log_output log_to* log_facility log_rotat* log_timestamp* syslog",
		"a node logs to standard error, which you can redirect; " + logLevelAdvice,
	},
	{"login*", "foxmq user add adds a user; {allow-anonymous-login} admits clients without one"},
	{
		"log* level verbos* v vv vvv debug* trace quiet silent connection_messages websockets_log_level",
		logLevelAdvice,
	},

	// Listeners.
	{
		"per_listener_settings",
		"each table [[listener]] in " + SettingsFile + " has its own settings, and the key listeners limits " +
			"an access rule in " + UsersFile + " to some of them" + orImport,
	},
	{"listener_allow_anonymous", "an access rule in " + UsersFile + " can trust one listener's clients" + orImport},
	{
		"listen* port ports p host hostname bind bind_addr* bind_host bind_ip bind_port bind_interface " +
			"interface ip addr address mqtt mqtt_port mqtt_host mqtt_bind mqtt_listen* tcp tcp_port tcp_addr* " +
			"server_port server_host server_addr* broker broker_port broker_host broker_addr* socket_domain",
		`{mqtt-addr} has the address and port, such as "0.0.0.0:1883"; ` +
			"each further listener is a table [[listener]] in " + SettingsFile,
	},
	{"socket socket_path unix uds", "did you mean {unix-socket}?"},
	{
		"wss* websocket_tls websockets_tls websocket_ssl websockets_ssl secure_websockets_port",
		"{secure-websockets} turns on WebSocket with TLS, and {secure-websockets-addr} has its address and port",
	},
	{
		"protocol ws ws_port ws_addr* ws_host websocket_port websockets_port enable_websocket*",
		"{websockets} turns on WebSocket, and {websockets-addr} has its address and port",
	},
	{"origins allowed_origins cors*", "did you mean {websockets-origins}?"},
	{"quic_port enable_quic", "{quic} turns on QUIC, and {quic-addr} has its address and port"},
	{"proxy enable_proxy_protocol", "did you mean {proxy-protocol}?"},
	{
		"admin admin_port admin_host http http_port http_addr* http_api api api_port api_addr* metrics* " +
			"prometheus* dashboard* web web_port ui health*",
		"{admin-addr} has the address and port for metrics, health checks, the API and the web pages",
	},

	// TLS.
	{
		"tls ssl tls_port ssl_port tls_addr* ssl_addr* mqtts_port enable_tls enable_ssl use_tls use_ssl " +
			"tls_enable* ssl_enable* secure",
		"{mqtts} turns on TLS, and {mqtts-addr} has its address and port",
	},
	{
		"cert certs certfile cert_path certificate certificate_file tls_certificate* ssl_cert* server_cert*",
		"{tls-cert-file} and {tls-key-file} name the certificate and its key, and {mqtts} turns on TLS",
	},
	{
		"key keyfile key_path private_key* ssl_key* server_key*",
		"{tls-key-file} has the key of the TLS certificate, and {secret-key-file} that of a cluster's member",
	},
	{
		"ca cafile capath ca_cert* client_ca* tls_ca* ssl_ca*",
		"{tls-client-ca-file} names the authorities of client certificates",
	},
	{"crl crlfile tls_crl*", "did you mean {tls-client-crl-file}?"},
	{
		"require_cert* require_client_cert* tls_require_cert* verify_client* verify_peer mtls",
		"did you mean {tls-require-client-cert}?",
	},
	{"use_identity_as_username use_subject_as_username", "did you mean {tls-username-from-cert}?"},

	// Users and rights.
	{
		"allow_anonymous allow_anon anonymous anonymous_login no_auth disable_auth",
		"did you mean {allow-anonymous-login}?",
	},
	{
		"password_file passwords_file passwd passwd_file pwfile acl_file",
		`a table [[source]] with type = "mosquitto" in ` + SettingsFile +
			" takes password-file and acl-file" + orImport,
	},
	{
		"auth_plugin* auth_opt* plugin* global_plugin",
		"FoxMQ has no plugins; a table [[source]] in " + SettingsFile + " asks HTTP, JWT, SQL or Redis for users",
	},
	{
		"acl acls permissions* authoriz*",
		PermissionsFile + " in the configuration directory says what each user may do",
	},
	{
		"users user_file users_file username password passwords pass credentials auth authenticat* " +
			"mqtt_user* mqtt_pass*",
		"foxmq user add stores a user and its password in " + UsersFile,
	},
	{"user", "a node runs as whoever starts it; foxmq user add adds a user for clients"},
	{"admin_password admin_pass admin_user* api_key api_token", "the admin listener takes a token: {admin-token-file}"},
	{
		"allow deny allow_from allowed_ips allowlist whitelist blacklist clientid_prefixes",
		"access rules in " + UsersFile + " allow or deny by network and client ID",
	},

	// Storage.
	{
		"persist persistent persistence* retained_persistence data data_path data_directory storage* store " +
			"db db_path database state_dir",
		"a node always stores sessions and retained messages, and {data-dir} says where",
	},
	{"autosave* sync fsync", "a node writes each message before it acknowledges it; {durability} says how safely"},
	{"history* retention", "{keep-stream} says how much history a node keeps"},
	{"backup backups", "{backup-dir} turns on backups"},
	{
		"c config config_file config_dir config_path conf dir include include_dir",
		"a node reads " + SettingsFile + " in the directory that is its argument, as in foxmq run foxmq.d" + orImport,
	},
	{"d daemon* pid_file", "a node stays in the foreground; let systemd or Docker run it"},

	// Limits. Mosquitto's max_queued_messages is mostly raised for clients that are offline.
	{
		"max_queued_messages max_queued max_queue max_queue_size max_queue_len* queue_size queue_length " +
			"max_offline* offline_messages",
		"session_waiting in [limits] of " + SettingsFile + " limits the messages for an offline client, " +
			"and {max-queued-messages} those for a connected one",
	},
	{
		"max_queued_bytes",
		"session_waiting_bytes in [limits] of " + SettingsFile + " limits the bytes for an offline client, " +
			"and {max-queued-bytes} those for a connected one",
	},
	{"session_waiting*", "that is a limit of the cluster, for [limits] in " + SettingsFile + " or for {limits}"},
	{"max_inflight_messages", "{max-inflight-out} limits the messages to a client, and {max-inflight} those from it"},
	{"max_clients global_max_clients global_max_connections", "did you mean {max-connections}?"},
	{"message_size_limit max_message_size max_msg_size", "did you mean {max-payload-size}?"},
	{"memory memory_limit", "did you mean {max-memory}?"},
	{"persistent_client_expiration session_expiry* session_timeout", "did you mean {max-session-expiry}?"},
	{"ttl message_ttl message_expiry_interval", "did you mean {message-expiry}?"},
	{"keepalive", "did you mean {max-keep-alive}?"},
	{"max_topic_alias_broker", "did you mean {max-topic-aliases}?"},
	{"rate_limit*", "did you mean {max-publish-rate}?"},

	// Other nodes and brokers.
	{"cluster_port cluster_host", "{cluster-addr} has the address and port for other nodes"},
	{
		"cluster cluster_cert* cluster_root_cert cluster_accept_peer* cluster_nodes cluster_peers peer peers " +
			"nodes members seeds",
		PeersAdvice,
	},
	{
		"bridge* connection addresses topic remote_* local_clientid local_username local_password " +
			"local_cleansession cleansession try_private start_type round_robin notification* keepalive_interval " +
			"restart_timeout threshold",
		"foxmq bridge apply sets up the bridges of bridges.toml" + orImport,
	},
	{
		"queue_qos0*",
		"an offline client keeps no messages at QoS 0; for a bridge, bridges.toml has the key queue-qos0" + orImport,
	},

	// The rest of Mosquitto's options, of which some resemble a setting that does something else.
	{
		"accept_protocol_versions allow_duplicate_messages allow_zero_length_clientid auto_id_prefix " +
			"check_retain_source ciphers* dhparamfile disable_client_cert_date_checks enable_control_api http_dir " +
			"idle_timeout max_inflight_bytes max_qos maximum_qos mount_point packet_buffer_size " +
			"proxy_protocol_v2_require_tls psk_* retain_available retain_expiry_interval " +
			"retry_interval set_tcp_nodelay tls_engine* tls_keyform tls_version upgrade_outgoing_qos " +
			"use_username_as_clientid websockets_headers_size",
		"FoxMQ has no setting for this option of Mosquitto" + orImport,
	},
}
