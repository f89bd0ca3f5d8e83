package status

// accessMetrics describe logins, and the ports of clients, peers and operators.
var accessMetrics = []metric{
	{"Users.Checking", "logins_checking", "Passwords that are being checked."},
	{"Users.Waiting", "logins_waiting", "Logins that wait for their password to be checked."},
	{"Users.Failed", "logins_failed_total", "Logins with a wrong user name or password."},
	{
		"Users.Slowed",
		"logins_slowed_total",
		"Failed logins that were answered late because many came from one address.",
	},
	{
		"Users.Refused",
		"logins_refused_total",
		"Logins refused without a password check because too many were waiting, or they had waited too long.",
	},

	{
		"Gossip.Inbound",
		"gossip_inbound_connections",
		"Incoming connections at the cluster's port, including handshakes in progress.",
	},
	{
		"Gossip.TurnedAway",
		"gossip_turned_away_total",
		"Connection attempts at the cluster's port refused because too many were open.",
	},
	{
		"Gossip.Reserved",
		"gossip_reserved_total",
		"Connections at the cluster's port accepted only because room is reserved for members' addresses.",
	},
	{"Gossip.Doubles", "gossip_doubles_total", "Times that another process was seen using this node's key."},
	{
		"Gossip.DoubleSeen",
		"gossip_double_seen_timestamp_seconds",
		"When another process was last seen using this node's key; 0 if never.",
	},
	{
		"Gossip.Strangers",
		"gossip_strangers_total",
		"Handshakes at the cluster's port with a key that does not belong to another member.",
	},

	{
		"Admin.Denied",
		"admin_denied_total",
		"Admin requests refused because of a missing or wrong token, an insufficient role, or a wrong Host header.",
	},

	{
		"QUIC.Waiting",
		"quic_waiting_connections",
		"QUIC connections that have not finished their handshake or opened a stream yet.",
	},
	{
		"QUIC.Refused",
		"quic_refused_total",
		"Attempts to open a QUIC connection refused because too many handshakes were in progress.",
	},
	{
		"QUIC.RefusedStreams",
		"quic_refused_streams_total",
		"Additional streams refused on QUIC connections that already had one.",
	},

	{
		"Configuration.FirstExpiry",
		"certificate_expiry_timestamp_seconds",
		"When the first certificate or required revocation list in the node's files expires; 0 if it has none.",
	},
	{
		"Doors.TLS.Waiting",
		"tls_waiting_handshakes",
		"TLS handshakes that wait because too many others are in progress.",
	},
	{"Doors.TLS.Failed", "tls_failed_handshakes_total", "TLS handshakes that failed: refused, abandoned or timed out."},
	{"Doors.Proxy.Waiting", "proxy_waiting_connections", "Connections whose PROXY header has not arrived yet."},
	{
		"Doors.Proxy.Refused",
		"proxy_refused_connections_total",
		"Connections closed because of a bad PROXY header, or because they did not come from a trusted proxy.",
	},
	{
		"Doors.Web.Waiting",
		"websocket_waiting_connections",
		"Connections to a WebSocket listener that are not upgraded to WebSocket yet.",
	},
	{
		"Doors.Web.Refused",
		"websocket_refused_connections_total",
		"Connections to a WebSocket listener that ended without an upgrade, including plain HTTP requests.",
	},

	{"Guard.Banned", "guard_banned_addresses", "IP addresses that are temporarily banned."},
	{"Guard.Bans", "guard_bans_total", "Times that an IP address was temporarily banned."},
	{
		"Guard.Refused",
		"guard_refused_connections_total",
		"Connections closed at once because their IP address is temporarily banned.",
	},
	{
		"Guard.Crowded",
		"guard_crowded_connections_total",
		"Connections closed at once because their IP address has reached its limit on connections.",
	},
}
