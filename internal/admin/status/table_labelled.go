package status

// peerMetrics are gossip's metrics of each peer. The label "peer" has its member number.
var peerMetrics = []metric{
	{"Connected", "peer_connected", "Whether there is a connection to the peer."},
	{"For", "peer_unchanged_seconds", "How long the peer has been connected, or disconnected."},
	{"Protocol", "peer_protocol", "Version of the protocol in use with the peer; 0 if there is no connection."},
	{"RTT", "peer_round_trip_seconds", "Smoothed round-trip time to the peer, 0 if it is not known."},
	{"MinRTT", "peer_min_round_trip_seconds", "Shortest round-trip time on the peer's present route, 0 if unknown."},
	{"Wire.In", "peer_wire_received_bytes_total", "Bytes from the peer, with headers, transfers and copies."},
	{"Wire.Out", "peer_wire_sent_bytes_total", "Bytes to the peer, with headers, transfers and copies."},
	{"Wire.Lost", "peer_wire_lost_bytes_total", "Bytes to the peer that were taken for lost."},
	{"Connects", "peer_connects_total", "Connections made with the peer, in either direction."},
	{"MessagesIn", "peer_messages_received_total", "Messages from the peer."},
	{"MessagesOut", "peer_messages_sent_total", "Messages to the peer."},
	{"BytesIn", "peer_received_bytes_total", "Bytes received from the peer, without QUIC's overhead."},
	{"BytesOut", "peer_sent_bytes_total", "Bytes sent to the peer, without QUIC's overhead."},
	{
		"BytesRepeated",
		"peer_repeated_bytes_total",
		"Bytes of datagrams that were sent a second time because the link loses packets.",
	},
	{"Dropped", "peer_dropped_messages_total", "Messages not sent: the queue overflowed or they were too large."},
	{"Overflows", "peer_queue_overflows_total", "Times that the queue to the peer overflowed."},
	{"Malformed", "peer_malformed_total", "Connections closed because the peer sent malformed data."},
	{
		"Breaches",
		"peer_breaches_total",
		"Connections closed because the peer violated the protocol, for example with a bad signature.",
	},
	{"Crowdings", "peer_crowdings_total", "Times that the peer was blocked because it connected too often."},
	{"Doubles", "peer_doubles_total", "Times that two processes were seen to use the peer's key."},
	{"KeptAway", "peer_kept_away_seconds", "How much longer the peer is blocked because it misbehaved."},
	{"RequestsServed", "peer_requests_served_total", "Requests of the peer that were answered."},
	{
		"RequestsRefused",
		"peer_requests_refused_total",
		"Requests of the peer that were refused or only partly answered.",
	},
	{
		"RequestsDelayed",
		"peer_requests_delayed_total",
		"Requests of the peer that were delayed because it sends too many.",
	},
	{
		"BytesServed",
		"peer_served_bytes_total",
		"Size of all responses to the peer's requests, including refusals and incomplete responses.",
	},
}

// nodePeerMetrics are the node's metrics of each peer. The label "peer" has its member number.
var nodePeerMetrics = []metric{
	{"Connected", "node_peer_connected", "Whether messages can be sent to the peer."},
	{
		"Lag",
		"node_peer_lag_events",
		"Events of this node that the peer has not confirmed yet by referring to them in its own events.",
	},
	{"Delay", "node_peer_delay_seconds", "Estimated time that a message takes to the peer."},
	{"Late", "node_peer_late_seconds", "How much later the peer confirms events than its distance explains."},
	{
		"Forks",
		"node_peer_forks_total",
		"Times that the peer signed two events with the same sequence number; a correct peer never does.",
	},
	{
		"BadSignatures",
		"node_peer_bad_signatures_total",
		"Events and votes from the peer that were refused because of a bad signature.",
	},
	{
		"OverBudget",
		"node_peer_over_budget_total",
		"Events of the peer that were skipped, wholly or in part, because it had too much work outstanding.",
	},
	{
		"Slowed",
		"node_peer_slowed_seconds",
		"How long reading from the peer was paused because it sent known events or too many requests.",
	},
	{
		"Handed",
		"node_peer_handed_bytes_total",
		"Approximate bytes sent to the peer in answer to its requests for events.",
	},
	{
		"Again",
		"node_peer_handed_again_bytes_total",
		"Bytes of requested events that the peer had already been sent; a correct peer seldom asks twice.",
	},
	{
		"Unresponsive",
		"node_peer_unresponsive",
		"Whether the peer is connected, but has not kept up for the node timeout.",
	},
	{
		"Deaths",
		"node_deaths_total",
		"How often the other members declared the peer dead, and ended its clients' connections.",
	},
	{"Speaks", "node_peer_level", "Highest machine level that the peer's program supports; 0 if it is not known."},
	{
		"ClockAhead",
		"node_peer_clock_ahead_seconds",
		"How far the peer's clock is ahead of this node's; absent if it is not known.",
	},
}

// listenerMetrics are the metrics of each listener. The label "listener" has its name.
var listenerMetrics = []metric{
	{"Connections", "listener_connections", "Open connections of the listener, logged in or not."},
}

// listenerLimitMetrics are the further metrics of a listener that has a limit.
var listenerLimitMetrics = []metric{
	{"MaxConnections", "listener_max_connections", "The listener's max-connections; absent if it has none."},
}

// sourceMetrics are the metrics of each user source. The label "source" has its name.
var sourceMetrics = []metric{
	{"Asking", "source_asking", "Logins that wait for an answer from the user source."},
	{"Granted", "source_granted_total", "Logins that the user source allowed."},
	{"Refused", "source_refused_total", "Logins that the user source refused."},
	{"Unknown", "source_unknown_total", "Logins of users that the user source does not know."},
	{"Unanswered", "source_unanswered_total", "Logins refused because the user source did not answer."},
	{"Failing", "source_failing", "Whether the user source did not answer when it was last asked."},
	{"Cached", "source_cached_total", "Logins decided by a cached answer of the user source."},
}

// bridgeMetrics are the metrics of each bridge. The label "bridge" has its name.
var bridgeMetrics = []metric{
	{"Owned", "bridge_owned", "Whether any node runs the bridge."},
	{"Running", "bridge_running", "Whether this node runs the bridge."},
	{
		"Unfit",
		"bridge_unfit",
		"Whether this node cannot run the bridge (1), because it lacks a secret or the needed part of the stream.",
	},
	{"Paused", "bridge_paused", "Whether an operator has paused the bridge."},
	{"Failing", "bridge_failing", "Whether this node runs the bridge and is retrying after a failure."},
	{
		"LagMessages",
		"bridge_lag_messages",
		"Messages and events that wait to be sent; 0 except on the node that runs the bridge.",
	},
	{
		"LagSeconds",
		"bridge_lag_seconds",
		"Age of the oldest message that waits to be sent; 0 except on the node that runs the bridge.",
	},
	{
		"Oldest",
		"bridge_oldest_index",
		"Stream index of the oldest message that waits to be sent; 0 except on the node that runs the bridge.",
	},
	{"Place", "bridge_place_index", "The bridge's position: the first stream index that it has not finished."},
	{"Available", "bridge_available_index", "First stream index at or after the bridge's position that this node has."},
	{
		"Bytes",
		"bridge_backlog_bytes",
		"Size of the bridge's backlog: the stream on this node's disk from the bridge's position on.",
	},
	{"Limit", "bridge_limit_bytes", "Limit on the bridge's backlog."},
	{"Room", "bridge_room_bytes", "Limit on the bridge's backlog, or less if this node's disk holds less."},
	{
		"Refusing",
		"bridge_refusing",
		"Whether publishers are refused because the backlog is at its limit.",
	},
	{
		"Lost",
		"bridge_skipped_indexes_total",
		"Stream indexes that the bridge has skipped, because its backlog was full or for another reason.",
	},
	{"LostFirst", "bridge_skipped_first_index", "First index of the range that the bridge has skipped last."},
	{"LostLast", "bridge_skipped_last_index", "Last index of the range that the bridge has skipped last."},
	{"Sent", "bridge_sent_total", "Messages and events that this node has delivered to the remote system."},
	{"Received", "bridge_received_total", "Messages that this node has received from the remote system."},
	{
		"Retried",
		"bridge_retried_total",
		"Messages that had to be sent again because the remote system did not accept them yet.",
	},
	{
		"Refused",
		"bridge_refused_total",
		"Messages that this node has set aside because the bridge cannot deliver them.",
	},
	{"Expired", "bridge_expired_total", "Messages that were not sent because they had expired."},
	{
		"DeadLetters",
		"bridge_set_aside_messages",
		"Messages that are currently set aside; 0 except on the node that runs the bridge.",
	},
}

// trustMetrics are the metrics of each node that trust.toml has refused. The label "node" has its number.
var trustMetrics = []metric{
	{
		"Commands",
		"trust_forbidden_total",
		"Ordered commands of that node which trust.toml forbade; a correct node has some only when the rules change.",
	},
}
