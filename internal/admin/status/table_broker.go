package status

// brokerMetrics describe this node's clients and their messages.
var brokerMetrics = []metric{
	{"Broker.Clients", "broker_clients", "Clients connected to this node."},
	{"Broker.Connections", "broker_connections", "Open connections, including those without an accepted CONNECT."},
	{"Broker.Received", "broker_messages_received_total", "PUBLISH packets from clients."},
	{"Broker.Delivered", "broker_messages_delivered_total", "PUBLISH packets to clients."},
	{
		"Broker.DeliveryLatency",
		"delivery_latency_seconds",
		"Time from when a message was applied until it was written to a connected subscriber.",
	},
	{"Broker.BytesReceived", "broker_received_bytes_total", "Bytes received from clients."},
	{"Broker.BytesSent", "broker_sent_bytes_total", "Bytes sent to clients."},
	{
		"Broker.RefusedConnections",
		"broker_refused_connections_total",
		"Connections closed at once because of the limit on connections.",
	},
	{
		"Broker.RefusedConnects",
		"broker_refused_connects_total",
		"CONNECT packets that were refused, with an error code or by closing the connection.",
	},
	{
		"Broker.BadLogins",
		"broker_bad_logins_total",
		"CONNECT packets refused because of missing or wrong credentials.",
	},
	{
		"Broker.CrowdedUsers",
		"broker_crowded_users_total",
		"CONNECT packets refused because the user has reached its limit on connections.",
	},
	{
		"Broker.ConnectTimeouts",
		"broker_connect_timeouts_total",
		"CONNECT packets refused because the cluster did not order them in time.",
	},
	{"Broker.BannedConnects", "broker_banned_connects_total", "CONNECT packets refused because of a ban."},
	{
		"Broker.BannedConnections",
		"broker_banned_connections_total",
		"Connections closed because of a ban, either on arrival or when the ban was made.",
	},
	{
		"Broker.Protocol",
		"broker_protocol_errors_total",
		"Connections closed because of malformed packets and other protocol violations.",
	},
	{
		"Broker.KeepAlive",
		"broker_keep_alive_timeouts_total",
		"Connections closed because the client sent nothing within its keep-alive time.",
	},
	{"Broker.Superseded", "broker_superseded_total", "Connections closed because the client connected again."},
	{
		"Broker.BacklogsUnserved",
		"broker_backlogs_unserved_total",
		"Connections closed because their messages wait in a history that this node cannot read.",
	},
	{
		"Broker.BacklogsStalled",
		"broker_backlogs_stalled",
		"Connected clients whose backlog in the history has not moved for a minute.",
	},
	{"Broker.SlowReaders", "broker_slow_readers_total", "Connections closed because the client did not read."},
	{
		"Broker.TooFast",
		"broker_too_fast_total",
		"Connections closed because the client published too fast for a minute.",
	},
	{
		"Broker.TurnsAwaited",
		"broker_turns_awaited_total",
		"Times that a client's packets had to wait while those of other clients were handled.",
	},
	{
		"Broker.HeldUp",
		"broker_held_up_total",
		"Times that reading from a client was paused because it published too fast.",
	},
	{
		"Broker.Redirected",
		"broker_redirected_total",
		"Clients that were told to use another server, at CONNECT or later.",
	},
	{
		"Broker.Expelled",
		"broker_expelled_total",
		"Connections closed because their user was removed or has a new password.",
	},
	{
		"Broker.DeniedPublishes",
		"broker_denied_publishes_total",
		"Messages refused because the client lacks permission.",
	},
	{
		"Broker.DeniedSubscriptions",
		"broker_denied_subscriptions_total",
		"Subscriptions refused because the client lacks permission.",
	},
	{
		"Broker.DeniedDeliveries",
		"broker_denied_deliveries_total",
		"Messages not delivered because the subscriber's permissions changed after it subscribed.",
	},
	{
		"Broker.RefusedFilters",
		"broker_refused_filters_total",
		"Subscriptions refused because the filter is invalid or too long, or the client has too many.",
	},
	{
		"Broker.RefusedPublishes",
		"broker_refused_publishes_total",
		"Messages refused with 0x97 (Quota exceeded), such as at the limit on pending or retained messages.",
	},
	{
		"Broker.RefusedTopics",
		"broker_refused_topics_total",
		"Messages and wills whose topic is too long or has too many levels.",
	},
	{
		"Broker.Unproven",
		"broker_unproven_holders_total",
		"Holders of claims that were closed because this node lost contact with the cluster.",
	},
	{"Broker.Bugs", "broker_bugs_total", "Times that a client was closed because the work for it had met a bug."},
	{
		"Broker.UnreadUploads",
		"broker_unread_uploads_total",
		"Times that a client with a rate limit had sent more at QoS 0 than the node reads ahead.",
	},
	{
		"Broker.UnsafeTexts",
		"broker_unsafe_texts_total",
		"Messages from or for clients that were found to have a control character or non-character.",
	},
	{
		"Broker.InvalidPayloads",
		"broker_invalid_payloads_total",
		"Messages and wills whose payload is marked as UTF-8 but is not.",
	},
	{
		"Broker.QueueDropped",
		"broker_queue_dropped_total",
		"Messages at QoS 0 dropped because a client's queue was full.",
	},
	{
		"Broker.QueueTotalFull",
		"broker_queue_total_full_total",
		"Messages not queued for a client because the limit on all clients' queues together was reached.",
	},
	{
		"Broker.QueuedBytes",
		"broker_queued_bytes",
		"Size of all clients' outbound queues; a message for several clients counts once, plus 128 bytes for each client.",
	},
	{
		"Broker.Oversized",
		"broker_oversized_total",
		"Messages and replies that exceeded a client's Maximum Packet Size.",
	},
	{"Broker.Expired", "broker_expired_total", "Messages that expired in a client's queue."},
	{"Broker.UnknownAcks", "broker_unknown_acks_total", "Acknowledgements for packet identifiers that are not in use."},
}
