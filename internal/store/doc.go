// Package store keeps a node's durable data: the log of events, and the replicated state at the last checkpoint. Both are opaque to
// it: records of the log are bytes, records of the state are keys and values. The log is a series of files called segments. Each
// checkpoint has a base: the snapshot of consensus from which the log is replayed. An urgent record is one that the node created
// itself, and so must not forget.
//
// A data directory holds
//
//	LOCK          locked by the process that has it open
//	VERSION       the format
//	state.db      the records of the last checkpoint, its description (Meta) and the segment from which the log continues
//	log/          the segments, and the base of the checkpoint
//	CERTIFICATES  the proof of the last checkpoint, which peers verify
//	EPOCH         notes that outlive checkpoints (SetNotes)
//	UNSYNCED      the boot of the machine under which the last records were appended but not synced
//	PLACE         the inode number of this file, which reveals a copy of the directory
//	UNUSED        the node has appended nothing of its own yet
//	fetch/        a checkpoint that is being fetched from a peer (Import)
//	INSTALL       fetch is complete; the next Open puts it in place
//
// Everything is appended to the log first. From time to time a Commit writes what has changed in the state to state.db, in one transaction
// with the number of the segment from which the log continues. So the stored data is always the records of the last checkpoint, its base,
// and the log from there on. docs/disk.md describes the formats, and what a crash at any point leaves.
//
// Checksums reveal damage, which is reported as a *CorruptError; damaged data is never returned.
//
// # Concurrency
//
// One goroutine calls Append and Rotate, another one Commit; they may run at the same time. View and Stats may be called from any
// goroutine, and a View or an Import is used by one at a time. State, Replay and Old are called only at startup. Run starts two goroutines,
// one that syncs the log and one that verifies checksums (a scrub), and returns after both.
package store
