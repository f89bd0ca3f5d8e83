package status

// metrics are the metrics of the node. Every limit that can refuse something has a counter.
var metrics = []metric{
	{"Member", "member", "Number of this node in the address book."},
	{"Ready", "ready", "Whether the node is ready to serve clients (1) or not (0)."},
	{"Alone", "alone", "Whether the node runs without an address book (1), and so is not part of a cluster."},
	{"Memory.Heap", "memory_heap_bytes", "Size of the objects on the heap, including garbage."},
	{
		"Memory.Resident",
		"memory_resident_bytes",
		"Resident memory of the process; -1 if the system does not report it.",
	},
	{"Memory.Limit", "memory_limit_bytes", "Memory that the node may use; 0 if it knows of no limit."},
	{"Memory.Used", "memory_used_bytes", "Use of that memory, including the room for garbage and checkpoints."},
	{"Memory.Refusing", "memory_refusing", "Whether the node refuses clients for lack of memory (1) or not (0)."},
	{"Memory.Needed", "memory_needed_bytes", "Memory that the node needs to match the others; 0 if it has enough."},

	{"Node.Members", "node_members", "Nodes in the address book."},
	{"Node.Connected", "node_peers_connected", "Other members to which this node is connected."},
	{"Node.Quorum", "node_quorum", "Whether the node has a quorum (1), so that new messages can be ordered."},
	{"Node.Round", "node_round", "Consensus round that the node is deciding."},
	{"Node.Index", "node_applied_index", "Index of the last applied transaction."},
	{"Node.Stream.Index", "node_stream_index", "Last stream index that the hash of the stream covers."},
	{"Node.Own", "node_own_sequence", "Sequence number of the last event that this node created."},
	{
		"Node.Unordered",
		"node_unordered_bytes",
		"Size of the transactions in events that this node has and that are not ordered yet.",
	},
	{"Node.Waiting", "node_waiting_events", "Received events that wait for a parent event or for a later round."},
	{"Node.Missing", "node_missing_events", "Events that this node lacks and has requested from peers."},
	{"Node.PoolCount", "node_pool_transactions", "Transactions submitted here and not applied yet."},
	{
		"Node.PoolBytes",
		"node_pool_bytes",
		"Size of the transactions submitted here and not applied yet, plus 256 bytes for each.",
	},
	{"Node.BacklogBytes", "node_backlog_bytes", "Size of the transactions that are ordered but not applied yet."},
	{
		"Node.OrderLatency",
		"order_latency_seconds",
		"Time from the submission of a transaction on this node until it was applied here.",
	},
	{
		"Node.OverBudget",
		"node_over_budget_total",
		"Events of this node that exceeded its budget of work; their transactions are submitted again.",
	},
	{
		"Node.StaleEvents",
		"node_stale_events_total",
		"Events of this node that came too late to be ordered; their transactions are submitted again.",
	},
	{"Node.BadSignatures", "node_bad_signatures_total", "Events and votes refused because of a bad signature."},
	{
		"Node.Dropped",
		"node_dropped_events_total",
		"Events refused or dropped because of a limit or a second signature.",
	},

	{"Node.Disputes", "node_disputes_total", "Votes in which members disagreed about the replicated state."},
	{
		"Node.Double",
		"node_double_event",
		"Sequence number of an event that another process signed with this node's key; 0 if there is none.",
	},
	{
		"Node.Deaths",
		"node_own_deaths_total",
		"How often the other members declared this node dead, and ended its clients' connections.",
	},
	{
		"Node.Catchup",
		"node_catchup_percent",
		"Percentage fetched of the checkpoint or log with which the node catches up; 100 if none is being fetched.",
	},

	{"Node.Gap.Left", "node_gap", "Records of a checkpoint, or else transactions, that are left to catch up."},
	{"Node.Gap.Lag", "node_lag_seconds", "How far the node is behind the others, up to about the node timeout."},
	{"Node.Unread", "node_unread_messages", "Messages of peers that wait for the consensus loop."},
	{"Node.WindowFull", "node_window_full_seconds_total", "Time that transactions waited for room in the send window."},
	{"Node.Pause", "node_pause_seconds", "Time that the node last kept between its events for a slow peer."},
	{"Load.Pause", "node_average_pause_seconds", "Average of that pause over the last 5 s; 0 in an idle cluster."},
	{"Load.CatchUp.Percent", "catchup_done_percent", "Progress by gossip, log or checkpoint; absent once caught up."},
	{"Load.CatchUp.Seconds", "catchup_left_seconds", "Time until this step of catching up ends; absent if unknown."},
	{"Load.CatchUp.Stuck", "catchup_stuck", "Whether the node is catching up, but has not gained for 10 s."},
	{"Load.Processor.Cores", "processor_cores", "Cores that the process may use at once."},
	{"Load.Processor.Seconds", "processor_seconds_total", "Processor time of the process."},
	{"Load.Processor.Used", "processor_used_cores", "Cores in use, on average over the last 5 s."},
	{
		"Load.Processor.Queued", "processor_queued_threads",
		"Threads that wait for a core, on average over the last 5 s.",
	},
	{"Load.Processor.Stopped", "processor_stopped_ratio", "Part of the last 5 s in which the process could not run."},

	{
		"Node.Epoch",
		"node_epoch",
		"How often the cluster has gone through recovery, for example after nodes were restored from old copies.",
	},
	{"Node.List.Number", "members_list", "Number of the current list of members; the first list is 1."},
	{
		"Node.List.Behind",
		"members_not_switched",
		"Members that are not yet known to have switched to the current list of members.",
	},
	{
		"Node.List.Approvals",
		"members_approvals",
		"Members that have approved the next list of members; with several proposals, the highest count.",
	},
	{
		"Node.List.Learning",
		"members_catching_up",
		"New members in the proposed list that have not caught up or are not running.",
	},
	{
		"Node.Level.Level",
		"node_level",
		"Machine level: the version of the replicated state machine's rules. It is the same on all nodes, unless one lags.",
	},
	{"Node.Level.Speaks", "node_level_spoken", "Highest machine level that this program supports."},
	{"Node.Level.Next", "node_level_next", "Higher machine level that all members support; 0 if there is none."},
	{
		"Node.Level.RisesIn",
		"node_level_rise_seconds",
		"Time until the cluster can be raised to the next machine level.",
	},
	{"Node.Level.Held", "node_level_held", "Whether this node prevents the machine level from being raised."},

	{
		"Node.ClockAhead",
		"clock_offset_seconds",
		"How far the system's clock is ahead of the median of all members' clocks.",
	},

	{"Node.Machine.Connections", "machine_connections", "Clients connected to any node."},
	{"Node.Machine.Retained", "machine_retained_messages", "Retained messages."},
	{"Node.Machine.RetainedBytes", "machine_retained_bytes", "Size of the retained messages, plus 256 bytes for each."},
	{
		"Node.Machine.SessionBytes",
		"machine_session_bytes",
		"Size of the wills, plus 256 bytes for each, and of the parts of client ids that exceed 256 bytes.",
	},
	{"Node.Machine.Sessions", "machine_sessions", "Persistent sessions, which outlive their connection."},
	{
		"Node.Machine.Subscriptions",
		"machine_subscriptions",
		"Subscriptions of persistent sessions, and shared subscriptions.",
	},
	{
		"Node.Machine.Groups",
		"machine_groups",
		"Groups of shared subscriptions; each counts once, however many clients are in it.",
	},
	{
		"Node.Machine.Queued",
		"machine_queued_deliveries",
		"Deliveries at QoS 1 and 2 in the replicated state that are queued or not yet acknowledged.",
	},
	{
		"Node.Machine.QueuedBytes",
		"machine_queued_bytes",
		"Size of the queued or unacknowledged deliveries and their messages; each message counts once.",
	},
	{"Node.Machine.Bans", "machine_bans", "Bans in force."},
	{
		"Node.Machine.Entries",
		"machine_entries",
		"Entries that operators have stored in the replicated state, such as users of the cluster.",
	},
	{
		"Node.Machine.EntryBytes",
		"machine_entry_bytes",
		"Size of the names and values of the entries that operators have stored.",
	},
	{"Node.Machine.PermanentEntries", "machine_permanent_entries", "Entries that cannot be removed, such as erasures."},
	{"Node.Machine.PermanentEntryBytes", "machine_permanent_entry_bytes", "Size of the permanent entries."},
	{"Node.Machine.RetainedRefused", "machine_retained_refused_total", "Messages not retained because of a limit."},
	{
		"Node.Machine.ConnectsRefused",
		"machine_connects_refused_total",
		"Connections refused because of a limit of the cluster.",
	},
	{
		"Node.Machine.SubscriptionsRefused",
		"machine_subscriptions_refused_total",
		"Subscriptions refused because of a limit of the cluster.",
	},
	{"Node.Machine.QueueRefused", "machine_queue_refused_total", "Deliveries not queued because of a limit."},
	{
		"Node.Machine.QueueExpired",
		"machine_queue_expired_total",
		"Deliveries that expired before they were first sent.",
	},
	{
		"Node.Machine.SharedLost",
		"machine_shared_lost_total",
		"Messages of shared subscriptions that no subscriber could take.",
	},
	{"Node.Machine.BansRefused", "machine_bans_refused_total", "Bans refused because of the limit on bans."},
	{
		"Node.Machine.EntriesRefused",
		"machine_entries_refused_total",
		"Changes of entries, such as users of the cluster, refused because of a limit.",
	},
	{"Node.Machine.WorkQueues", "machine_work_queues", "Queues ($queue)."},
	{
		"Node.Machine.WorkMessages",
		"machine_work_messages",
		"Messages in queues, waiting or in flight, without dead letters.",
	},
	{"Node.Machine.WorkDead", "machine_work_dead_letters", "Dead letters of all queues."},
	{"Node.Machine.WorkRefusing", "machine_work_queues_refusing", "Queues that are full and refuse publishers."},
	{"Node.Machine.WorkDone", "machine_work_done_total", "Messages of queues that a subscriber has finished."},
	{"Node.Machine.WorkFailures", "machine_work_failures_total", "Failed attempts to deliver a message of a queue."},
	{
		"Node.Machine.WorkDropped",
		"machine_work_dropped_total",
		"Messages and dead letters dropped because a queue was full.",
	},
	{"Node.Machine.Direct", "machine_direct_total", "Messages to one client ($to) that were accepted."},
	{
		"Node.Machine.DirectUnknown",
		"machine_direct_unknown_total",
		"Messages to one client ($to) where that client does not exist.",
	},
	{
		"Node.Machine.DirectDiscarded",
		"machine_direct_discarded_total",
		"Messages to one client ($to) discarded because another user resumed its session.",
	},
	{"Node.Machine.OnceIDs", "machine_once_ids", "IDs of messages (foxmq-once) that are remembered."},
	{
		"Node.Machine.OnceRefused",
		"machine_once_refused_total",
		"Messages refused because there was no room to remember their ID.",
	},
	{
		"Node.Machine.ConditionsFailed",
		"machine_conditions_failed_total",
		"Messages and wills not published because a condition did not hold.",
	},
	{"Node.Machine.ClaimsHeld", "machine_claims_held", "Names that have a holder."},
	{"Node.Machine.ClaimsWaiting", "machine_claims_waiting", "Places in line behind a holder or a vacant name."},
	{"Node.Machine.ClaimsVacant", "machine_claims_vacant", "Names that wait for the end of their last holder's lease."},
	{"Node.Machine.ClaimsGranted", "machine_claims_granted_total", "Claims that were granted."},
	{
		"Node.Machine.ClaimsLost",
		"machine_claims_lost_total",
		"Claims that their holder did not release, and that ended with their lease.",
	},
	{
		"Node.Machine.ClaimsRefused",
		"machine_claims_refused_total",
		"Claims refused because of a limit, a share or a quota.",
	},
	{"Node.Machine.Timers", "machine_timers", "Delayed messages that wait."},
	{"Node.Machine.TimerBytes", "machine_timer_bytes", "Size of the delayed messages that wait."},
	{"Node.Machine.TimersFired", "machine_timers_fired_total", "Delayed messages that were published."},
	{
		"Node.Machine.TimersCancelled",
		"machine_timers_cancelled_total",
		"Timers that a client or an operator has cancelled.",
	},
	{
		"Node.Machine.TimersRefused",
		"machine_timers_refused_total",
		"Timers refused because of a limit, a share or a quota.",
	},
	{"Node.Machine.Applied", "machine_applied_total", "Transactions that took effect."},
	{
		"Node.Machine.Repeated",
		"machine_repeated_total",
		"Publishes ignored as repeats because their packet identifier was still in use.",
	},
	{
		"Node.Machine.Stale",
		"machine_stale_total",
		"Transactions ignored because their connection had ended or been taken over.",
	},
	{"Node.Machine.Invalid", "machine_invalid_total", "Transactions ignored because they could not be decoded."},
	{
		"Node.Machine.Ignored",
		"machine_ignored_total",
		"Transactions ignored because they were repeated or out of sequence; their node resubmits missing ones.",
	},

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
		"CONNECT packets refused because of a wrong user name or password.",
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

	{"Store.Log.Bytes", "store_log_bytes", "Size of the event log on the disk."},
	{"Store.Log.Segments", "store_log_segments", "Segments (files) of the event log on the disk."},
	{
		"Store.Log.Tail",
		"store_log_tail_bytes",
		"Size of the part of the log that is kept for peers that are catching up from a checkpoint.",
	},
	{"Store.Log.Segment", "store_log_segment_number", "Number of the newest segment."},
	{
		"Store.Log.Unsynced",
		"store_log_unsynced_bytes",
		"Bytes of the log that are not synced yet, and that a power failure could lose.",
	},
	{"Store.Log.LastSync", "store_log_sync_seconds", "How long the last sync of a segment took."},
	{"Store.Log.Errors", "store_log_errors_total", "Writes and syncs of the log that failed."},
	{
		"Store.Log.FailingSince",
		"store_log_failing_since_timestamp_seconds",
		"Since when the log cannot be written; 0 if it can.",
	},
	{
		"Store.Log.Unsafe",
		"store_log_unsafe",
		"Whether a sync failed, so that data may be missing from the log until a checkpoint replaces it.",
	},
	{"Store.StateBytes", "store_state_bytes", "Size of the state on the disk."},
	{"Store.Records", "store_state_records", "Records of the state on the disk."},
	{"Store.DiskFree", "store_disk_free_bytes", "Free space on the disk; -1 if it is not known."},
	{"Store.Checkpoints", "store_checkpoints_total", "Checkpoints that were made."},
	{
		"Store.CheckpointTime",
		"store_checkpoint_timestamp_seconds",
		"When the last checkpoint began; 0 if there was none.",
	},
	{"Store.CheckpointDuration", "store_checkpoint_seconds", "How long the last checkpoint took."},
	{"Store.CheckpointBytes", "store_checkpoint_bytes", "Bytes written for the last checkpoint."},
	{"Store.Scrubs", "store_scrubs_total", "Completed scrubs; a scrub checks all stored data for damage."},
	{"Store.Scrub.Started", "store_scrub_timestamp_seconds", "When the last scrub began; 0 if there was none."},
	{"Store.Scrub.Took", "store_scrub_seconds", "How long the last scrub took."},
	{"Store.Scrub.Records", "store_scrub_records", "Records that the last scrub read."},
	{"Store.Scrub.Bytes", "store_scrub_bytes", "Bytes that the last scrub read."},
	{"Store.Scrub.Corrupt", "store_scrub_corrupt_records", "Records that the last scrub found damaged."},

	{"History.Bytes", "history_bytes", "Size of the stream that is kept for subscribers, receipts and bridges."},
	{"History.First", "history_first_index", "Lowest stream index in this node's history; 0 if it keeps none."},
	{
		"History.Missing",
		"history_missing_indexes",
		"Stream indexes above the lowest one that are missing from this node's history.",
	},
	{"History.Low", "history_disk_low", "Whether old history is being deleted early because the disk is nearly full."},
	{
		"History.Fetched",
		"history_fetched_indexes_total",
		"Stream indexes whose history was fetched from other members.",
	},
	{
		"History.Refused",
		"history_refused_segments_total",
		"History segments fetched from other members that failed verification.",
	},
	{
		"History.Lost",
		"history_lost_segments_total",
		"Segments that were damaged, or dropped because the disk did not keep up.",
	},
	{"History.LastErasure", "history_last_erasure_index", "Index at which a message was last erased; 0: none was."},
}

// peerMetrics are gossip's metrics of each peer. The label "peer" has its member number.
var peerMetrics = []metric{
	{"Connected", "peer_connected", "Whether there is a connection to the peer."},
	{"For", "peer_unchanged_seconds", "How long the peer has been connected, or disconnected."},
	{"Protocol", "peer_protocol", "Version of the protocol in use with the peer; 0 if there is no connection."},
	{"RTT", "peer_round_trip_seconds", "Smoothed round-trip time to the peer, 0 if it is not known."},
	{"MinRTT", "peer_min_round_trip_seconds", "Shortest round-trip time to the peer, 0 if it is not known."},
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

// sourceMetrics are the metrics of each user source. The label "source" has its name.
var sourceMetrics = []metric{
	{"Asking", "source_asking", "Logins that wait for an answer from the user source."},
	{"Granted", "source_granted_total", "Logins that the user source allowed."},
	{"Refused", "source_refused_total", "Logins that the user source refused."},
	{"Unknown", "source_unknown_total", "Logins of users that the user source does not know."},
	{"Unanswered", "source_unanswered_total", "Logins refused because the user source did not answer."},
	{"Failing", "source_failing", "Whether the user source did not answer when it was last asked (1), or did (0)."},
	{"Cached", "source_cached_total", "Logins decided by a cached answer of the user source."},
}

// bridgeMetrics are the metrics of each bridge. The label "bridge" has its name.
var bridgeMetrics = []metric{
	{"Owned", "bridge_owned", "Whether any node runs the bridge (1), or none does (0)."},
	{"Running", "bridge_running", "Whether this node runs the bridge (1), or not (0)."},
	{
		"Unfit",
		"bridge_unfit",
		"Whether this node cannot run the bridge (1), because it lacks a secret or the needed part of the stream.",
	},
	{"Paused", "bridge_paused", "Whether an operator has paused the bridge (1), or not (0)."},
	{"Failing", "bridge_failing", "Whether this node runs the bridge and is retrying after a failure (1), or not (0)."},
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
	{
		"Refusing",
		"bridge_refusing",
		"Whether publishers are refused because the backlog is at its limit (1), or not (0).",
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
