package status

// unorderedMetrics describe unordered topics.
var unorderedMetrics = []metric{
	{"Unordered.Filters", "unordered_list_filters", "Filters in the cluster's list of unordered topics."},
	{"Unordered.Bypassed", "unordered_bypassed_total", "Publishes of this node's clients that bypassed the stream."},
	{
		"Unordered.Delivered",
		"unordered_delivered_total",
		"Unordered messages that were queued for this node's clients.",
	},
	{
		"Unordered.Dropped",
		"unordered_client_dropped_total",
		"Unordered messages for which a client's queue had no room.",
	},
	{"Unordered.QueuedBytes", "unordered_client_queued_bytes", "Size of the unordered messages that wait for clients."},
	{"Unordered.Mesh.Sent", "unordered_sent_total", "Unordered messages of this node's clients, once for each link."},
	{"Unordered.Mesh.Received", "unordered_received_total", "Unordered messages accepted from other nodes."},
	{"Unordered.Mesh.Forwarded", "unordered_forwarded_total", "Unordered messages forwarded, once for each link."},
	{
		"Unordered.Mesh.SentBytes",
		"unordered_sent_bytes_total",
		"Bytes of unordered messages and filters to other nodes.",
	},
	{
		"Unordered.Mesh.ReceivedBytes",
		"unordered_received_bytes_total",
		"Bytes of unordered messages and filters from other nodes.",
	},
	{
		"Unordered.Mesh.Dropped",
		"unordered_dropped_total",
		"Unordered messages dropped because a link was too slow, or ended.",
	},
	{"Unordered.Mesh.Expired", "unordered_expired_total", "Unordered messages that had expired when they arrived."},
	{
		"Unordered.Mesh.Stale",
		"unordered_stale_total",
		"Unordered messages that were repeated, overtaken, held by a freeze, not listed or not meant for this node.",
	},
	{"Unordered.Mesh.Invalid", "unordered_invalid_total", "Unordered messages that were malformed or badly signed."},
	{"Unordered.Mesh.Forbidden", "unordered_forbidden_total", "Unordered messages that their node may not send."},
	{"Unordered.Mesh.Paused", "unordered_paused_seconds_total", "Time that publishers have waited for links."},
	{"Unordered.Mesh.Links", "unordered_links", "Links to other nodes that can carry unordered messages."},
	{"Unordered.Mesh.QueuedBytes", "unordered_queued_bytes", "Size of the unordered messages that wait for links."},
	{
		"Unordered.Mesh.Filters",
		"unordered_subscribed_filters",
		"Filters of this node's clients that overlap the unordered topics.",
	},
	{
		"Unordered.Mesh.Everything",
		"unordered_asks_for_everything",
		"Whether the node has too many filters, and asks for all unordered messages (1).",
	},
	{
		"Unordered.Mesh.Unannounced",
		"unordered_unannounced_subscriptions",
		"Shared subscriptions beyond a limit, which miss unordered messages between this node and others.",
	},
}
