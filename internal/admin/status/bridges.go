package status

// bridgeMetrics are those of each bridge, with its name as the label bridge.
var bridgeMetrics = []metric{
	{"Owned", "bridge_owned", "Whether any node owns the bridge (1), or none does (0)."},
	{"Running", "bridge_running", "Whether this node owns the bridge (1), or not (0)."},
	{"Unfit", "bridge_unfit", "Whether this node cannot take the bridge (1), for want of a secret or of the stream."},
	{"Paused", "bridge_paused", "Whether an operator has paused the bridge (1), or not (0)."},
	{"Failing", "bridge_failing", "Whether this node owns the bridge and has to retry (1), or not (0)."},
	{"LagMessages", "bridge_lag_messages", "Messages and events that wait to be sent; 0 except on the owner."},
	{"LagSeconds", "bridge_lag_seconds", "Age of the oldest message that waits to be sent; 0 except on the owner."},
	{"Oldest", "bridge_oldest_index", "Index of the oldest message that waits to be sent; 0 except on the owner."},
	{"Place", "bridge_place_index", "The first index that the bridge has not finished."},
	{"Available", "bridge_available_index", "The first index from the bridge's place on that this node has."},
	{"Bytes", "bridge_backlog_bytes", "Size of the stream on this node's disk from the bridge's place on."},
	{"Limit", "bridge_limit_bytes", "Limit on the bridge's backlog."},
	{"Refusing", "bridge_refusing", "Whether publishers are refused because the backlog is at its limit (1), or not (0)."},
	{"Lost", "bridge_skipped_indexes_total", "Indexes that the bridge has skipped, at its limit or otherwise."},
	{"LostFirst", "bridge_skipped_first_index", "First index of the range that the bridge has skipped last."},
	{"LostLast", "bridge_skipped_last_index", "Last index of the range that the bridge has skipped last."},
	{"Sent", "bridge_sent_total", "Messages and events that the other side has taken from this node."},
	{"Received", "bridge_received_total", "Messages that this node has taken from the other side."},
	{"Retried", "bridge_retried_total", "Messages that the other side has put off."},
	{"Refused", "bridge_refused_total", "Messages that this node has set aside because they cannot pass."},
	{"Expired", "bridge_expired_total", "Messages that were not sent because they had expired."},
	{"Aside", "bridge_set_aside_messages", "Refused messages that are retained now; 0 except on the owner."},
}
