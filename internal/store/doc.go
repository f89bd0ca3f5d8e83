// Package store keeps a node's durable data: the log of events, and the replicated state at the
// last checkpoint. It interprets neither: records of the log are bytes, records of the state are
// keys and values. The log is a series of files called segments. Each checkpoint has a base: the
// snapshot of consensus from which the log is replayed. A record is called urgent if the node
// created it itself, and so must not lose it.
//
// A data directory holds
//
//	LOCK          locked by the process that has it open
//	VERSION       the format
//	state.db      the records of the last checkpoint, its description (Meta) and the segment from
//	              which the log continues
//	log/          the segments, and the base of the checkpoint
//	CERTIFICATES  the proof of the last checkpoint, which peers verify
//	EPOCH         notes that outlive checkpoints (SetNotes)
//	UNSYNCED      the computer's boot ID, while the last urgent records may be unsynced
//	PLACE         this file's own inode number, which no longer matches if the directory is copied
//	UNUSED        exists until the node appends its first urgent record
//	BOUNDED       exists once the state has fitted its part of the disk (Budget)
//	LOSSES        the node's counts of dropped messages (SetLosses)
//	fetch/        a checkpoint that is being fetched from a peer (Import), or copied (Compact)
//	INSTALL       marks that fetch/ is complete; the next Open replaces state.db and log/ with it
//
// Everything is appended to the log first. From time to time a Commit writes the changed records of
// the state to state.db. The same transaction stores the number of the segment from which the log
// continues. So the disk always has the records of the last checkpoint, its base, and the log from
// there on. docs/internals/disk.md describes the formats, and the state of the files after a crash
// at any point.
//
// Checksums reveal damage, which is reported as a *CorruptError; damaged data is never returned.
//
// # Concurrency
//
// One goroutine calls Append and Rotate, another one Commit; they may run at the same time. View
// and Stats may be called from any goroutine, but each View or Import must be used by one goroutine
// at a time. State, Replay and Old are called only at startup. Run starts goroutines that sync
// the log, verify checksums (a scrub) and measure what was set aside. It returns when all have ended.
package store
