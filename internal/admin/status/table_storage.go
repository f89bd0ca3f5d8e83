package status

// storageMetrics describe the log, the state and the history on disk.
var storageMetrics = []metric{
	{"Disk.Space", "store_space_bytes", "Disk space for log, state and history; 0 if it is not known."},
	{"Disk.Set", "store_space_set", "Whether that space is the setting max-disk (1) or measured (0)."},
	{"Disk.Limit", "store_limit_bytes", "The part of that space that the state may take."},
	{"Disk.Used", "store_used_bytes", "Use of that part, including changes that wait for a checkpoint."},
	{"Disk.Enforced", "store_limit_enforced", "Whether the state stops at that limit (1) or the node only warns (0)."},
	{"Disk.Refusing", "store_refusing", "Whether the node refuses clients for lack of disk space (1) or not (0)."},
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
	{"Backups.Last", "backup_timestamp_seconds", "When the newest scheduled backup began; 0 if there is none."},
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
